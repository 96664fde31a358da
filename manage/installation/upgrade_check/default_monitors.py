"""Tries the default monitors that the installed version would add to this node's running resources."""

from __future__ import annotations

import time
from collections.abc import Iterator

from msgspec.structs import replace

from ipc.access.secret_masking import MASK
from lrmd.assumed_resource_state import with_assumed_state
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.exit_code_names import CODE_WORDS
from lrmd.messages import OcfExit, OperationStatus
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, WRONG, Finding
from manage.resources.agents.agent_process import run_agent_locally
from manage.resources.agents.manual_operations import operation_on
from pengine.constants import PRIMITIVE, PROMOTED
from pengine.document.cluster_state import OperationDefinition
from pengine.transition.action_attributes import add_resource_meta
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.default_operations import DEFAULT_MONITOR, default_monitors

_CODE = "upgrade.monitor"


def about_default_monitors(cluster: Cluster, node: Node, deadline: float) -> Iterator[Finding]:
    """Report the resources whose first monitor would fail or cannot be tried. `deadline` is a monotonic time."""
    for primitive, place in _running(node):
        if (monitor := _new_monitor(cluster, primitive, place)) is None:
            continue
        name = primitive.base_id
        obstacle = _obstacle(cluster, primitive, place, node)
        failure = None if obstacle else _failure(cluster, primitive, node, monitor, deadline)
        if failure is None:
            level, cause = RISK, f"this check cannot try it, because {obstacle or 'the time limit has passed'}"
            summary = f"{name} on {place.name} would get its first monitor"
        elif failure:
            level, cause = WRONG if primitive.managed or primitive.maintenance else RISK, failure
            summary = f"{name} on {node.name} would get its first monitor, which would fail"
        else:
            continue
        purpose = "Make sure that the service is healthy, or keep it unmonitored"
        remedy = advise(purpose, "crm resource meta", name, "set", DEFAULT_MONITOR, "false")
        yield Finding.of(level, _CODE, summary, cause, remedy=remedy, resources=(name,), node=node.name)


def _running(node: Node) -> Iterator[tuple[Resource, Node]]:
    """Yield the primitives that run on a node or in its bundles, each with the node on which it is recorded."""
    for each in node.running:
        if each.kind == PRIMITIVE and not each.is_connection:
            yield each, node
        for replica in each.outermost().replicas:
            if replica.container is each and replica.child is not None:
                yield from ((replica.child, inside) for inside in replica.child.found.running_on)


def _new_monitor(cluster: Cluster, primitive: Resource, node: Node) -> OperationDefinition | None:
    """Return the default monitor for a healthy primitive's current role, unless it is already running."""
    if primitive.removed or primitive.found.failed:
        return None
    is_promoted = primitive.found.orig_role == PROMOTED
    history = cluster.history(primitive.history_id or primitive.id, node.name_lower)
    running = {entry.interval_ms for entry in history.entries} if history is not None else set()
    wanted = (each for each in default_monitors(primitive) if ("role" in each.attributes) == is_promoted)
    return next((each for each in wanted if each.interval_ms not in running), None)


def _obstacle(cluster: Cluster, primitive: Resource, place: Node, node: Node) -> str:
    if place is not node:
        return "the resource runs in a container"
    if primitive.top().settings.promotable:
        return "the monitor of a promotable resource changes promotion scores"
    parameters = operation_on(cluster, primitive, "monitor", node).parameters
    return "the agent needs a secret" if MASK in parameters.values() else ""


def _failure(
    cluster: Cluster, primitive: Resource, node: Node, monitor: OperationDefinition, deadline: float
) -> str | None:
    """Run a monitor once. Return the reason for its failure, "" if it succeeds, or None if the deadline passes."""
    if (left_ms := int((deadline - time.monotonic()) * 1000)) <= 0:
        return None
    operation = operation_on(cluster, primitive, "monitor", node)
    operation = replace(operation, timeout_ms=min(operation.timeout_ms, left_ms))
    add_resource_meta(operation.meta, primitive)
    operation = replace(
        operation,
        resource=primitive.id if primitive.settings.unique else primitive.base_id,
        interval_ms=monitor.interval_ms,
        meta={**operation.meta, "CRM_meta_interval": str(monitor.interval_ms)},
    )
    ran = run_agent_locally(operation)
    outcome = ExecutionOutcome(ran.code, ran.status, ran.reason, "", 0, 0)
    outcome = with_assumed_state(operation, primitive.standard, outcome, is_active=True)
    if outcome.status is OperationStatus.DONE and outcome.exit_code in (OcfExit.OK, OcfExit.DEGRADED):
        return ""
    return ran.reason or f"the agent returns '{CODE_WORDS.get(ran.code, ran.code)}'"
