"""The preconditions for starting and stopping sbd while the cluster runs."""

from __future__ import annotations

from cib.configuration import fencing_devices, voters
from cib.values.attribute_names import base_name
from crmd.client import ClientError
from crmd.recorded.fencer_adapter import devices_of
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from host.joining import node_service_control
from manage.actions.edit_configuration import read_copy
from manage.actions.sbd_fence_devices import sbd_devices
from manage.cib_backend import BackendError
from manage.status.reader import read_status
from stonith.sbd import AGENT


def running_resources(session: ShellSession) -> list[str]:
    """Return the active resources other than fence devices."""
    document = session.backend.parsed()
    devices = {each.id for each in fencing_devices(document)}
    active = (base_name(each.id) for top in read_status(document).resources for each in top.primitives() if each.nodes)
    return sorted(set(active) - devices)


def obstacle(session: ShellSession) -> str:
    """Return why sbd cannot be started or stopped on all nodes now, or an empty string."""
    if problem := _cluster_problem(session):
        return problem
    if not node_service_control.has_unit():
        return "systemd does not manage this node"
    if others := set(_writers(session)) - set(sbd_devices(read_copy(session.backend))):
        return f"{', '.join(sorted(others))} also writes to SBD disks: stop that fence device first"
    if not session.force and (running := running_resources(session)):
        return (
            f"resources such as {running[0]} are running. SBD cannot fence during the change, and a faulty disk or "
            "watchdog would reset the nodes. Stop the resources, or use -F to leave them running"
        )
    return ""


def wait_until_unused(session: ShellSession) -> None:
    """Wait until the cluster has stopped using the disabled or deleted SBD fence devices. Raises Failure.

    Only then may sbd stop. It would miss a message that is sent in the meantime, and it clears its slot when it starts.
    """
    wait_until_idle(session)
    if writers := _writers(session):
        raise CommandError(f"sbd was not stopped, because the fence device {writers[0]} is still enabled")
    if problem := _cluster_problem(session):
        raise CommandError(f"sbd was not stopped, because {problem}")


def _writers(session: ShellSession) -> list[str]:
    devices = devices_of(session.backend.parsed(), concurrent=True).devices
    return [each.id for each in devices if each.agent in (AGENT, "external/sbd")]


def _cluster_problem(session: ShellSession) -> str:
    try:
        client = session.backend.client()
        state, records = client.state(), client.fence_history()
    except (BackendError, ClientError):
        return "the cluster is not running on this node"
    if offline := [name for name in voters(session.backend.parsed()) if name not in state.members]:
        return f"not all nodes are online: start {', '.join(offline)}"
    if not (state.dc and state.quorate):
        return "the cluster has no DC with quorum"
    return next((f"{each.target} is being fenced" for each in records if not each.state.is_over), "")
