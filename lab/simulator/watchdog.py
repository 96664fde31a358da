"""The watchdog of a simulated node: it resets the machine when nobody has fed it for its time, also a paused one."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from lab.simulator.machine import SimulatedMachine

LATE_MS = (0, 200)
"""How much later than its time a device may strike."""


class SimulatedWatchdog:
    """Armed by the first food."""

    def __init__(self, machine: SimulatedMachine) -> None:
        self._machine = machine
        self._food = 0
        """Counts what it was given."""
        self._armed = False
        self.promised = False
        """The others count on the reset, and no process of this boot may put it off for one that has died."""

    def feed(self) -> None:
        """Put the reset off."""
        self._food += 1
        self._armed = True
        food, world = self._food, self._machine.world
        time_ms = self._machine.cluster.scenario.watchdog_ms
        world.after(time_ms + world.delay(*LATE_MS), lambda: self._strike(food))

    def disarm(self) -> None:
        """The node has left in good order, or has no power."""
        self._armed = self.promised = False

    def _strike(self, food: int) -> None:
        if self._armed and food == self._food:
            self._machine.world.reached["resets by watchdogs"] += 1
            self._machine.reboot("its watchdog was not fed")
