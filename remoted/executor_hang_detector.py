"""Detect a hung executor, which would neither monitor resources nor stop them when the lease expires."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from heartbeat.realtime_scheduling import starved_ms
from heartbeat.supervision.supervisor import ATTACH_MS, HANG_MS
from ipc.pause_aware_timeout import PauseAwareTimeout
from ipc.system.boot_clock import boot_clock
from lrmd.messages import Agents, ListAgents

QUESTION = ListAgents(0, standard="none")
"""A cheap request that the executor's event loop answers in every state. The core never uses request number 0."""
ANSWER = Agents(0, ())


class HangWatch:
    """Detects that the remote node's executor process has hung.

    The timeouts are the same as on a cluster node. Time during which the whole machine was paused does not count.
    """

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._patience = PauseAwareTimeout("", ATTACH_MS, boot_clock())
        self._heard = False

    def record_activity(self) -> None:
        """Record that the executor has sent a message."""
        self._heard = True

    async def until_it_hangs(self, ask: Callable[[ListAgents], None]) -> None:
        """Wait until the executor stops responding. The callback `ask` is called periodically to request a response."""
        step, starved = self._patience.step(boot_clock()), starved_ms(self._pid)
        while True:
            ask(QUESTION)
            await asyncio.sleep((step.at - boot_clock()) / 1000)
            now, before, starved = boot_clock(), starved, starved_ms(self._pid)
            if self._heard:
                self._heard, self._patience = False, PauseAwareTimeout("", HANG_MS, now)
                step = self._patience.step(now)
            elif (following := self._patience.fired(now, max(0, starved - before))) is not None:
                step = following
            else:
                return
