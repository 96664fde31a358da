"""The preconditions for starting and stopping sbd while the cluster runs."""

from __future__ import annotations

from cib.configuration import fencing_devices, voters
from cib.values.attribute_names import base_name
from crmd.client import ClientError
from crmd.recorded.fencer_adapter import devices_of
from manage.cib_backend import BackendError
from manage.configuration.change.edit_configuration import read_copy
from manage.fencing.sbd.inspection.sbd_fence_devices import sbd_devices
from manage.nodes.joining import node_service_control
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    settle,
)
from manage.state.status.reader import read_status


def running_resources(context: ProcedureContext) -> list[str]:
    """Return the active resources other than fence devices."""
    document = context.backend.parsed()
    devices = {each.id for each in fencing_devices(document)}
    active = (base_name(each.id) for top in read_status(document).resources for each in top.primitives() if each.nodes)
    return sorted(set(active) - devices)


def obstacle(context: ProcedureContext) -> str:
    """Return why sbd cannot be started or stopped on all nodes now, or an empty string."""
    if problem := _cluster_problem(context):
        return problem
    if not node_service_control.has_unit():
        return "systemd does not manage this node"
    if others := set(_writers(context)) - set(sbd_devices(read_copy(context.backend))):
        return f"{', '.join(sorted(others))} also writes to SBD disks: stop that fence device first"
    if not context.force and (running := running_resources(context)):
        return (
            f"resources such as {running[0]} are running. SBD cannot fence during the change, and a faulty disk or "
            "watchdog would reset the nodes. Stop the resources, or use -F to leave them running"
        )
    return ""


def wait_until_unused(context: ProcedureContext) -> None:
    """Wait until the cluster has stopped using the disabled or deleted SBD fence devices. Raises Failure.

    Only then may sbd stop. It would miss a message that is sent in the meantime, and it clears its slot when it starts.
    """
    settle(context)
    if writers := _writers(context):
        raise ProcedureError(f"sbd was not stopped, because the fence device {writers[0]} is still enabled")
    if problem := _cluster_problem(context):
        raise ProcedureError(f"sbd was not stopped, because {problem}")


def _writers(context: ProcedureContext) -> list[str]:
    devices = devices_of(context.backend.parsed(), concurrent=True).devices
    return [each.id for each in devices if each.is_sbd]


def _cluster_problem(context: ProcedureContext) -> str:
    try:
        client = context.backend.client()
        state, records = client.state(), client.fence_history()
    except BackendError, ClientError:
        return "the cluster is not running on this node"
    if offline := [name for name in voters(context.backend.parsed()) if name not in state.members]:
        return f"not all nodes are online: start {', '.join(offline)}"
    if not (state.dc and state.quorate):
        return "the cluster has no DC with quorum"
    return next((f"{each.target} is being fenced" for each in records if not each.state.is_over), "")
