"""Build resource operations to run manually on this node, for testing or during maintenance.

The agent gets the same parameters as from the cluster. The cluster is not notified. It detects any effect at the next
monitor and may reverse it.
"""

from __future__ import annotations

import time

from cib.document import Document
from ipc import exit_codes
from ipc.tool_error import Failure
from lrmd.exit_code_names import CODE_WORDS
from lrmd.messages import AgentName, Operation
from manage.common.crm_syntax_errors import did_you_mean
from manage.resources.agents.agent_process import LocalAgentResult
from pengine.constants import PRIMITIVE
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.status.digest_check import current_parameters
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.nodes import find_node

UNNAMED = "test"
"""The resource name for an agent that runs without a configured resource. Agents require a name."""
TIMEOUT_MS = 20_000
"""The timeout for an operation that has none configured."""


def primitive_of(data: Document | bytes, name: str) -> tuple[Cluster, Resource]:
    """Return the scheduler's models of the cluster and of a primitive. Raises Failure if there is no such primitive."""
    state = unpack(Document.of(data, "the CIB"), process_zone())
    cluster = read_cluster(state, int(time.time()))
    resource = cluster.by_id.get(name) or cluster.by_id.get(f"{name}:0")
    if resource is None:
        near = did_you_mean(name, [each for each, found in cluster.by_id.items() if found.kind == PRIMITIVE])
        raise Failure(exit_codes.NO_SUCH, f"there is no resource '{name}'{near}")
    if resource.kind != PRIMITIVE:
        kind = resource.definition.tag
        raise Failure(exit_codes.UNIMPLEMENTED, f"'{name}' is a {kind} and has no agent: specify one of its primitives")
    return cluster, resource


def operation_of(data: Document | bytes, name: str, action: str, node: str, timeout_ms: int = 0) -> Operation:
    """Build an operation as the cluster would run it on a node. Raises Failure unless `name` is a primitive."""
    cluster, resource = primitive_of(data, name)
    where = find_node(cluster, node, node) or next(iter(cluster.nodes), None)
    if where is None:
        raise Failure(exit_codes.NO_SUCH, f"cannot evaluate the parameters of {name}: the configuration has no nodes")
    return operation_on(cluster, resource, action, where, timeout_ms)


def operation_on(cluster: Cluster, resource: Resource, action: str, where: Node, timeout_ms: int = 0) -> Operation:
    """Build an agent operation for a primitive on a node, using the scheduler's parsed model of the cluster."""
    values, _ = current_parameters(cluster, resource, "monitor" if action == "validate-all" else action, 0, where)
    meta = {each: value for each, value in values.items() if each.startswith("CRM_meta_")}
    parameters = {each: value for each, value in values.items() if each not in meta}
    agent = AgentName(resource.standard, resource.provider or "", resource.type)
    limit = timeout_ms or int(meta.get("CRM_meta_timeout") or TIMEOUT_MS)
    return Operation(resource.base_id, agent, action, 0, limit, parameters, meta)


def format_operation_result(what: str, operation: Operation, ran: LocalAgentResult) -> str:
    """Format a result like crm_resource: `Operation force-check for web (AGENT) returned 7 (not running)`."""
    who = f" for {operation.resource}" if operation.resource != UNNAMED else ""
    reason = f": {ran.reason}" if ran.reason else ""
    return (
        f"Operation {what}{who} ({operation.agent}) returned {ran.code} ({CODE_WORDS.get(ran.code, 'unknown')}{reason})"
    )
