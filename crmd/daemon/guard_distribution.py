"""Passes the start guards of the current configuration to this node, and to the remote nodes that it controls."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from cib.document import Document
from crmd.daemon.guard_keeper import GuardKeeper
from crmd.events import Link
from crmd.recorded.guard_plan import GuardPlan
from lrmd.systemd.guard_list import GuardList

_PAUSE_FACTOR = 10
"""After each update, the task pauses for this multiple of the update's duration, which limits its share of the CPU."""


class GuardDistribution:
    """Recomputes the guards after CIB changes, and passes on the lists that differ."""

    def __init__(self, node: str, document: Callable[[], Document], keeper: GuardKeeper) -> None:
        self._node = node
        self._document = document
        self._keeper = keeper
        self._plan: GuardPlan | None = None
        self._remotes: dict[Link, Callable[[GuardList], None]] = {}
        self._sent: dict[Link, GuardList] = {}
        self._due = asyncio.Event()

    def changed(self) -> None:
        """Schedule an update after a CIB change. The status section can put a node into maintenance."""
        plan = self._plan
        if plan is None or not plan.is_empty or not plan.is_for(self._document()):
            self._due.set()

    def add_remote(self, link: Link, send: Callable[[GuardList], None]) -> None:
        """Begin to send guards to a remote node that has accepted this member as its owner."""
        self._remotes[link] = send
        self._due.set()

    def remove_remote(self, link: Link) -> None:
        self._remotes.pop(link, None)
        self._sent.pop(link, None)

    async def run(self) -> None:
        """Run until cancelled."""
        await asyncio.gather(self._keeper.run(), self._distribute())

    async def _distribute(self) -> None:
        while True:
            await self._due.wait()
            self._due.clear()
            begun = time.thread_time()
            self._update()
            await asyncio.sleep(_PAUSE_FACTOR * (time.thread_time() - begun))

    def _update(self) -> None:
        document = self._document()
        if self._plan is None or not self._plan.is_for(document):
            self._plan = GuardPlan(document, int(time.time()))
        self._keeper.set(self._plan.for_node(self._node))
        for link, send in self._remotes.items():
            guards = self._plan.for_node(link.node)
            if guards is not self._sent.get(link) and guards != self._sent.get(link):
                send(guards)
            self._sent[link] = guards
