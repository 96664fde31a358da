"""Simulates a hypervisor's live migration, in which `migrate_to` alone moves the guest to its target.

The transfer uses a separate network and needs no cluster software on the target. `migrate_from` only checks the result.
"""

from __future__ import annotations

from lab.simulator.nodes.machine import SimulatedMachine
from lrmd.messages import OcfExit, Operation

STAYS, ARRIVES, ON_BOTH = "stays", "arrives", "on both"
"""The outcomes of a failed `migrate_to`. With `ON_BOTH`, a partial copy on the target keeps the guest's disk open."""


class Transfer:
    """A live migration in progress."""

    def __init__(self, source: SimulatedMachine, operation: Operation) -> None:
        self._guest = operation.resource
        self._source = source
        self._target = source.cluster.all_machines[operation.meta["CRM_meta_migrate_target"]]
        self._boot = self._target.boots
        self._watch = source.cluster.invariants.resources
        if not source.cut_off:  # A source that is cut off from its disks has no guest to send.
            self._watch.departs(source.name, self._guest)

    def end(self, failure: str = "") -> int:
        """Finish the migration, optionally with a failure mode, and return the exit code of `migrate_to`."""
        guest, source, target = self._guest, self._source, self._target
        if failure == STAYS or not self._is_possible():
            return OcfExit.GENERIC
        target.resources.active[guest] = "dirty" if failure == ON_BOTH else "started"
        if failure != ON_BOTH:
            source.cluster.guest_moved(guest, target)
            source.cluster.invariants.interruption.migrated(guest, source.name, target.name)
            source.resources.crash(guest)
        self._watch.arrived(target.name, guest)
        source.world.trace(target.name, f"{guest} arrives from {source.name} {failure}")
        return OcfExit.GENERIC if failure else OcfExit.OK

    def interrupt(self) -> None:
        """End the migration because its agent was killed, leaving a partial copy on the target."""
        self.end(ON_BOTH)

    def _is_possible(self) -> bool:
        source, target = self._source, self._target
        return (
            source.resources.active.get(self._guest) == "started"
            and self._guest not in target.resources.active
            and target.powered
            and target.boots == self._boot
            and not (target.paused or target.cut_off or source.cut_off)
        )
