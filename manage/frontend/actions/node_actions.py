"""Console actions for nodes: standby, maintenance and fencing."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from cib.document import Document
from crmd.client import Client
from manage.cib_backend import Backend, BackendError
from manage.common.action_error import ActionError
from manage.common.error_conversion import client_errors_as
from manage.configuration.change.edit_configuration import read_copy
from manage.fencing.devices.fence_node import fence_now
from manage.frontend.actions.definitions import ActionDefinition, Order, ProgressCallback
from manage.frontend.actions.dry_run import MemoryBackend
from manage.nodes.attributes_and_standby import change_attribute, end_standby, node_element, set_maintenance
from manage.procedures.wait_idle import wait_until_idle
from manage.state.simulation.editable_status import StatusCopy
from manage.state.simulation.injected_events import OFFLINE, Injections, NodeModified
from manage.state.status.queries import node_is_online


def _standby(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    node_element(read_copy(backend), order.name)
    change_attribute(backend, order.name, "standby", "on", "forever")


def _maintenance(backend: Backend, order: Order, tell: ProgressCallback, *, enabled: bool) -> None:
    set_maintenance(backend, order.name, enabled=enabled)


def _online(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    if not end_standby(backend, order.name):
        tell(f"{order.name} was not in standby")


def _send_request(request: Callable[[Client], object], backend: Backend, order: Order) -> None:
    node_element(read_copy(backend), order.name)
    with client_errors_as(BackendError):
        request(backend.client())


def _fence(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    node_element(read_copy(backend), order.name)
    tell(fence_now(backend, order.name, lambda: wait_until_idle(backend, lambda told: tell(told.text))))


def _confirm_off(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    _send_request(lambda client: client.confirm_fenced(order.name), backend, order)
    tell(f"The cluster now treats {order.name} as powered off")


def _switch_on(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    _send_request(lambda client: client.fence(order.name, "on"), backend, order)
    tell(f"The fence device powered on {order.name}. The node will rejoin if its cluster services start at boot")


def _rehearse_switching_on(trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
    copy = read_copy(trial)
    node_element(copy, order.name)
    if node_is_online(copy.cib, order.name):
        raise ActionError(1, f"cannot power on {order.name}: it is already online")
    tell("The fence device will power on the node. Resources may fail back to the node after it joins.")


def _clear_fencing_history(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    _send_request(lambda client: client.clean_fence_history(order.name), backend, order)


def _rehearse_fence(trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
    """Simulate fencing: mark an online node as lost, or a lost node as safely down."""
    copy = read_copy(trial)
    node_element(copy, order.name)
    if not node_is_online(copy.cib, order.name):
        _mark_offline(trial, order.name)
        return
    status = StatusCopy(trial.name, trial.read())
    status.lose(order.name, trial.evidence.keeps_quorum)
    trial.put(Document.from_bytes(status.document))


def _rehearse_off(trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
    copy = read_copy(trial)
    node_element(copy, order.name)
    if node_is_online(copy.cib, order.name):
        raise ActionError(1, f"cannot confirm {order.name} as down: it is still online. Power it off and retry")
    _mark_offline(trial, order.name)


def _mark_offline(trial: MemoryBackend, node: str) -> None:
    status, asked = StatusCopy(trial.name, trial.read()), Injections()
    asked.nodes.append(NodeModified(OFFLINE, node))
    status.change(asked, "")
    trial.put(Document.from_bytes(status.document))


def _simulate_clear_history(trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
    node_element(read_copy(trial), order.name)


FENCING_ACTIONS = ("node.fence", "node.confirm-off", "node.switch-on")
"""The actions that need write access to the whole status of their node."""
KINDS = {
    "node.standby": ActionDefinition("Standby", "Put {} in standby", "crm node standby", _standby),
    "node.online": ActionDefinition(
        "End standby", "Take {} out of standby", "crm node online", _online, changes_status=True
    ),
    "node.maintenance": ActionDefinition(
        "Maintenance", "Put {} in maintenance mode", "crm node maintenance", partial(_maintenance, enabled=True)
    ),
    "node.ready": ActionDefinition(
        "End maintenance",
        "Take {} out of maintenance mode",
        "crm node ready",
        partial(_maintenance, enabled=False),
    ),
    "node.fence": ActionDefinition(
        "Fence",
        "Fence {}",
        "crm node fence",
        _fence,
        is_live=True,
        rehearsal=_rehearse_fence,
        changes_status=True,
        damage="{} will be powered off or reset immediately. Its resources will not be stopped first.",
    ),
    "node.confirm-off": ActionDefinition(
        "Confirm powered off",
        "Confirm that {} is powered off",
        "crm node clearstate",
        _confirm_off,
        is_live=True,
        rehearsal=_rehearse_off,
        changes_status=True,
        damage="The cluster cannot verify this confirmation. If {} is still running, two nodes can write to "
        "the same disks and corrupt data. An unreachable node may still be running. Check the machine "
        "or disconnect its power before you confirm.",
    ),
    "node.switch-on": ActionDefinition(
        "Power on",
        "Power on {}",
        "stonith_admin --unfence",
        _switch_on,
        is_live=True,
        rehearsal=_rehearse_switching_on,
        leads_nowhere=True,
    ),
    "node.forget-fencing": ActionDefinition(
        "Clear fencing history",
        "Clear the fencing history of {}",
        "stonith_admin --cleanup -H",
        _clear_fencing_history,
        is_live=True,
        rehearsal=_simulate_clear_history,
        leads_nowhere=True,
    ),
}
