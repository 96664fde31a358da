"""Checks the failover readiness just before a planned failover, such as a move, a standby or a drill."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from contextlib import suppress

from cib.errors import CibError
from cib.values.attribute_names import base_name
from crmd.client import Client, ClientError, names_server
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.cib_backend import Backend, BackendError, LiveBackend
from manage.configuration.change.edit_configuration import read_copy
from manage.health.failover_readiness.node_facts import Scope
from manage.health.failover_readiness.readiness import Observed, assess_failover
from manage.health.node_checks.node_inspection import inspect_for_failover, inspectable_nodes
from manage.nodes.remote_execution.run_on_nodes import is_local_node
from manage.resources.service_files.collection import examine_nodes
from manage.state.command_outcomes.handover import HandoverRisks, handover_risks, planned_starts, unguarded_promotions
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.status.conditions import cluster_of
from manage.state.status.failover_readiness import ServiceFailover, start_risks
from manage.state.status.reader import read_status
from manage.state.status.replication_status import ReplicaStatus
from manage.state.status.service_status import read_status_with_services
lazy from manage.health.findings.background_health_results import read_report
lazy from manage.health.node_checks.database_replication import replica_statuses
lazy from manage.nodes.attributes_and_standby import set_standby
lazy from manage.procedures.procedure import ProcedureError
lazy from manage.resources.replication.state_collection import query_instances

_JOIN_IDLE_MS = 20_000
"""How long to wait for the probes on a new node."""


def current_failover(
    backend: Backend, resources: Collection[str] = (), destinations: Collection[str] = ()
) -> tuple[ServiceFailover, ...]:
    """Return the readiness of the running services, optionally only of some primitives on some nodes.

    A user who may not query the nodes gets the last result of the background health check. The result is empty if
    the cluster cannot be queried.
    """
    if not backend.live:
        return ()
    try:
        document = backend.parsed()
        status = read_status_with_services(document)
        nodes = inspectable_nodes(document, backend.client().state().members)
        if destinations:
            primitives = (each for top in status.resources for each in top.primitives())
            active = {node.name for each in primitives if base_name(each.id) in resources for node in each.nodes}
            nodes = [each for each in nodes if each in destinations or each in active]
        facts = {} if names_server() else inspect_for_failover(document, nodes, Scope(sorted(resources)))[0]
        if not facts:
            return tuple(read_report(backend.client(), wait_s=0).failover)
        now = int(time.time())
        observed = Observed(facts, setups=examine_nodes(document, facts, now), shows_output=True)
        return tuple(assess_failover(document, status.services, observed, now))
    except Failure:
        return ()


def risks_of_change(backend: Backend, effects: PredictedEffects) -> HandoverRisks:
    """Query the nodes to which a change would move services or promoted roles, and return the risks."""
    try:
        starts, promotions = planned_starts(effects), unguarded_promotions(effects)
    except CibError:
        return HandoverRisks()
    names, nodes = {name for name, _ in starts}, {node for _, node in starts}
    services = current_failover(backend, names, nodes) if starts else ()
    return handover_risks(effects, services, _current_replicas(backend) if promotions else ())


def check_handover_before_stop(nodes: Sequence[str]) -> None:
    """Raise ProcedureError if the services of `nodes` (default: this node) are known to fail on the other members.

    The rules of a standby apply. Stopping all members is allowed, as is any stop if the controller does not answer.
    """
    names = sorted({local_node_name() if is_local_node(name) else name for name in nodes or ["localhost"]})
    try:
        with Client.connect() as client:  # A backend would keep its own connection, which the stop breaks.
            if set(client.state().members) <= set(names):
                return
            copy = read_copy(backend := LiveBackend(client=client))
            set_standby([name for name in names if name in copy.node_names()], "on", copy)
            refusals = risks_of_change(backend, PredictedEffects(copy.base, copy.cib)).refusals
    except ClientError, BackendError:
        return
    if refusals:
        text = f"stopping {', '.join(names)} is not safe, so nothing was stopped (-F stops anyway)"
        raise ProcedureError(text, tuple(f"  {each}" for each in refusals))


def _current_replicas(backend: Backend) -> Sequence[ReplicaStatus]:
    try:
        document, now = backend.parsed(), int(time.time())
        readings = query_instances(document)
        return list(replica_statuses(read_status(document), lambda: cluster_of(document, now), readings, now))
    except Failure:
        return ()


def risks_on_node(backend: Backend, node: str) -> Sequence[str]:
    """Return a warning for each running service that a new member is not ready to take over."""
    with suppress(Failure):
        if not any(each.is_served for each in read_status_with_services(backend.parsed()).services):
            return ()
        backend.client().wait_idle(_JOIN_IDLE_MS)
    services = current_failover(backend)
    starts = ((reason.resource, node) for each in services for reason in each.reasons)
    return [remedy.after(text) for text, remedy in start_risks(services, starts)]
