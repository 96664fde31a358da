"""The simulated process that speaks for a messaging layer which died: `heartbeat.last_words`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from heartbeat.last_words import LOOK_MS, SUCCESSOR_MS
from heartbeat.last_words_plan import FINAL_WORDS, HOLDS_MS, QUICK_MS, pauses_ms
from heartbeat.packets import LastWord, Remains

if TYPE_CHECKING:
    from collections.abc import Callable

    from heartbeat.messages import Member
    from lab.simulator.machine import SimulatedMachine


class LastWords:
    """Speaks until the executor of the dead life has ended; a pause of the machine silences it too."""

    def __init__(self, machine: SimulatedMachine, life: Member, send: Callable[[LastWord], None]) -> None:
        self._machine = machine
        self._boot = machine.boots
        self._life = life
        self._send = send
        self._executor = machine.executor
        self._pauses = pauses_ms()
        self._next_at: int = machine.world.now
        self._free_since: int | None = None
        self._look()

    def _after(self, delay_ms: int, action: Callable[[], None]) -> None:
        def act() -> None:
            if not self._machine.powered or self._machine.boots != self._boot:
                return
            if self._machine.paused:
                self._after(LOOK_MS, action)
            else:
                action()

        self._machine.world.after(delay_ms, act)

    def _look(self) -> None:
        now = self._machine.world.now
        if self._machine.executor is not None:
            if self._machine.executor is not self._executor:
                return  # a later life has begun, and nobody would listen
            self._free_since = None
        elif not self._machine.disk.run.active_order:
            self._finish("empty", FINAL_WORDS)
            return
        else:
            self._free_since = now if self._free_since is None else self._free_since
            if now - self._free_since >= SUCCESSOR_MS:
                if self._machine.executor_was_killed:
                    self._machine.cluster.invariants.resources.abandoned(self._machine.name)
                self._finish("failed", FINAL_WORDS)
                return
        if now >= self._next_at:
            self._send(LastWord(self._life, "emptying", HOLDS_MS))
            self._next_at = now + next(self._pauses)
        self._after(LOOK_MS, self._look)

    def _finish(self, remains: Remains, words: int) -> None:
        self._send(LastWord(self._life, remains, 0))
        if words > 1:
            self._after(QUICK_MS, lambda: self._finish(remains, words - 1))
