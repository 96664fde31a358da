"""Stops resources under the old configuration, before a change removes them.

The cluster stops a removed resource without regard to its former constraints, and at the same time as it starts new
resources. A renamed resource could then run twice, and a file system could be unmounted before its database stops.
"""

from __future__ import annotations

from collections.abc import Collection
from itertools import product

from cib.tree.xml import Element
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.sections import RESOURCES, configuration_in
from manage.configuration.editing.working_copy import WorkingCopy
from manage.procedures.temporary_stops import end_temporary_stops, stop_temporarily, temporary_stops
from manage.resources.operations.move_constraints import MoveConstraint, leftovers, lift_ban
from manage.resources.operations.resource_parameters import (
    delete_parameter,
    find_resource,
    get_parameter,
    set_parameter,
)

_META = "meta_attributes"
_MANAGED = {"is-managed": "true", "maintenance": "false"}


def with_stopped(cib: Element, resources: list[str], unmanaged: Collection[str] = ()) -> WorkingCopy:
    """Return a working copy in which the resources are stopped temporarily. Those in `unmanaged` become managed."""
    copy = WorkingCopy(cib, with_status=False)
    nesting = Nesting.of(copy.root)
    for name in resources:
        for each in dict.fromkeys((*nesting.primitives(name), name)):  # This preserves a bundled primitive's own role.
            stop_temporarily(copy, each, "apply")
    # The removal deletes these meta attributes, so the cluster would stop the resources anyway, but out of order.
    for name, (attribute, value) in product(unmanaged, _MANAGED.items()):
        set_parameter(copy, find_resource(copy, name), _META, attribute, value, join=True)
    return copy


def with_removed_parents(change: WorkingCopy, names: Collection[str]) -> list[str]:
    """Return the named resources, and the groups, clones and bundles around them that a change also removes."""
    named = (each for each in configuration_in(change.base).iter(*RESOURCES) if each.get("id") in names)
    parents = (parent.get("id", "") for each in named for parent in each.iterancestors(*RESOURCES))
    return list(dict.fromkeys((*names, *(name for name in parents if change.find(name) is None))))


def with_restored_roles(cib: Element, stop: WorkingCopy) -> WorkingCopy:
    """Return a working copy of `cib` that reverts the change `stop`, which `with_stopped` has returned."""
    # A resource that another procedure had already stopped must stay stopped.
    earlier = {each.resource for each in temporary_stops(stop.base)}
    own = {each.resource for each in temporary_stops(stop.cib, ["apply"])} - earlier
    copy = WorkingCopy(cib, with_status=False)
    original = WorkingCopy(stop.base, with_status=False)
    for name, attribute in product(set(touched_names(stop)).intersection(stop.names(*RESOURCES)), _MANAGED):
        element, former = copy.find(name), get_parameter(find_resource(original, name), _META, attribute)
        if element is None or former == get_parameter(find_resource(stop, name), _META, attribute):
            continue
        if former is None:
            delete_parameter(copy, element, _META, attribute)
        else:
            set_parameter(copy, element, _META, attribute, former)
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
