"""A simulated hardware watchdog, which resets its machine unless it is fed in time, even during a pause."""

from __future__ import annotations

from lab.simulator.nodes.host import Host

LATE_MS = (0, 200)
"""How long after its timeout the watchdog may fire."""


class SimulatedWatchdog:
    """A watchdog device that is armed when it is first fed."""

    def __init__(self, machine: Host) -> None:
        self._machine = machine
        self._food = 0
        """The number of times that the watchdog has been fed."""
        self._armed = False
        self.promised = False
        """Whether peers rely on the reset. If so, a restarted daemon must not feed the watchdog."""

    def feed(self) -> None:
        """Arm the watchdog and restart its timeout."""
        self._food += 1
        self._armed = True
        food, world = self._food, self._machine.world
        time_ms = self._machine.cluster.scenario.watchdog_ms
        world.after(time_ms + world.delay(*LATE_MS), lambda: self._strike(food))

    def disarm(self) -> None:
        """Disarm the watchdog after a clean shutdown or a power cut."""
        self._armed = self.promised = False

    def _strike(self, food: int) -> None:
        if self._armed and food == self._food:
            self._machine.world.reached["resets by watchdogs"] += 1
            self._machine.reboot("its watchdog was not fed")
