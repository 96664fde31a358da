"""Watches cib.xml for manual edits, and reports the number of pending edits to the DC for the cluster status."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from crmd.controller import Controller
from crmd.daemon.cib_persistence import Persistence
from crmd.events import ClientAsked
from crmd.messages import UpdateAttribute
from crmd.status_warnings import PENDING_EDITS

EDITS_CLIENT = -5
"""The internal client number of the updates. Replies are dropped, because each poll repeats a missing update."""
POLL_S = 1.0


async def monitor_live_edits(
    node: str, persistence: Persistence, core: Controller, post: Callable[[ClientAsked], None]
) -> None:
    """Run until cancelled. The number is a private attribute, which causes no CIB write and no transition."""
    while True:
        await asyncio.sleep(POLL_S)
        count = await persistence.poll_edits()
        value = str(count) if count else None
        if value != core.pending_edits.get(node) and core.dc:
            update = UpdateAttribute(0, node, PENDING_EDITS, value, "reboot", private=True)
            post(ClientAsked(EDITS_CLIENT, update, program="crmd"))
