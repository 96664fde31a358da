"""Console actions for resources, such as start, stop, move and cleanup."""

from __future__ import annotations

from functools import partial

from manage.cib_backend import Backend, BackendError, read_cib
from manage.common.error_conversion import client_errors_as
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.change.operation import make_change
from manage.configuration.editing.working_copy import WorkingCopy
from manage.frontend.actions.definitions import ActionDefinition, Order, ProgressCallback, ProgressDialogue
from manage.frontend.actions.dry_run import MemoryBackend
from manage.resources.operations.cleanup_targets import check_resource
from manage.resources.operations.failure_cleanup import clean_up_failures
from manage.resources.operations.move_and_ban import Constrained, ban_from_node, move
from manage.resources.operations.move_constraints import clear_leftovers, move_constraints_of, node_of
from manage.resources.operations.resource_move import check_move, move_and_wait
from manage.resources.operations.resource_parameters import find_resource, set_meta_of
from manage.resources.operations.resource_roles import find_unmanaged, set_promotion
from manage.resources.operations.restart_with_ban import restart_with_expiring_ban
from manage.state.status.reader import read_status


def _meta(attribute: str, value: str, backend: Backend, order: Order, tell: ProgressCallback) -> None:
    def change(copy: WorkingCopy) -> list[str]:
        return [sentence for name in order.names for sentence in set_meta_of(copy, name, attribute, value)]

    for sentence in edit(backend, change, with_status=False):
        tell(sentence)
    for left in find_unmanaged(backend, order.names) if attribute == "target-role" else ():
        tell(f"The cluster will not start or stop {left.resource}: {left.text}")


def _promotion(backend: Backend, order: Order, tell: ProgressCallback, *, promoted: bool) -> None:
    for sentence in edit(backend, lambda copy: set_promotion(copy, order.name, promoted=promoted), with_status=False):
        tell(sentence)


def _restart(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    restart_with_expiring_ban(backend, order.names, lambda told: tell(told.text))


def _move(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    if backend.live:
        tell(move_and_wait(backend, order.name, order.node, lambda told: tell(told.text)).text)
    else:
        tell(edit(backend, partial(_checked_move, order)).text)


def _checked_move(order: Order, copy: WorkingCopy) -> Constrained:
    moved = move(copy, order.name, order.node)
    check_move(copy, moved)
    return moved


def _rehearse_move(trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
    before = WorkingCopy(read_cib(trial), with_status=False)
    moved = edit(trial, partial(_checked_move, order))
    after = WorkingCopy(read_cib(trial), with_status=False)
    if moved.whole:
        tell(f"{moved.whole}.")
    for each in move_constraints_of(before, moved.resource):
        if each.get("score") == "-INFINITY" and after.find(each.get("id", "")) is None:
            tell(f"The move lifts the ban of {moved.resource} from {node_of(each)} ({each.get('id')}).")


def _ban(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    tell(edit(backend, lambda copy: ban_from_node(copy, order.name, order.node)).text)


def _rehearse_ban(trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
    banned = edit(trial, lambda copy: ban_from_node(copy, order.name, order.node))
    if banned.whole:
        tell(f"{banned.whole}.")
    tell(f"{banned.resource} will not run on {banned.goal.node} until you clear its constraints.")


def _clear(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    def change(copy: WorkingCopy) -> list[str]:
        return clear_leftovers(copy, find_resource(copy, order.name).get("id", ""))

    removed = edit(backend, change, with_status=False)
    tell(f"{', '.join(removed)} removed" if removed else f"{order.name} has no move or ban constraints")


def _cleanup(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    clean_up_failures(backend, order.name, order.node)


def _refresh(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    """Probe a resource again, after the operations in flight have finished."""
    check_resource(read_copy(backend), order.name)
    limit_ms = max((each.limit_ms for each in read_status(backend.parsed()).under_way), default=0)
    with client_errors_as(BackendError):
        done = backend.client().cleanup(order.name, order.node, refresh=True, limit_ms=limit_ms)
    tell(done.text or f"Probing the current state of {order.name}")


def _rehearse_refresh(trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
    check_resource(read_copy(trial), order.name)


def _delete(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    copy = WorkingCopy(read_cib(backend), with_status=False)
    find_resource(copy, order.name)
    copy.delete([order.name], force=True)
    make_change(backend, copy, dialogue=ProgressDialogue(tell))
    for sentence in copy.notices:
        tell(sentence)


KINDS = {
    "resource.start": ActionDefinition(
        "Start", "Start {}", "crm resource start", partial(_meta, "target-role", "Started"), takes_many=True
    ),
    "resource.stop": ActionDefinition(
        "Stop", "Stop {}", "crm resource stop", partial(_meta, "target-role", "Stopped"), takes_many=True
    ),
    "resource.restart": ActionDefinition(
        "Restart", "Restart {}", "crm resource restart", _restart, takes_many=True, ends_itself=True
    ),
    "resource.move": ActionDefinition(
        "Move", "Move {}", "crm resource move", _move, takes_node=True, rehearsal=_rehearse_move
    ),
    "resource.switchover": ActionDefinition(
        "Switch over", "Switch over {}", "crm resource move", _move, takes_node=True, rehearsal=_rehearse_move
    ),
    "resource.clear": ActionDefinition(
        "Clear constraints", "Clear the move and ban constraints of {}", "crm resource clear", _clear
    ),
    "resource.cleanup": ActionDefinition(
        "Clean up", "Clean up {}", "crm resource cleanup", _cleanup, takes_node=True, changes_status=True
    ),
    "resource.promote": ActionDefinition(
        "Promote", "Promote {}", "crm resource promote", partial(_promotion, promoted=True)
    ),
    "resource.demote": ActionDefinition(
        "Demote all", "Demote {}", "crm resource demote", partial(_promotion, promoted=False)
    ),
    "resource.ban": ActionDefinition(
        "Ban", "Ban {} from its node", "crm resource ban", _ban, takes_node=True, rehearsal=_rehearse_ban
    ),
    "resource.refresh": ActionDefinition(
        "Refresh",
        "Refresh {}",
        "crm resource refresh",
        _refresh,
        takes_node=True,
        is_live=True,
        rehearsal=_rehearse_refresh,
        leads_nowhere=True,
    ),
    "resource.manage": ActionDefinition(
        "Manage", "Manage {}", "crm resource manage", partial(_meta, "is-managed", "true"), takes_many=True
    ),
    "resource.unmanage": ActionDefinition(
        "Unmanage",
        "Unmanage {}",
        "crm resource unmanage",
        partial(_meta, "is-managed", "false"),
        takes_many=True,
    ),
    "resource.maintenance": ActionDefinition(
        "Maintenance",
        "Put {} in maintenance mode",
        "crm resource maintenance",
        partial(_meta, "maintenance", "true"),
        ("on",),
    ),
    "resource.ready": ActionDefinition(
        "End maintenance",
        "Take {} out of maintenance mode",
        "crm resource maintenance",
        partial(_meta, "maintenance", "false"),
        ("off",),
    ),
    "resource.delete": ActionDefinition(
        "Delete",
        "Delete {}",
        "crm -F configure delete",
        _delete,
        damage="{} will be deleted. A primitive or bundle is stopped first, and its constraints are deleted too. "
        "The members of a group or clone are kept, and are not stopped.",
    ),
}
