"""Notices an executor that hangs: its monitors have ended unseen, and it would not stop anything when a lease ends."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from crmd.daemon.event_loop import boottime_ms
from heartbeat.realtime import starved_ms
from heartbeat.supervision.supervisor import ATTACH_MS, HANG_MS
from ipc.patience import Patience
from lrmd.messages import Agents, ListAgents

QUESTION = ListAgents(0, standard="none")
"""It is answered in every state, by the event loop, and costs nothing. The core's requests have other numbers."""
ANSWER = Agents(0, ())


class HangWatch:
    """For one process. Its limits are those of a member's controller, and count the chances that it had to run."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._patience = Patience("", ATTACH_MS, boottime_ms())
        self._heard = False

    def heard(self) -> None:
        """It has said something."""
        self._heard = True

    async def until_it_hangs(self, ask: Callable[[ListAgents], None]) -> None:
        """`ask` passes a question on, if the executor is connected."""
        step, starved = self._patience.step(boottime_ms()), starved_ms(self._pid)
        while True:
            ask(QUESTION)
            await asyncio.sleep((step.at - boottime_ms()) / 1000)
            now, before, starved = boottime_ms(), starved, starved_ms(self._pid)
            if self._heard:
                self._heard, self._patience = False, Patience("", HANG_MS, now)
                step = self._patience.step(now)
            elif (following := self._patience.fired(now, max(0, starved - before))) is not None:
                step = following
            else:
                return
