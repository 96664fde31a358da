"""Stops resources under the old configuration, before a change removes them.

The cluster stops a removed resource without regard to its former constraints, and at the same time as it starts new
resources. A renamed resource could then run twice, and a file system could be unmounted before its database stops.
"""

from __future__ import annotations

from cib.tree.xml import Element
from manage.actions.move_constraints import MoveConstraint, leftovers, lift_ban
from manage.actions.temporary_stops import end_temporary_stops, stop_temporarily, temporary_stops
from manage.configuration.resource_hierarchy import Nesting
from manage.configuration.working_copy import WorkingCopy


def with_stopped(cib: Element, resources: list[str]) -> WorkingCopy:
    """Return a working copy in which the resources are stopped temporarily."""
    copy = WorkingCopy(cib, with_status=False)
    nesting = Nesting.of(copy.root)
    for name in resources:
        for each in dict.fromkeys((*nesting.primitives(name), name)):  # This preserves a bundled primitive's own role.
            stop_temporarily(copy, each, "apply")
    return copy


def with_restored_roles(cib: Element, stop: WorkingCopy) -> WorkingCopy:
    """Return a working copy of `cib` that ends the temporary stops that the change `stop` has set."""
    earlier = {each.resource for each in temporary_stops(stop.base)}
    own = {each.resource for each in temporary_stops(stop.cib, ["apply"])} - earlier
    copy = WorkingCopy(cib, with_status=False)
    end_temporary_stops(copy, own, ["apply"])
    return copy


def without_temporary_stops(cib: Element) -> tuple[Element, list[MoveConstraint]]:
    """Return a CIB in which the stops of unfinished changes and restarts have ended, and a list of those stops."""
    copy = WorkingCopy(cib, with_status=False)
    found = [each for each in leftovers(copy) if each.procedure in ("apply", "restart")]
    for each in found:
        lift_ban(copy, each.constraint)
    end_temporary_stops(copy, {each.resource for each in found})
    return (WorkingCopy.between(cib, copy.cib).cib if found else cib), found
