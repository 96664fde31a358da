"""Refuses to restart or stop nodes if that is not safe."""

from __future__ import annotations

from collections.abc import Sequence

from cib.values.attribute_names import base_name
from crmd.client import Client, ClientError
from ipc.system.node_name import local_node_name
from manage.cib_backend import BackendError, LiveBackend
from manage.configuration.editing.resources_needing_corosync import corosync_dependent_service
from manage.nodes.remote_execution.run_on_nodes import is_local_node
from manage.nodes.restarting.cluster_facts import corosync_start_errors, gather
from manage.nodes.restarting.risks import restart_risks, stop_risk
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
)
from manage.stack.corosync import local_corosync
from manage.state.status.reader import read_status


def check(context: ProcedureContext, nodes: Sequence[str]) -> bool:
    """Check that `nodes` (default: this node) can be restarted without losing membership, quorum or fencing.

    Return True if they can, and raise ProcedureError if not. Return False if the cluster is unreachable from here; the
    check must then be run on each of those nodes.
    """
    own, on_corosync = local_node_name(), local_corosync.is_engine()
    names = [own if is_local_node(name) else name for name in nodes] or [own]
    try:
        facts = gather(context.backend.client())
    except BackendError, ClientError:
        return False
    risks = restart_risks(facts, names, with_corosync=on_corosync)
    if on_corosync and own in names:
        risks += corosync_start_errors(own)
    if risks:
        text = f"restarting {', '.join(names)} is not safe, so nothing was stopped (-F restarts anyway)"
        raise ProcedureError(text, tuple(f"  {risk}" for risk in dict.fromkeys(risks)))
    return True


def check_quorum_after_stop(nodes: Sequence[str]) -> None:
    """Raise ProcedureError if stopping `nodes` (default: this node) would take quorum from nodes that manage services.

    Stopping all members is a shutdown of the cluster, and is allowed. So is any stop if the controller does not answer.
    """
    names = sorted({local_node_name() if is_local_node(name) else name for name in nodes or ["localhost"]})
    try:
        with Client.connect() as client:  # A backend would keep its own connection, which the stop breaks.
            if set(client.state().members) <= set(names) or not (risk := stop_risk(gather(client), names)):
                return
            status = read_status(LiveBackend(client=client).parsed())
    except ClientError, BackendError:
        return
    primitives = (each for top in status.resources for each in top.primitives())
    if any(each.managed and each.running_on() and not each.agent.startswith("stonith:") for each in primitives):
        raise ProcedureError(
            f"stopping {', '.join(names)} is not safe, so nothing was stopped (-F stops anyway)",
            (f"  {risk}", "  To shut down the whole cluster, run 'crm cluster stop --all'."),
        )


def check_corosync_stop(nodes: Sequence[str]) -> None:
    """Raise ProcedureError if `nodes` (default: this node) would keep running a resource that needs Corosync."""
    try:
        with Client.connect() as client:  # A backend would keep its own connection, which the stop breaks.
            document = LiveBackend(client=client).parsed()
    except ClientError, BackendError:
        return
    names = {local_node_name() if is_local_node(name) else name for name in nodes or ["localhost"]}
    services = {each.get("id"): corosync_dependent_service(each) for each in document.root.iter("primitive")}
    for each in (inner for top in read_status(document).resources for inner in top.primitives()):
        service = services.get(base_name(each.id))
        if service and not each.managed and (hosts := [node.name for node in each.nodes if node.name in names]):
            raise ProcedureError(
                f"nothing was stopped: {service} would keep running without Corosync, and {hosts[0]} would be fenced",
                (f"  {base_name(each.id)} is unmanaged. End maintenance first, or run 'heartbeat stop'.",),
            )
