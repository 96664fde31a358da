"""Restart resources on all nodes or on one node, preserving their target-role."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from ipc import exit_codes
from ipc.change_intent import intending
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.temporary_marks import procedure_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.procedures.temporary_stops import end_temporary_stops, stop_temporarily
from manage.procedures.wait_idle import PendingActions
from manage.resources.operations.move_constraints import ban_for_restart, lift_ban, move_constraints_of
from manage.resources.operations.resource_parameters import (
    find_resource,
)
from manage.resources.operations.resource_roles import find_unmanaged
from manage.state.command_outcomes.goals import Goal, Wanted
from manage.state.command_outcomes.watching import ChangeWatch
from manage.state.status.queries import active_nodes
from manage.state.status.reader import read_status


class RestartStep(Struct, frozen=True):
    """A progress event: the stop or start phase of a restart has begun."""

    verb: str
    """Either `stopping` or `starting`."""
    resources: tuple[str, ...]

    @property
    def text(self) -> str:
        """The progress message."""
        return f"{self.verb} {', '.join(self.resources)}"


class Adjusted(Struct, frozen=True):
    """A progress event of a resource restart, reporting that a conflicting meta attribute was removed or kept."""

    text: str


class Recovered(Struct, frozen=True):
    """A progress event for a failure or fencing from which the cluster recovered during the restart."""

    text: str


RestartProgress = RestartStep | Adjusted | Recovered | PendingActions


def restart(
    backend: Backend,
    names: list[str],
    on_progress: Callable[[RestartProgress], None],
    *,
    force: bool = False,
    may_remove: Callable[[str], bool] = lambda what: True,
    limit_s: float | None = None,
) -> None:
    """Restart resources by stopping them and then restoring their target-role, waiting up to `limit_s` for each step.

    A name such as `db:1` restarts only that clone instance. The target-role is restored even if the wait fails. The
    callback `may_remove` decides whether a child resource's conflicting target-role may be removed. Raises ActionError,
    BackendError or LanguageError.
    """
    # A restart must wait for the stop, so reject a CIB file before anything is written.
    backend.client()
    copy = read_copy(backend)
    instances = [name for name in names if find_resource(copy, name).get("id") != name]
    places = {name: require_active_nodes(copy, name)[0] for name in instances}
    with intending(f"restarted {', '.join(names)}"):
        if whole := [name for name in names if name not in places]:
            _restart_everywhere(backend, whole, on_progress, force, may_remove, limit_s)
        for name, node in places.items():
            restart_on(backend, name, node, on_progress, force=force, limit_s=limit_s)


def require_active_nodes(copy: WorkingCopy, name: str, node: str = "") -> list[str]:
    """Return the nodes on which a resource is active. Raises ActionError if there are none, or `node` is not one."""
    nodes = active_nodes(copy.cib, name)
    if not nodes or (node and node not in nodes):
        where = f"on {node}" if node else "anywhere"
        raise ActionError(exit_codes.NO_SUCH, f"{name} is not running {where} and so cannot be restarted")
    return nodes


def restart_on(
    backend: Backend,
    name: str,
    node: str,
    on_progress: Callable[[RestartProgress], None],
    *,
    force: bool = False,
    limit_s: float | None = None,
) -> None:
    """Restart a resource on one node, leaving the clone's other instances running.

    The restart temporarily bans the whole clone from that node, so `force` is required if that would stop more than the
    named resource.
    """
    # A restart must wait for the stop, so reject a CIB file before anything is written.
    backend.client()
    copy = read_copy(backend)
    nodes = require_active_nodes(copy, name, node)
    given, name = name, find_resource(copy, name).get("id", "")
    if given != name and _instances_on(backend, name, node) > 1 and not force:
        text = (
            f"{given} can only be restarted together with the other instances on {node}: run 'crm_resource "
            f"--restart --resource {name} --node {node}'"
        )
        raise ActionError(exit_codes.UNSAFE, text)
    if active_nodes(copy.cib, name) == [node]:
        # A ban would move the only instance to another node instead of restarting it here.
        _restart_everywhere(backend, [name], on_progress, force, lambda what: True, limit_s)
        return
    nesting = Nesting.of(copy.root)
    whole = nesting.outermost(name)
    if nesting[whole].tag in ("primitive", "group"):
        raise ActionError(
            exit_codes.MULTIPLE,
            f"{name} is not a clone but is active on {', '.join(nodes)}: restart it without specifying a node",
        )
    if nesting.primitives(name)[0] != nesting.primitives(whole)[0] and not force:
        text = (
            f"restarting {name} on {node} would restart all of {whole} on that node: specify {whole} "
            "instead, or use --force"
        )
        raise ActionError(exit_codes.UNSAFE, text)
    for found in find_unmanaged(backend, [whole], node):
        raise ActionError(1, f"'{found.resource}' was not restarted: {found.text}")
    named, watch = (f"{name} on {node}",), ChangeWatch(backend)
    on_progress(RestartStep("stopping", named))
    ban = edit(backend, lambda copy: ban_for_restart(copy, whole, node), force)
    try:
        watch.wait_until_idle(on_progress, limit_s)
        is_active = node in active_nodes(read_copy(backend).cib, name)
    finally:
        on_progress(RestartStep("starting", named))
        edit(backend, lambda copy: lift_ban(copy, ban), force)
    _await_start(watch, [name], [f"{name} still runs on {node}"] * is_active, on_progress, limit_s)


def _instances_on(backend: Backend, name: str, node: str) -> int:
    """Return the number of instances of a cloned resource that run on a node."""
    views = (
        view
        for top in read_status(backend.parsed()).resources
        for each in top.children
        for view in (each, *each.children)
    )
    return sum(
        view.id.partition(":")[0] == name and any(each.name == node for each in view.running_on()) for view in views
    )


def _restart_everywhere(
    backend: Backend,
    names: list[str],
    on_progress: Callable[[RestartProgress], None],
    force: bool,
    may_remove: Callable[[str], bool],
    limit_s: float | None,
) -> None:
    for found in find_unmanaged(backend, names):
        raise ActionError(1, f"'{found.resource}' was not restarted: {found.text}")
    watch = ChangeWatch(backend)

    def stop(copy: WorkingCopy) -> list[str]:
        return [sentence for name in names for sentence in stop_temporarily(copy, name, "restart", may_remove)]

    on_progress(RestartStep("stopping", tuple(names)))
    for sentence in edit(backend, stop, force):
        on_progress(Adjusted(sentence))
    try:
        watch.wait_until_idle(on_progress, limit_s)
        # Check this now. Once the role is restored, a resource that never stopped is running too.
        not_stopped = watch.verdict([Goal(Wanted.STOPPED, name) for name in names]).unmet
    finally:
        on_progress(RestartStep("starting", tuple(names)))
        edit(backend, lambda copy: _resume(copy, names), force)
    _await_start(watch, names, not_stopped, on_progress, limit_s)


def _resume(copy: WorkingCopy, names: list[str]) -> None:
    """Restore the target roles, and remove the bans of a killed restart of single instances."""
    end_temporary_stops(copy, names)
    for name in names:
        for constraint in move_constraints_of(copy, name):
            if procedure_of(constraint) == "restart":
                copy.document.remove(constraint)


def _await_start(
    watch: ChangeWatch,
    names: list[str],
    not_stopped: list[str],
    on_progress: Callable[[RestartProgress], None],
    limit_s: float | None,
) -> None:
    """Raise ActionError unless the resources have stopped, and they and their dependents run again."""
    verdict = watch.wait([Goal(Wanted.RESTARTED, name) for name in names], on_progress, limit_s)
    if problems := [*(f"the stop had no effect: {each}" for each in not_stopped), *verdict.problems]:
        text = f"the restart of {', '.join(names)} failed: {problems[0]}"
        raise ActionError(exit_codes.ERROR, text, (*problems[1:], *verdict.mishaps))
    for sentence in (*verdict.mishaps, *verdict.failed_monitors):
        on_progress(Recovered(sentence))
