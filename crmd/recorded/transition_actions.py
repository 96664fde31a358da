"""Inspects the actions of a transition graph and converts them into operations for the executor."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from cib.values.scalars import is_true
from ipc.immediate_monitor import ENABLED_META
from ipc.operation_advice import agent_key, merge_advice, parse_advice
from ipc.text.integer_parsing import is_number
from lrmd.messages import AgentName, Finished, Operation
from pengine.graph import CRM_EVENT, NODE_JOBS_MAX, RSC_OP, Action, Graph

__all__ = ["RSC_OP", "TransitionKey", "action_timeout_ms", "is_cancel", "migration_nodes", "operation_of"]

META = "CRM_meta_"
SHUTDOWN_LOCK = META + "shutdown_lock"
"""The meta attribute of a stop that locks its resource to the node. Its value is the time of the lock."""
_NOT_PARAMETERS = ("crm_feature_set",)
DEFAULT_TIMEOUT_MS = 20_000
"""Pacemaker's default for an operation without a timeout."""


class TransitionKey(msgspec.Struct, frozen=True):
    """A parsed transition key of the form `action:transition:expected-rc:uuid`."""

    action: int
    transition: int
    expected_rc: int
    uuid: str

    @classmethod
    def parse(cls, text: str) -> TransitionKey | None:
        """Parse a transition key, or return None if it is malformed."""
        parts = text.split(":", 3)
        if len(parts) != 4:
            return None
        try:
            return cls(int(parts[0]), int(parts[1]), int(parts[2]), parts[3])
        except ValueError:
            return None


def jobs_max(node_action_limit: int) -> int:
    """Return the maximum number of concurrent operations per node, given node-action-limit."""
    return min(node_action_limit, NODE_JOBS_MAX) if node_action_limit > 0 else NODE_JOBS_MAX


def meta(action: Action, name: str, default: str = "") -> str:
    """A meta-attribute of an action."""
    return (action.attributes or {}).get(META + name, default)


def _meta_ms(action: Action, name: str, default: int) -> int:
    text = meta(action, name)
    return int(text) if is_number(text) else default


def interval_ms(action: Action) -> int:
    """Return the interval of a recurring operation, or 0 for any other action."""
    return _meta_ms(action, "interval", 0)


def action_timeout_ms(action: Action) -> int:
    """How long the executor may take: the operation's timeout and its start delay."""
    return _meta_ms(action, "timeout", DEFAULT_TIMEOUT_MS) + _meta_ms(action, "start_delay", 0)


def is_cancel(action: Action) -> bool:
    """Whether the action ends a recurring operation."""
    return action.kind == RSC_OP and action.task == "cancel"


def is_delete(action: Action) -> bool:
    """Return whether the action erases a resource's history in an executor."""
    return action.kind == RSC_OP and action.task in ("delete", "lrm_delete")


def waits_for_result(action: Action) -> bool:
    """Return whether dependent actions must wait for this action's result. op_no_wait disables the wait."""
    if action.kind == CRM_EVENT and action.task in ("clear_failcount", "lrm_delete"):
        # Both are writes to the CIB by the DC itself, done when fired.
        return False
    return not is_true(meta(action, "op_no_wait")) or action.task == "do_shutdown"


def leaves_unmonitored(graph: Graph) -> bool:
    """Return whether a graph demotes and promotes an instance (on-fail=demote) without restarting its monitors."""
    tasks: dict[tuple[str, str | None], set[str]] = {}
    for synapse in graph.synapses:
        for action in synapse.actions:
            if action.kind == RSC_OP and action.resource is not None:
                tasks.setdefault((action.resource.id, action.node_name), set()).add(action.task)
    return any({"demote", "promote"} <= each and "monitor" not in each for each in tasks.values())


def changes_advice(graph: Graph, result: Finished) -> bool:
    """Return whether a result reports advised timeouts or intervals that would have changed a graph."""
    if not result.advice:
        return False
    agent = result.operation.agent
    planned = graph.advice.get(agent_key(agent.standard, agent.provider, agent.type), {})
    return merge_advice(planned, parse_advice(result.advice)) != planned


def probes_promotable(graph: Graph) -> bool:
    """Return whether a transition graph probes an instance of a promotable clone.

    If so, the scheduler must run again afterwards, because it can ignore a node's promotion score until the probe has
    run.
    """
    actions = (action for synapse in graph.synapses for action in synapse.actions)
    return any(each.task == "monitor" and not interval_ms(each) and meta(each, "promoted_max") for each in actions)


def migration_nodes(action: Action) -> tuple[str, ...]:
    """The nodes for which a running migration counts against migration-limit; empty for other actions."""
    if action.kind != RSC_OP or action.task not in ("migrate_to", "migrate_from") or action.node_name is None:
        return ()
    target = meta(action, "migrate_target")
    if action.task == "migrate_to" and target and target != action.node_name:
        return (action.node_name, target)
    return (action.node_name,)


def concerned_nodes(action: Action) -> tuple[str, ...]:
    """Return the nodes that an action can affect: its own node, and both ends of a live migration."""
    return nodes_of(action.node_name or "", action.attributes or {})


def nodes_of(node: str, attributes: Mapping[str, str]) -> tuple[str, ...]:
    """Return `node` and any migration source and target in an operation's meta attributes."""
    others = (attributes.get(META + name, "") for name in ("migrate_source", "migrate_target"))
    return tuple(dict.fromkeys((node, *(other for other in others if other))))


def operation_of(action: Action, key: str) -> Operation:
    """Build the executor's operation for an `rsc_op` action."""
    assert action.resource is not None, f"action {action.id} ({action.task_key}) has no resource"
    attributes = action.attributes or {}
    parameters = {
        name: value for name, value in attributes.items() if not name.startswith(META) and name not in _NOT_PARAMETERS
    }
    parameters.update(action.parameters)
    said = {name: value for name, value in attributes.items() if name.startswith(META)}
    if action.task == "stop" and action.shutdown_lock:
        said[SHUTDOWN_LOCK] = str(action.shutdown_lock)
    if interval_ms(action):
        said.setdefault(ENABLED_META, "true")  # The graph names only the exceptions.
    return Operation(
        resource=action.resource.id,
        agent=AgentName(action.resource.standard, action.resource.provider or "", action.resource.type),
        action=action.task,
        interval_ms=interval_ms(action),
        timeout_ms=_meta_ms(action, "timeout", DEFAULT_TIMEOUT_MS),
        parameters=parameters,
        meta=said,
        start_delay_ms=_meta_ms(action, "start_delay", 0),
        transition_key=key,
    )
