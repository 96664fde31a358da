"""Simulate the execution of a transition graph and compute the resulting status.

Every action succeeds immediately unless a failure is injected. Actions run in the order in which repeated passes over
the graph find them ready. After a failure, only actions with the highest priority and pseudo-actions that do not depend
on the failed action still run. See docs/design/scheduler.md.
"""

from __future__ import annotations

import msgspec

from cib.values.attribute_names import fail_count_name, last_failure_name
from cib.values.parameter_digests import FEATURE_SET, operation_digest
from cib.values.scalars import INFINITY, format_score, leading_integer, score_or
from pengine.document.cluster_state import (
    EMPTY_BLOCK,
    ClusterState,
    HistoryEntry,
    NameValueBlock,
    NameValueSet,
    NodeStatus,
    ResourceHistory,
)
from pengine.graph import CRM_EVENT, PSEUDO_EVENT, Action, Graph, ResourceRef, Synapse
from pengine.simulation.events import (
    AttributeWritten,
    Change,
    ClusterActionDone,
    Event,
    HistoryWritten,
    NodeDown,
    NodeFenced,
    PseudoActionDone,
    ResourceActionDone,
    ResultOverridden,
)
from pengine.working_set.action_creation import notify_key, operation_key
from pengine.working_set.cluster_model import Cluster, Resource

FAKE_UUID = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
"""The controller UUID in the transition keys of simulated results."""
NOT_RUNNING = 7
INJECTED_REASON = "User-injected result"
DOWN = {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"}
"""The `node_state` attributes of a node that was fenced or has left the cluster."""
_KEPT_BY_KEY = frozenset({"migrate_to", "migrate_from", "notify"})


class OperationFailure(msgspec.Struct):
    """An exit code to inject for an operation of a resource on a node."""

    resource: str
    task: str
    interval_ms: int
    node: str
    rc: int


class Simulation(msgspec.Struct):
    """The result of simulating a transition.

    `events` lists the executed actions, `changes` lists the status updates, and `state` is the resulting cluster state.
    `complete` is false if the graph stalled for a reason other than an injected failure.
    """

    events: list[Event]
    changes: list[Change]
    state: ClusterState
    complete: bool


def simulate(cluster: Cluster, graph: Graph, failures: tuple[OperationFailure, ...] = ()) -> Simulation:
    """Simulate the execution of a cluster's transition graph, with the given failures injected."""
    return _Simulator(cluster, graph, failures).run()


def fail_count_after(count: str | None, *, fatal: bool) -> str:
    """Return a fail count after one more failure. A `fatal` failure sets it to INFINITY."""
    return format_score(INFINITY) if fatal else format_score(min(score_or(count) + 1, INFINITY))


def counts_as_failure(rc: int, interval_ms: int) -> bool:
    """Return whether a simulated exit code counts as a failure. "Not running" is a failure only for a recurring
    operation.
    """
    return rc != 0 and (rc != NOT_RUNNING or interval_ms > 0)


class _Histories:
    """The operation histories of one node during a simulation, indexed by resource name."""

    __slots__ = ("_places", "all")

    def __init__(self, histories: tuple[ResourceHistory, ...]) -> None:
        self.all = list(histories)
        self._places: dict[str, list[int]] = {}
        for place, history in enumerate(histories):
            self._places.setdefault(history.id, []).append(place)

    def index_of(self, name: str) -> int | None:
        """Return the index of the named resource's operation history, or None if there is no such history or more than
        one.
        """
        places = self._places.get(name, [])
        return places[0] if len(places) == 1 else None

    def put(self, place: int | None, history: ResourceHistory) -> None:
        """Replace the history at an index, or append it if the index is None."""
        if place is not None:
            self.all[place] = history
            return
        self._places.setdefault(history.id, []).append(len(self.all))
        self.all.append(history)


class _Simulator:
    def __init__(self, cluster: Cluster, graph: Graph, failures: tuple[OperationFailure, ...]) -> None:
        self._cluster = cluster
        self._graph = graph
        self._failures = failures
        self._events: list[Event] = []
        self._changes: list[Change] = []
        self._status = list(cluster.state.node_status)
        self._histories: dict[int, _Histories] = {}
        """The updated histories, by index in `_status`. They supersede the histories stored there."""
        self._names = set(cluster.by_id) | _history_names(cluster.resources)
        self._failed: set[int] = set()

    def run(self) -> Simulation:
        confirmed: set[int] = set()
        waiting = list(self._graph.synapses)
        progress = True
        while waiting and progress:
            progress = False
            remaining = []
            for synapse in waiting:
                if any(identifier not in confirmed for identifier in synapse.inputs):
                    remaining.append(synapse)
                    continue
                if self._is_skipped(synapse):
                    continue
                for action in synapse.actions:
                    self._execute(action)
                    confirmed.add(action.id)
                progress = True
            waiting = remaining
        return Simulation(self._events, self._changes, self._state(), not waiting or bool(self._failed))

    def _is_skipped(self, synapse: Synapse) -> bool:
        """Return whether the simulation skips an action because an earlier action of the transition has failed.

        After a failure, only two kinds of action still run: those with priority INFINITY, and pseudo-actions that do
        not depend on the failed action.
        """
        if not self._failed or synapse.priority >= INFINITY:
            return False
        pseudo = all(action.kind == PSEUDO_EVENT for action in synapse.actions)
        return not pseudo or any(identifier in self._failed for identifier in synapse.inputs)

    def _state(self) -> ClusterState:
        old = self._cluster.state
        return ClusterState(
            source=None,
            attributes=old.attributes,
            options=old.options,
            nodes=old.nodes,
            resources=old.resources,
            constraints=old.constraints,
            tags=old.tags,
            resource_defaults=old.resource_defaults,
            operation_defaults=old.operation_defaults,
            tickets=old.tickets,
            node_status=tuple([self._status_of(position) for position in range(len(self._status))]),
            zone=old.zone,
            any_unfencing=old.any_unfencing,
            halts_before_takeover=old.halts_before_takeover,
            as_run=old.as_run,
            advice=old.advice,
        )

    def _status_of(self, position: int) -> NodeStatus:
        old, histories = self._status[position], self._histories.get(position)
        if histories is None:
            return old
        return msgspec.structs.replace(old, resources=tuple(histories.all))

    def _execute(self, action: Action) -> None:
        if action.kind == PSEUDO_EVENT:
            self._events.append(PseudoActionDone(action.task_key, action.node_name))
        elif action.kind == CRM_EVENT:
            self._execute_cluster_action(action)
        else:
            self._execute_operation(action)

    def _execute_cluster_action(self, action: Action) -> None:
        node = action.node_name or ""
        if action.task == "stonith":
            operation = (action.attributes or {}).get("CRM_meta_stonith_action", "")
            self._events.append(NodeFenced(node, operation))
            if operation != "on":
                self._fence(action)
            return
        resource = action.resource.id if action.resource is not None else None
        self._events.append(ClusterActionDone(action.task, resource, node))

    def _fence(self, action: Action) -> None:
        position = self._position(action)
        if position is None:
            attributes = {"id": action.node_uuid or "", "uname": action.node_name or "", **DOWN}
            status = NodeStatus(action.node_uuid, action.node_name, attributes, EMPTY_BLOCK, EMPTY_BLOCK, ())
            self._status.append(status)
        else:
            old = self._status[position]
            self._histories.pop(position, None)
            status = NodeStatus(old.id, old.name, {**old.attributes, **DOWN}, EMPTY_BLOCK, EMPTY_BLOCK, ())
            self._status[position] = status
        self._changes.append(NodeDown(status.id or "", status.name or ""))

    def _position(self, action: Action) -> int | None:
        for position, status in enumerate(self._status):
            if (status.name or "").lower() == (action.node_name or "").lower():
                return position
        return None

    def _execute_operation(self, action: Action) -> None:
        assert action.resource is not None
        attributes = action.attributes or {}
        name = action.resource.id
        if name not in self._names and action.resource.long_id is not None:
            name = action.resource.long_id
        interval = leading_integer(attributes.get("CRM_meta_interval")) or 0
        self._events.append(ResourceActionDone(name, action.task, action.node_name or "", interval))
        if action.task in ("delete", "meta-data"):
            return
        position = self._position(action)
        if position is None:
            identifier = (action.node_name if action.router_node else action.node_uuid) or ""
            own = {"id": identifier, "uname": action.node_name or ""}
            self._status.append(NodeStatus(identifier, action.node_name, own, EMPTY_BLOCK, EMPTY_BLOCK, ()))
            position = len(self._status) - 1
        old = self._status[position]
        rc = self._injected_result(action, interval, position)
        histories = self._histories.get(position)
        if histories is None:
            histories = self._histories[position] = _Histories(old.resources)
        place = histories.index_of(name)
        if place is None:
            place = histories.index_of(action.resource.id)
        before = histories.all[place] if place is not None else _new_history(action.resource)
        entries = self._entries(action, attributes, interval, rc, before)
        after = _with_entries(before, entries)
        histories.put(place, after)
        self._changes.append(HistoryWritten(old.id or "", old.name or "", after, entries))

    def _injected_result(self, action: Action, interval_ms: int, position: int) -> int | None:
        """Return the exit code to inject for an operation, or None. A failure also updates the fail count."""
        assert action.resource is not None
        node = action.node_name or ""
        names = [action.resource.id] + ([action.resource.long_id] if action.resource.long_id is not None else [])
        for failure in self._failures:
            if failure.task.lower() != action.task.lower() or failure.interval_ms != interval_ms:
                continue
            name = next((name for name in names if name.lower() == failure.resource.lower()), None)
            if name is None or failure.node.lower() != node.lower():
                continue
            self._failed.add(action.id)
            self._events.append(ResultOverridden(action.id, failure.rc))
            if counts_as_failure(failure.rc, interval_ms):
                self._count_failure(position, name, action.task, interval_ms)
            return failure.rc
        return None

    def _count_failure(self, position: int, resource: str, task: str, interval_ms: int) -> None:
        offsets = {"start": self._graph.failed_start_offset, "stop": self._graph.failed_stop_offset}
        fatal = score_or(offsets.get(task)) >= INFINITY
        counter = fail_count_name(resource, task, interval_ms)
        count = _value_of(self._status[position].transient, counter)
        self._set_attribute(position, counter, fail_count_after(count, fatal=fatal))
        date = last_failure_name(resource, task, interval_ms)
        self._set_attribute(position, date, str(self._cluster.now))

    def _set_attribute(self, position: int, name: str, value: str) -> None:
        old = self._status[position]
        transient = with_attribute(old.transient, f"status-{old.id}", name, value)
        self._status[position] = msgspec.structs.replace(old, transient=transient)
        done = AttributeWritten(old.id or "", old.name or "", name, value)
        self._events.append(done)
        self._changes.append(done)

    def _entries(
        self, action: Action, attributes: dict[str, str], interval: int, rc: int | None, history: ResourceHistory
    ) -> tuple[HistoryEntry, ...]:
        """Return the operation history entries that record a simulated result.

        A failure may be recorded in two entries.
        """
        target_rc = leading_integer(attributes.get("CRM_meta_op_target_rc")) or 0
        task = "start" if action.task == "reload-agent" else action.task
        assert action.resource is not None
        # The entries use the resource id from the graph, even if the history is stored under another name.
        return result_entries(
            history,
            action.resource.id,
            task,
            interval,
            target_rc if rc is None else rc,
            target_rc=target_rc,
            now=self._cluster.now,
            reason=INJECTED_REASON,
            digest=operation_digest({**attributes, **dict(action.parameters)}, interval),
            migrate_source=attributes.get("CRM_meta_migrate_source"),
            migrate_target=attributes.get("CRM_meta_migrate_target"),
            notify_id=_notify_id(action, attributes),
        )


def _notify_id(action: Action, attributes: dict[str, str]) -> str | None:
    """Return the history entry id for a notify action, or None for any other action."""
    kind, operation = attributes.get("CRM_meta_notify_type"), attributes.get("CRM_meta_notify_operation")
    if action.task != "notify" or action.resource is None or kind is None or operation is None:
        return None
    return notify_key(action.resource.id, kind, operation)


def result_entries(
    history: ResourceHistory,
    resource: str,
    task: str,
    interval_ms: int,
    rc: int,
    *,
    target_rc: int,
    now: int,
    reason: str,
    digest: str | None = None,
    migrate_source: str | None = None,
    migrate_target: str | None = None,
    notify_id: str | None = None,
) -> tuple[HistoryEntry, ...]:
    """Return the operation history entries that record a simulated result, without modifying `history`.

    A failed non-recurring operation produces two entries, and any other result produces one. `resource` is the resource
    name to use in the operation keys. `now` is in seconds since the epoch, and `reason` is the exit reason for a
    failure.
    """
    key = operation_key(resource, task, interval_ms)
    if task in _KEPT_BY_KEY:
        identifiers = [notify_id or key]
    elif rc != target_rc:
        identifiers = [f"{resource}_last_failure_0"] + ([] if interval_ms else [f"{resource}_last_0"])
    else:
        identifiers = [key if interval_ms else f"{resource}_last_0"]
    if task == "notify":
        rc = 0  # notification failures are ignored
    call_id = max((item.call_id for item in history.entries), default=0) + 1
    transition_key = f"{call_id}:-1:{target_rc}:{FAKE_UUID}"
    return tuple(
        HistoryEntry(
            id=identifier,
            task=task,
            key=key,
            interval_ms=interval_ms,
            call_id=call_id,
            rc=rc,
            status=0,
            last_change=now,
            transition_key=transition_key,
            transition_magic=f"0:{rc};{transition_key}",
            digest=digest,
            restart_digest=None,
            secure_digest=None,
            force_restart=None,
            secure_parameters=None,
            feature_set=FEATURE_SET,
            migrate_source=migrate_source,
            migrate_target=migrate_target,
            exit_reason=reason if rc != target_rc and task not in _KEPT_BY_KEY else None,
        )
        for identifier in identifiers
    )


def _history_names(resources: list[Resource]) -> set[str]:
    names: set[str] = set()
    for resource in resources:
        if resource.history_id is not None:
            names.add(resource.history_id)
        names |= _history_names(resource.children)
    return names


def _new_history(resource: ResourceRef) -> ResourceHistory:
    return ResourceHistory(resource.id, resource.standard, resource.provider, resource.type, None, None, ())


def _with_entries(history: ResourceHistory, entries: tuple[HistoryEntry, ...]) -> ResourceHistory:
    """Return a history with entries added or replaced. A replaced entry keeps its restart and secure digests."""
    kept = list(history.entries)
    for entry in entries:
        for position, item in enumerate(kept):
            if item.id == entry.id:
                entry.restart_digest = item.restart_digest
                entry.force_restart = item.force_restart
                entry.secure_digest = item.secure_digest
                entry.secure_parameters = item.secure_parameters
                kept[position] = entry
                break
        else:
            kept.append(entry)
    return ResourceHistory(
        history.id,
        history.standard,
        history.provider,
        history.type,
        history.container,
        history.shutdown_lock,
        tuple(kept),
    )


def _value_of(block: NameValueBlock, name: str) -> str | None:
    for values in block.sets:
        for known, value in values.pairs:
            if known == name:
                return value
    return None


def with_attribute(block: NameValueBlock, set_id: str, name: str, value: str) -> NameValueBlock:
    """Return a copy of the attribute sets in `block` with `name` set to `value`.

    If no set has the attribute yet, it is added to the set that comes first in the CIB. Because `block` is sorted by
    precedence, that set is last in `block`.
    """
    position = next(
        (place for place, item in enumerate(block.sets) if any(known == name for known, _ in item.pairs)),
        len(block.sets) - 1,
    )
    if position < 0:
        return NameValueBlock((NameValueSet(set_id, None, ((name, value),)),))
    old = block.sets[position]
    if any(known == name for known, _ in old.pairs):
        pairs = tuple((known, value if known == name else other) for known, other in old.pairs)
    else:
        pairs = (*old.pairs, (name, value))
    sets = (*block.sets[:position], NameValueSet(old.id, old.rule, pairs), *block.sets[position + 1 :])
    return NameValueBlock(sets, block.has_rules, block.per_node)
