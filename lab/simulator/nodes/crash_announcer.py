"""Simulates the helper process that announces the crash of a node's heartbeat daemon."""

from __future__ import annotations

from collections.abc import Callable

from heartbeat.crash_announcement_plan import DRAIN_MS_MAX, FINAL_ANNOUNCEMENTS, HOLDS_MS, QUICK_MS, pauses_ms
from heartbeat.daemon.orphaned_resources import POLL_MS
from heartbeat.messages import Member
from heartbeat.packets import LastWord, Remains
from heartbeat.supervision.emergency_stop import EmergencyStop
from ipc.supervision import StopEverything
from ipc.time_units import Milliseconds
from lab.simulator.nodes.executor import ExecutorProcess
from lab.simulator.nodes.machine import SimulatedMachine


class StopAllExecutor(ExecutorProcess):
    """A simulated `lrmd --stop-all` process."""

    def __init__(self, machine: SimulatedMachine) -> None:
        super().__init__(machine, machine.resources)
        # This executor is exempt from the time limit for reaching a supervisor.
        self.born_at = Milliseconds(self.born_at + DRAIN_MS_MAX)

    def _begin(self) -> None:
        super()._begin()
        self.dispatch(StopEverything("the previous executor and its supervisor have died"))


class SimulatedCrashAnnouncer:
    """Sends crash announcements until the dead incarnation's executor exits. It pauses when its machine does."""

    def __init__(self, machine: SimulatedMachine, incarnation: Member, send: Callable[[LastWord], None]) -> None:
        self._machine = machine
        self._boot = machine.boots
        self._incarnation = incarnation
        self._send = send
        self._executor = machine.executor
        self._pauses = pauses_ms()
        self._next_at: int = machine.world.now
        self._stop = EmergencyStop()
        self._poll()

    def _after(self, delay_ms: int, action: Callable[[], None]) -> None:
        def act() -> None:
            if not self._machine.powered or self._machine.boots != self._boot:
                return
            if self._machine.paused:
                self._after(POLL_MS, action)
            else:
                action()

        self._machine.world.after(delay_ms, act)

    def _poll(self) -> None:
        machine, last = self._machine, self._executor
        if machine.executor not in (None, last):
            return  # A new incarnation has started, so peers would ignore the announcement.
        step = self._stop.next_step(
            executor_runs=machine.executor is not None,
            any_active=bool(machine.disk.run.active_order),
            self_stop_finished=not machine.executor_was_killed if last is None else last.core.has_finished,
        )
        match step:
            case "empty" | "failed":
                self._finish(step, FINAL_ANNOUNCEMENTS)
                return
            case "replace":
                self._executor = machine.executor = StopAllExecutor(machine)
        now = machine.world.now
        if now >= self._next_at:
            self._send(LastWord(self._incarnation, "emptying", HOLDS_MS))
            self._next_at = now + next(self._pauses)
        self._after(POLL_MS, self._poll)

    def _finish(self, remains: Remains, words: int) -> None:
        self._send(LastWord(self._incarnation, remains, 0))
        if words > 1:
            self._after(QUICK_MS, lambda: self._finish(remains, words - 1))
