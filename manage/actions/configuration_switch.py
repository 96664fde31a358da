"""Replace a configuration with another, stopping the resources that it removes first.

The cluster stops a removed resource without regard to its former constraints, and at the same time as it starts new
resources. A renamed resource could then run twice, and a file system could be unmounted before its database stops.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from cib.document import Document
from cib.patches.diff import compare
from cib.patches.patch import Patch
from cib.requests import Request, Write
from cib.tree.xml import Element, without_status
from cib.values.attribute_names import base_name
from ipc import exit_codes
from manage.actions.edit_configuration import ActionError, edit
from manage.actions.move_constraints import MoveConstraint, leftovers, lift_ban
from manage.actions.temporary_stops import end_temporary_stops, stop_temporarily, temporary_stops
from manage.cib_backend import Backend, BackendError, read_cib
from manage.configuration.fencing_check import is_without_target
from manage.configuration.resource_hierarchy import Nesting
from manage.configuration.sections import configuration_in
from manage.configuration.working_copy import WorkingCopy
from manage.status.reader import read_status
from manage.status.service_status import read_status_with_services

ATTEMPTS = 10
"""How often a change is recomputed because the configuration changed between reading and writing."""


class Removals(Struct, frozen=True):
    """The primitives and bundles that a change removes although they may be active."""

    running: list[str] = []
    unmanaged: list[str] = []
    """The resources that the cluster cannot stop, or whose state it does not know."""
    fence_devices: list[str] = []
    """The running fence devices that have a target. They need no stop, so fencing works until the change."""


def removals_of(change: WorkingCopy) -> Removals:
    """Return the resources that a pending configuration change would delete although they may still be running."""
    before, after = (
        {each.get("id") for each in root.iter("primitive", "bundle")}
        for root in (configuration_in(change.base), change.root)
    )
    found = Removals()
    if change.base.find("status/node_state") is None:
        return found
    old, new = _distinct_instances(change.base), _distinct_instances(change.cib)
    gone = {name for name in before if name and (name not in after or old.get(name) != new.get(name))}
    if not gone:
        return found
    status = read_status_with_services(Document(change.base))
    unknown = {name for each in status.services if each.state == "unknown" for name in each.resources}
    for top in status.resources:
        for view in (top, *top.primitives()):
            name, parts = base_name(view.id), view.primitives()
            is_active = bool(view.running_on()) or any(each.pending_task == "start" for each in parts)
            if name not in gone or not (is_active or top.id in unknown):
                continue
            if view.agent.startswith("stonith:"):
                if not is_without_target(Document(change.base), name):
                    found.fence_devices.append(name)
            elif top.id in unknown or not all(each.managed for each in parts):
                found.unmanaged.append(name)
            else:
                found.running.append(name)
    return Removals(*(list(dict.fromkeys(each)) for each in (found.running, found.unmanaged, found.fence_devices)))


def _distinct_instances(cib: Element) -> dict[str, tuple[str, bool]]:
    """Map each primitive in a bundle or globally unique clone to its bundle's ID and whether instances are numbered.

    If either value changes, the cluster treats the running instances as removed, although the primitive keeps its ID.
    """
    parents = {each.get("id"): each.tag for each in configuration_in(cib).iter("bundle", "clone", "master")}
    found = {}
    for top in read_status(Document(without_status(cib))).resources if parents else ():
        bundle = top.id if parents.get(top.id) == "bundle" else ""
        for each in top.primitives():
            if bundle or (top.id in parents and each.unique):
                found[base_name(each.id)] = bundle, each.unique
    return found


def reject_unmanaged(removals: Removals) -> None:
    """Raise ActionError if a change removes resources that the cluster cannot safely stop."""
    if removals.unmanaged:
        raise ActionError(
            exit_codes.ERROR,
            "cannot remove resources that are unmanaged, in maintenance or in an unknown state: "
            f"{', '.join(removals.unmanaged)}. Let the cluster manage them again first",
        )


def with_stopped(cib: Element, resources: list[str]) -> WorkingCopy:
    """Return a working copy in which the resources are stopped temporarily."""
    copy = WorkingCopy(cib)
    nesting = Nesting.of(copy.root)
    for name in resources:
        for each in dict.fromkeys((*nesting.primitives(name), name)):  # This preserves a bundled primitive's own role.
            stop_temporarily(copy, each, "apply")
    return copy


def without_temporary_stops(cib: Element) -> tuple[Element, list[MoveConstraint]]:
    """Return a CIB in which the stops of unfinished applies and restarts have ended, and a list of those stops."""
    copy = WorkingCopy(cib, with_status=False)
    found = [each for each in leftovers(copy) if each.procedure in ("apply", "restart")]
    for each in found:
        lift_ban(copy, each.constraint)
    end_temporary_stops(copy, {each.resource for each in found})
    return (WorkingCopy.between(cib, copy.cib).cib if found else cib), found


def try_change(backend: Backend, change: WorkingCopy, *, force: bool) -> None:
    """Check that a configuration change could be written, without applying it.

    Raise BackendError if it would be rejected, for example for lack of quorum or permission.
    """
    backend.try_writes([Write((_patch(change.base, change.cib),), force)])


def switch_configuration(
    backend: Backend,
    prepare: Callable[[Element], WorkingCopy | None],
    await_stop: Callable[[list[str]], None] | None,
    *,
    force: bool,
) -> WorkingCopy | None:
    """Compute a configuration change by calling `prepare` with the current CIB, commit it, and return it.

    If someone else changes the configuration first, `prepare` is called again. To stop resources before the change
    deletes them, pass `await_stop`, a callback that waits until they have stopped. If the change then fails, their
    target roles are restored. `prepare` must start from `without_temporary_stops`. Raises Failure or Conflict.
    """
    stopped = False
    try:
        for _ in range(ATTEMPTS):
            current = read_cib(backend)
            if (change := prepare(current)) is None:
                return None
            running = removals_of(change).running if await_stop is not None and backend.live else []
            if not running:
                if _write_if_current(backend, current, change.cib, force=force):
                    stopped = False
                    return change
            elif stopped:
                raise ActionError(exit_codes.ERROR, f"{', '.join(running)} did not stop: run 'crm status' for details")
            elif await_stop is not None:
                try_change(backend, WorkingCopy.between(current, change.cib), force=force)
                if _write_if_current(backend, current, with_stopped(current, running).cib, force=force):
                    stopped = True
                    await_stop(running)
        raise ActionError(exit_codes.TRY_AGAIN, "other clients keep changing the configuration: try again later")
    finally:
        if stopped:
            _restore_target_roles(backend, force=force)


def _restore_target_roles(backend: Backend, *, force: bool) -> None:
    try:
        edit(backend, lambda copy: end_temporary_stops(copy, _stopped_by_apply(copy)), force)
    except BackendError as error:
        raise ActionError(
            exit_codes.ERROR,
            "resources were stopped so that they could be removed, and may still have "
            f"target-role=Stopped: {error.text}. Apply the new or the previous file again",
        ) from None


def _stopped_by_apply(copy: WorkingCopy) -> list[str]:
    return [each.resource for each in temporary_stops(copy.cib) if each.mark.procedure == "apply"]


def _write_if_current(backend: Backend, current: Element, wanted: Element, *, force: bool) -> bool:
    """Write the configuration in `wanted` to the CIB, provided that nobody has changed the configuration since
    `current` was read.

    Return whether it was written.
    """
    tests = "".join(f"[@{name}='{value}']" for name in ("admin_epoch", "epoch") if (value := current.get(name)))
    # A query that matches nothing aborts its transaction. Versions in the patch would also reject status updates.
    guard = Request("query", xpath=f"/cib{tests}", no_children=True)
    try:
        backend.apply([guard, _patch(current, wanted)], force)
    except BackendError as error:
        if error.rc != exit_codes.NO_SUCH:
            raise
        return False
    return True


def _patch(before: Element, after: Element) -> Request:
    return Request("patch", xml=Patch(changes=compare(without_status(before), without_status(after))).to_xml())
