"""Live migration as a hypervisor does it: when `migrate_to` is over, the guest runs on a node that has done nothing.

It goes over a network of its own, and needs no cluster software on the target. `migrate_from` only looks.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lrmd.messages import OcfExit

if TYPE_CHECKING:
    from lab.simulator.machine import SimulatedMachine
    from lrmd.messages import Operation

STAYS, ARRIVES, ON_BOTH = "stays", "arrives", "on both"
"""What becomes of a guest whose `migrate_to` fails; on both: the target keeps a half of it, which holds the disk."""


class Transfer:
    """A guest on its way, from the begin of `migrate_to`."""

    def __init__(self, source: SimulatedMachine, operation: Operation) -> None:
        self._guest = operation.resource
        self._source = source
        self._target = source.cluster.all_machines[operation.meta["CRM_meta_migrate_target"]]
        self._boot = self._target.boots
        self._watch = source.cluster.invariants.resources
        if not source.cut_off:  # a fabric has taken its disks: it has no guest any more, and can send none
            self._watch.departs(source.name, self._guest)

    def end(self, failure: str = "") -> int:
        """The agent ends, as it should or with one of the failures; returns its exit code."""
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

    def _is_possible(self) -> bool:
        source, target = self._source, self._target
        return (
            source.resources.active.get(self._guest) == "started"
            and self._guest not in target.resources.active
            and target.powered
            and target.boots == self._boot
            and not (target.paused or target.cut_off or source.cut_off)
        )
