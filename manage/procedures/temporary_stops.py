"""Stops resources for a procedure, in a way that a later command can undo if the procedure is killed."""

from __future__ import annotations

from collections.abc import Callable, Collection

from msgspec import Struct

from cib.tree.xml import Element, finder, parent_of
from manage.configuration.editing.temporary_marks import STOP_INFIX, Procedure, StopMark
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import find_resource, set_meta_of

_SAFE_TO_END: tuple[Procedure, ...] = ("apply", "restart", "remove")
"""Any command may end the stops of these procedures. An SBD device must stay stopped until sbd runs again."""
_ROLES = "meta_attributes/nvpair[@name='target-role']"
_MARKED = finder(f"configuration/resources//{_ROLES}[@value='Stopped'][contains(@id, '{STOP_INFIX}')]")


class TemporaryStop(Struct, frozen=True):
    """A target role that a procedure has set and not yet restored."""

    resource: str
    pair: Element
    mark: StopMark


def stop_temporarily(
    copy: WorkingCopy, name: str, procedure: Procedure, may_remove: Callable[[str], bool] = lambda what: True
) -> list[str]:
    """Set a marked target-role=Stopped, unless an operator has stopped the resource. See `set_meta_of`."""
    end_temporary_stops(copy, [name])
    resource = find_resource(copy, name)
    previous = {pair: pair.get("value", "") for pair in resource.iterfind(_ROLES)}
    notices = set_meta_of(copy, name, "target-role", "Stopped", may_remove)
    for pair in resource.iterfind(_ROLES):
        if pair.get("value") != previous.get(pair):
            mark = StopMark(pair.get("id", ""), procedure, previous.get(pair, ""))
            copy.document.set_attribute(pair, "id", mark.marked_id)
    return notices


def temporary_stops(cib: Element, procedures: Collection[Procedure] = _SAFE_TO_END) -> list[TemporaryStop]:
    """Return the temporary stops of running and killed procedures."""
    return [
        TemporaryStop(list(pair.iterancestors())[1].get("id", ""), pair, mark)
        for pair in _MARKED(cib)
        if (mark := StopMark.of(pair)) is not None and mark.procedure in procedures
    ]


def end_temporary_stops(
    copy: WorkingCopy, names: Collection[str], procedures: Collection[Procedure] = _SAFE_TO_END
) -> list[TemporaryStop]:
    """Restore the target roles of resources, and return the stops that have ended."""
    ended = [each for each in temporary_stops(copy.cib, procedures) if each.resource in names]
    for each in ended:
        if each.mark.previous:
            copy.document.update_attributes(each.pair, {"id": each.mark.pair_id, "value": each.mark.previous})
            continue
        holder = parent_of(each.pair)
        # ACLs that allow only starting and stopping do not allow deleting the attribute set.
        is_spare = each.mark.procedure == "apply" and holder is not None and len(holder) == 1
        copy.document.remove(holder if is_spare and holder is not None else each.pair)
    return ended
