"""Builds the status model from the scheduler's interpretation of a CIB."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from functools import cached_property
from heapq import nlargest
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from cib.values.attribute_names import FAIL_COUNT, base_name
from cib.values.parameter_digests import FEATURE_SET
from cib.values.scalars import MINUS_INFINITY, add_scores, interval_ms_or, leading_integer, score_or
from cib.values.xml_element_interface import Element
from ipc.lazy_import import on_demand
from ipc.text.control_characters import printable
from ipc.text.integer_parsing import is_number
from ipc.tolerated_failures import TOLERATED_FAILURES
from manage.state.status.model import (
    UNKNOWN,
    AttributeView,
    BanView,
    ClusterStatus,
    DcView,
    FailureView,
    HistoryView,
    NodeView,
    OperationView,
    PendingOperationView,
    ResourceView,
    StatusSummary,
    TicketView,
    ToleratingMonitor,
)
from manage.state.status.result_codes import rc_text, status_text
from pengine.constants import (
    ABSENT,
    BUNDLE,
    CLONE,
    GROUP,
    PRIMITIVE,
    PROMOTED,
    ROLE_NAMES,
    STARTED,
    STOPPED,
    UNPROMOTED,
)
from pengine.document.cluster_state import ClusterState, HistoryEntry, ResourceHistory
from pengine.document.constraints import LocationDefinition
from pengine.document.nvset_evaluation import evaluate
from pengine.explain.actual_state import PENDING_CONDITIONS, observe
from pengine.local_timezone import process_zone
from pengine.placement.locations import unpack_location
from pengine.status.cluster import read_cluster
from pengine.status.operation_history_order import sort_entries
from pengine.status.operation_result import PENDING
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_types import FailedOperation
from pengine.working_set.nodes import find_node, health_state, is_connecting
from pengine.working_set.operation_settings import find_action_operation, operation_meta
from pengine.working_set.resources import parameters_on
from pengine.working_set.ticket_expiry import expired_tickets, lease_ends

if TYPE_CHECKING:
    from pengine.explain import ban_reasons
else:
    ban_reasons = on_demand("pengine.explain.ban_reasons")

_PENDING_STATUS = "-1"
"""The op-status of a pending operation."""
_KINDS = {GROUP: "group", CLONE: "clone", BUNDLE: "bundle"}
_DESCRIBED = ("primitive", "group", "clone", "bundle")
_INVALID_PARAMETER, _NOT_INSTALLED, _STATUS_NOT_INSTALLED = 2, 5, 7
_PINGING = ("ping", "pingd")
_HIDDEN_ATTRIBUTES = ("fail-count-", "last-failure-", "shutdown", "terminate", "standby", "#")


class StatusReader:
    """Converts the scheduler's objects to a `ClusterStatus`. Each instance is used once."""

    def __init__(
        self, root: Element, cluster: Cluster, now: int, told: Collection[tuple[str, str]] | None = None
    ) -> None:
        """Create a status reader for the CIB `root`. `cluster` is the scheduler's model of that CIB.

        To read a reduced status, pass a set of (node ID, resource ID) pairs as `told`. Only their operation histories
        are then read, and bans are omitted.
        """
        self._now = now
        self._root = root
        self._state = cluster.state
        self._cluster = cluster
        self._nodes: dict[int, NodeView] = {}
        self._views: dict[str, ResourceView] = {}
        self._under_way: list[PendingOperationView] = []
        self._wanted_histories = told
        self._error_lines: dict[tuple[str, str], tuple[str, ...]] = {}
        """The error output of failed operations, by node ID and `CALL:TIME`."""
        self._times = self._operation_times()
        self._descriptions = self._read_descriptions()
        self._failed_probes: dict[str, list[FailedOperation]] = {}
        """The probes that show that a resource cannot run on a node, by resource ID without instance number."""
        for failure in cluster.failed_operations:
            if _cannot_run_there(failure.entry):
                self._failed_probes.setdefault(base_name(failure.resource_id), []).append(failure)

    def read(self) -> ClusterStatus:
        """Return the cluster status."""
        cluster = self._cluster
        for definition in self._state.constraints if self._wanted_histories is None else ():
            if isinstance(definition, LocationDefinition):
                unpack_location(cluster, definition)
        self._read_nodes()
        resources = [self._resource(resource) for resource in cluster.resources]
        for node in cluster.nodes:
            self._nodes[node.index].running = [self._views[r.id] for r in node.running if r.id in self._views]
        return ClusterStatus(
            summary=self._summary(),
            nodes=[self._nodes[node.index] for node in cluster.nodes],
            resources=resources,
            history=self._history(),
            under_way=self._under_way,
            failures=self._failures(),
            bans=self._bans(),
            tickets=self._tickets(),
            tags=dict(self._state.tags),
            advice=list(cluster.notes),
            topics=dict(cluster.topics),
        )

    # --- summary and nodes

    def _summary(self) -> StatusSummary:
        cluster, attributes = self._cluster, self._state.attributes
        options = cluster.options
        values = self._option_values()
        dc = find_node(cluster, attributes.get("dc-uuid"), None)
        coordinator = DcView()
        if dc is not None:
            sets = {view.feature_set for view in self._nodes.values() if view.online and view.kind == "cluster"}
            version = values.get("dc-version", UNKNOWN)
            coordinator = DcView(dc.name, dc.id, version, cluster.quorate, mixed=len(sets) > 1)
        counts = [0, 0, 0]
        for resource in cluster.resources:
            self._count(resource, counts)
        return StatusSummary(
            stack=values.get("cluster-infrastructure", UNKNOWN),
            coordinator=coordinator,
            updated=self._now,
            changed=attributes.get("cib-last-written", ""),
            changed_user=attributes.get("update-user", ""),
            changed_client=attributes.get("update-client", ""),
            changed_origin=attributes.get("update-origin", ""),
            nodes=len(cluster.nodes),
            resources=counts[0],
            disabled=counts[1],
            blocked=counts[2],
            fencing_enabled=options.fencing_enabled,
            fencing_timeout_ms=_milliseconds(options.fencing_timeout),
            symmetric=options.symmetric,
            quorum_policy=options.no_quorum_policy,
            maintenance_mode=options.maintenance_mode,
            stop_all=options.stop_all_resources,
            priority_fencing_delay_ms=options.priority_fencing_delay_s * 1000,
            state=".".join(attributes.get(name, "0") for name in ("admin_epoch", "epoch", "num_updates")),
        )

    def _option_values(self) -> dict[str, str]:
        return dict(evaluate(self._state.options, self._cluster.context))

    def _count(self, resource: Resource, counts: list[int]) -> None:
        """Add a resource's instances to the numbers of configured, disabled and blocked instances in `counts`.

        Inactive orphans are not counted.
        """
        if resource.children:
            for child in resource.children:
                self._count(child, counts)
            return
        if resource.kind in (GROUP, CLONE) or (resource.removed and not resource.found.running_on):
            return
        counts[0] += 1
        limit = resource.settings.target_role
        counts[1] += limit == STOPPED or (limit == UNPROMOTED and resource.top().settings.promotable)
        counts[2] += resource.found.blocked

    def _read_nodes(self) -> None:
        cluster = self._cluster
        dc = find_node(cluster, self._state.attributes.get("dc-uuid"), None)
        # Pacekeeper does not write #feature-set, since all its versions share one. Pacemaker writes it from 3.15.1 on.
        feature_set = FEATURE_SET if is_of_pacekeeper(self._root) else "<3.15.1"
        recorded = {each.id for each in self._state.node_status if each.resources}
        for node in cluster.nodes:
            host = container = ""
            if node.is_guest and node.connection is not None and node.connection.launcher is not None:
                container = node.connection.launcher.id
                host = next((n.name for n in node.connection.launcher.found.running_on), "")
            connecting = self._state.as_run and is_connecting(node)
            self._nodes[node.index] = NodeView(
                name=node.name,
                id=node.id,
                kind="guest" if node.is_guest else "remote" if node.is_remote_kind else "cluster",
                online=node.online and not connecting,
                is_connecting=connecting,
                standby=node.standby,
                standby_on_fail=node.standby_on_fail,
                maintenance=node.maintenance,
                pending=node.pending,
                unclean=node.unclean,
                shutdown=node.shutdown and (node.online or not node.status_attributes.get("absent")),
                expected_up=node.expected_up,
                missing=node.is_missing,
                coordinator=node is dc,
                health_colour=self._health(node),
                feature_set=""
                if node.is_remote_kind or not node.online
                else node.attributes.get("#feature-set", feature_set),
                host=host,
                container=container,
                attributes=self._attributes(node),
                has_history=node.id in recorded,
                absent="" if node.online else node.status_attributes.get("absent", ""),
                is_new=node.is_remote_kind
                and (connecting or not node.online)
                and "in_ccm" not in node.status_attributes,
                is_unwanted=_is_unwanted(node),
            )

    def _health(self, node: Node) -> str:
        state = health_state(self._cluster, node)
        return "red" if state < 0 else "green" if state else "yellow"

    def _attributes(self, node: Node) -> list[AttributeView]:
        if not node.online:
            return []
        shown = sorted(name for name in node.attributes if not name.startswith(_HIDDEN_ATTRIBUTES))
        pinging = [resource for resource in node.running if resource.type in _PINGING]
        return [AttributeView(name, node.attributes[name], self._expected(pinging, name)) for name in shown]

    def _expected(self, pinging: list[Resource], name: str) -> int | None:
        """Return the value of a ping resource's attribute when all hosts respond, or None for other attributes."""
        for resource in pinging:
            found = self._ping_expectation(resource, name)
            if found is not None:
                return found
        return None

    def _ping_expectation(self, resource: Resource, name: str) -> int | None:
        parameters = parameters_on(self._cluster, resource, None)
        if parameters.get("name", "pingd") != name:
            return None
        hosts = len(parameters.get("host_list", "").split())
        multiplier = parameters.get("multiplier", "1")
        return hosts * int(multiplier) if is_number(multiplier) else hosts

    # --- resources

    def _resource(self, resource: Resource) -> ResourceView:
        top = resource.top()
        anonymous = resource.kind != CLONE and not resource.settings.unique
        name = resource.history_id if anonymous and resource.history_id else resource.id
        promotable = top.kind == CLONE and top.settings.promotable
        role = resource.found.orig_role
        if role == STARTED and promotable:
            role = UNPROMOTED
        view = ResourceView(
            kind=_KINDS.get(resource.kind, "primitive"),
            id=base_name(name) if anonymous else name,
            full_id=resource.id,
            agent=":".join(part for part in (resource.standard, resource.provider, resource.type) if part),
            role=ROLE_NAMES[role if role else STOPPED],
            target_role=resource.meta.get("target-role", ""),
            configured_target_role=_target_role(resource),
            pending=PENDING_CONDITIONS.get(resource.found.pending_task, "").capitalize(),
            pending_task=resource.found.pending_task or "",
            orphaned=resource.removed,
            blocked=resource.found.blocked,
            managed=resource.managed,
            maintenance=resource.maintenance,
            failed=resource.found.failed,
            failure_ignored=resource.found.failure_ignored,
            promotable=promotable,
            unique=resource.settings.unique,
            description=self._descriptions.get(resource.base_id, ""),
            nodes=[self._nodes[node.index] for node in resource.found.running_on],
            pending_node=None
            if resource.found.pending_node is None
            else self._nodes[resource.found.pending_node.index],
            lock_node="" if resource.found.lock_node is None else resource.found.lock_node.name,
            probe_failures=self._probe_failures(resource),
        )
        if resource.found.lock_node is not None:
            locked_to = self._nodes[resource.found.lock_node.index]
            view.lock_node_lost = locked_to.unclean and not locked_to.online
        view.internal = resource.settings.internal
        view.observed = observe(self._cluster, resource) if resource.kind == PRIMITIVE else None
        if resource.definition.bundle is not None:
            view.unique = resource.kind == BUNDLE and resource.settings.clone_node_max > 1
        if resource.not_run:
            view.not_run, view.managed = ban_reasons.why_not_run(resource), False
        if resource.kind == BUNDLE:
            view.children = self._replicas(resource, view)
        else:
            view.children = [self._resource(child) for child in resource.children]
        if resource.kind == CLONE:
            indexes = [node.index for node in self._cluster.nodes]
            allowed = [index for index in indexes if resource.placement.allowed.scores[index] != ABSENT]
            known = (index for index in indexes if index in resource.found.known_on)
            view.possible_nodes = [self._nodes[index] for index in allowed or known]
            view.banned_nodes = self._banned_by_name.get(resource.id, [])
        self._views[resource.id] = view
        return view

    @cached_property
    def _banned_by_name(self) -> dict[str, list[str]]:
        """The nodes from which each resource is unconditionally banned.

        Constraints with a rule or a role are ignored.
        """
        found: dict[str, list[str]] = {}
        for each in self._state.constraints:
            if not isinstance(each, LocationDefinition) or each.role:
                continue
            if each.resource and each.node and score_or(each.score or "0") <= MINUS_INFINITY:
                found.setdefault(each.resource, []).append(each.node)
        return found

    def _replicas(self, bundle: Resource, view: ResourceView) -> list[ResourceView]:
        definition = bundle.definition.bundle
        if definition is not None:
            view.image, view.launcher = definition.image, definition.runtime
        found = []
        for replica in bundle.replicas:
            one = replace(view, kind="replica", id=str(replica.offset), children=[], image=replica.address or "")
            parts = (replica.ip, replica.child, replica.container, replica.connection)
            views = [None if part is None else self._resource(part) for part in parts]
            _, one.inside, one.container, one.connection = views
            one.children = [part for part in views if part is not None]
            found.append(one)
        return found

    def _probe_failures(self, resource: Resource) -> dict[str, str]:
        found: dict[str, str] = {}
        names = (resource.id, resource.history_id, base_name(resource.id))
        bases = dict.fromkeys(base_name(name) for name in names if name) if self._failed_probes else ()
        for failure in (each for base in bases for each in self._failed_probes.get(base, ())):
            entry = failure.entry
            # The instances of an anonymous clone are interchangeable, so one probe result applies to all.
            known_as = failure.resource_id if resource.settings.unique else base_name(failure.resource_id)
            if known_as in names:
                found.setdefault(failure.node.name, rc_text(entry.rc if entry.rc is not None else 193))
        return found

    def _read_descriptions(self) -> dict[str, str]:
        configuration = self._root.find("configuration")
        section = configuration.find("resources") if configuration is not None else None
        return {
            e.get("id", ""): e.get("description", "")
            for tag in _DESCRIBED for e in (section.iter(tag) if section is not None else ()) if e.get("description")
        }  # fmt: skip

    # --- history

    def _operation_times(self) -> dict[tuple[str, str, str], tuple[int | None, int | None, str]]:
        """Return the execution time, queue time and operation key of each entry in the operation history.

        The result is keyed by (node ID, resource ID, entry ID). As a side effect, the operations' error output is
        collected.
        """
        found: dict[tuple[str, str, str], tuple[int | None, int | None, str]] = {}
        told = None if self._wanted_histories is None else {node for node, _ in self._wanted_histories}
        for state in self._root.iter("node_state"):
            if told is not None and state.get("id", "") not in told:
                continue
            for resource in state.iter("lrm_resource"):
                if not self._is_history_wanted(state.get("id", ""), resource.get("id", "")):
                    continue
                for entry in resource.iter("lrm_rsc_op"):
                    key = (state.get("id", ""), resource.get("id", ""), entry.get("id", ""))
                    found[key] = (
                        _parse_duration(entry.get("exec-time", "")),
                        _parse_duration(entry.get("queue-time", "")),
                        entry.get("operation_key", ""),
                    )
                    if output := entry.get("error-output"):
                        self._error_lines[key[0], entry.get("error-output-of", "")] = tuple(
                            map(printable, output.splitlines())
                        )
        return found

    def _is_history_wanted(self, node: str, history: str) -> bool:
        return self._wanted_histories is None or (node, history) in self._wanted_histories

    def _history(self) -> list[tuple[NodeView, list[HistoryView]]]:
        found: list[tuple[NodeView, list[HistoryView]]] = []
        for status in self._state.node_status:
            node = find_node(self._cluster, status.id, status.name)
            if node is None or not node.online:
                continue
            histories = [
                view for r in status.resources
                if self._is_history_wanted(node.id, r.id) and (view := self._resource_history(node, r)) is not None
            ]  # fmt: skip
            found.append((self._nodes[node.index], histories))
        return found

    def _resource_history(self, node: Node, history: ResourceHistory) -> HistoryView | None:
        resource = self._cluster.by_history.get(history.id) or self._cluster.by_id.get(history.id)
        if resource is None:
            resource = self._by_any_name.get(history.id)
        if resource is None:
            return None
        count, last = _failures_of(resource, node)
        timeout = resource.settings.failure_timeout_ms
        view = HistoryView(history.id, resource.removed, resource.settings.threshold, count, last, timeout_ms=timeout)
        view.tolerating = _tolerating_monitors(history.entries)
        for entry in sort_entries(history.entries):
            operation = self._operation(node, history, entry)
            if operation is not None:
                view.operations.append(operation)
            if entry.status == PENDING:
                self._under_way.append(self._unfinished(node, resource, history, entry))
        return view

    def _unfinished(
        self, node: Node, resource: Resource, history: ResourceHistory, entry: HistoryEntry
    ) -> PendingOperationView:
        configured = find_action_operation(resource, entry.key, entry.task, entry.interval_ms)
        settings = operation_meta(self._cluster, resource, entry.task, entry.interval_ms, configured, node)
        # An entry with a source but no target is an early stop or probe, not a known migration.
        other = entry.migrate_target if entry.task == "migrate_to" else entry.migrate_target and entry.migrate_source
        limit_ms = sum(leading_integer(settings.get(name)) or 0 for name in ("timeout", "start-delay"))
        since = entry.last_change or 0
        return PendingOperationView(node.name, history.id, entry.task, entry.interval_ms, since, limit_ms, other or "")

    @cached_property
    def _by_any_name(self) -> dict[str, Resource]:
        """Index the primitives by ID, both with and without the clone instance number. If a name is shared, the first
        wins.

        The names without a number are needed because the operation history of an anonymous clone uses them.
        """
        found: dict[str, Resource] = {}
        for resource in self._all_resources():
            if not resource.children:
                for name in (resource.id, resource.history_id, resource.base_id):
                    found.setdefault(name or resource.id, resource)
        return found

    def _all_resources(self) -> list[Resource]:
        found: list[Resource] = []
        pending = list(self._cluster.resources)
        while pending:
            resource = pending.pop(0)
            found.append(resource)
            pending[:0] = resource.children
        return found

    def _operation(self, node: Node, history: ResourceHistory, entry: HistoryEntry) -> OperationView | None:
        rc = entry.rc if entry.rc is not None else 193
        task, interval = entry.task, entry.interval_ms
        if task == "monitor" and interval == 0:
            if rc == 7:
                return None
            task = "probe"
        if task == "notify":
            return None
        exec_ms, queue_ms, _ = self._times.get((node.id, history.id, entry.id), (None, None, ""))
        return OperationView(
            str(entry.call_id), task, interval, rc, rc_text(rc), status_text(entry.status or 0), entry.last_change,
            exec_ms, queue_ms,
        )  # fmt: skip

    def _failures(self) -> list[FailureView]:
        found: list[FailureView] = []
        by_entry = {(node, entry): times for (node, _, entry), times in self._times.items()}
        for failure in self._cluster.failed_operations:
            entry = failure.entry
            if _cannot_run_there(entry):
                continue
            rc = entry.rc if entry.rc is not None else 193
            times = by_entry.get((failure.node.id, entry.id), (None, None, ""))
            resource, task, interval = _split_key(entry.key, failure.resource_id, entry.task, entry.interval_ms)
            found.append(
                FailureView(
                    key=entry.key,
                    resource=resource,
                    task=task,
                    interval_ms=interval,
                    node=failure.node.name,
                    rc=rc,
                    rc_text=rc_text(rc),
                    reason=entry.exit_reason or "",
                    call=str(entry.call_id),
                    status_code=entry.status or 0,
                    status=status_text(entry.status or 0),
                    last_change=entry.last_change,
                    exec_ms=times[0],
                    queue_ms=times[1],
                    error_lines=self._error_lines.get((failure.node.id, f"{entry.call_id}:{entry.last_change}"), ()),
                )
            )
        return found

    # --- bans and tickets

    def _bans(self) -> list[BanView]:
        """Return the bans, newest first. As in Pacemaker, a constraint with a rule is shown under the rule's ID."""
        rules = {
            definition.id: definition.rule.id
            for definition in self._state.constraints
            if isinstance(definition, LocationDefinition) and definition.rule is not None and definition.rule.id
        }
        found: list[BanView] = []
        for location in reversed(self._cluster.locations):
            scores = sorted(location.scores.items(), reverse=location.id in rules)
            for index, score in scores:
                if score < 0:
                    node = self._cluster.nodes_by_index[index]
                    shown = rules.get(location.id, location.id)
                    found.append(BanView(shown, location.resource.id, node.name, score, location.role == PROMOTED))
        return found

    def _tickets(self) -> list[TicketView]:
        found: list[TicketView] = []
        ends, expired = lease_ends(self._state), expired_tickets(self._state, self._now)
        for ticket in self._state.tickets:
            granted = ticket.attributes.get("last-granted", "")
            since = int(granted) if is_number(granted) else None
            found.append(
                TicketView(ticket.id, ticket.granted, ticket.standby, since, ends.get(ticket.id), ticket.id in expired)
            )
        return found


def _cannot_run_there(entry: HistoryEntry) -> bool:
    """Return whether a probe found that the agent cannot run on the node.

    Such a result is shown next to the resource instead of in the list of failures.
    """
    is_probe = entry.task == "monitor" and entry.interval_ms == 0
    return is_probe and (entry.rc in (_INVALID_PARAMETER, _NOT_INSTALLED) or entry.status == _STATUS_NOT_INSTALLED)


def _is_unwanted(node: Node) -> bool:
    needed = (node.connection, node.connection.launcher) if node.connection is not None else ()
    return any(each is not None and _target_role(each).lower() == "stopped" for each in needed)


def _target_role(resource: Resource) -> str:
    """Return the resource's own target-role, or the one that it inherits from a parent."""
    current: Resource | None = resource
    while current is not None:
        value = current.meta.get("target-role", "")
        if value:
            return value
        current = current.parent
    return ""


def _failures_of(resource: Resource, node: Node) -> tuple[int, int]:
    """Return the total fail count of a resource on a node, and the time of the last failure."""
    names = {resource.history_id or resource.id}
    if not resource.settings.unique:
        names = {base_name(name) for name in names}
    count = last = 0
    for attribute, value in node.attributes.items():
        head, hash_sign, _ = attribute.partition("#")
        if hash_sign and head.removeprefix("fail-count-") in names and head.startswith("fail-count-"):
            count = add_scores(count, score_or(value))
        elif hash_sign and head.removeprefix("last-failure-") in names and head.startswith("last-failure-"):
            last = max(last, leading_integer(value) or 0)
    return count, last


def _tolerating_monitors(entries: Sequence[HistoryEntry]) -> list[ToleratingMonitor]:
    """Return the monitors that have tolerated failures, and have neither ended nor reported a failure since."""
    return [
        ToleratingMonitor(entry.interval_ms, entry.tolerated, printable(entry.exit_reason or ""))
        for entry in entries
        if entry.tolerated and not any(_supersedes(other, entry) for other in entries)
    ]


def _supersedes(other: HistoryEntry, monitor: HistoryEntry) -> bool:
    if other.call_id == monitor.call_id:
        return (other.last_change or 0) > (monitor.last_change or 0)
    return other.call_id > monitor.call_id and not other.interval_ms and other.task != "monitor"


def _split_key(key: str, resource: str, task: str, interval: int) -> tuple[str, str, int]:
    """Split an operation key such as `db_monitor_10000` into resource, task and interval."""
    head, _, number = key.rpartition("_")
    for known in ("migrate_from", "migrate_to", task):
        if head.endswith(f"_{known}") and is_number(number):
            return head[: -len(known) - 1], known, int(number)
    return resource, task, interval


def _milliseconds(value: object) -> int:
    if isinstance(value, int):
        return value
    return interval_ms_or(str(value), 60_000)


def _parse_duration(text: str) -> int | None:
    return int(text) if is_number(text) else None


def read_status(data: Document | bytes, now: int | None = None, source: str = "the CIB") -> ClusterStatus:
    """Compute the cluster status from a serialised CIB. Raises cib.errors.CibError.

    For a CIB from a Pacekeeper cluster, as opposed to a Pacemaker cluster, unsupported resources are shown as
    unmanaged. This matches how the live cluster treats them.
    """
    at = int(time.time()) if now is None else now
    document = Document.of(data, source)
    return status_of(document, at, as_run=is_of_pacekeeper(document.root))


def status_of(document: Document, now: int, *, as_run: bool = False) -> ClusterStatus:
    """Compute the cluster status at the time `now`, in seconds since the epoch. Raises cib.errors.CibError.

    If `as_run` is true, the CIB is interpreted as a running Pacekeeper cluster would interpret it. Otherwise
    Pacemaker's results are reproduced.
    """
    return status_in(document, unpack(document, process_zone(), as_run=as_run), now)


def status_in(document: Document, state: ClusterState, now: int) -> ClusterStatus:
    """Compute the cluster status from a CIB that has already been unpacked into `state`."""
    return StatusReader(document.root, read_cluster(state, now, assumes_claims=True), now).read()


def quick_status(document: Document, cluster: Cluster, newest: int) -> ClusterStatus:
    """Compute a cluster status quickly, by skipping most of the operation history.

    Reading the history is the slowest step in a large idle cluster. Only failed, pending and recent operations are
    read, where `newest` is the number of recent ones. Bans and the allowed nodes of clones are omitted. The scheduler
    can still be run on `cluster` afterwards.
    """
    told = _notable_histories(document.root, cluster, newest)
    return StatusReader(document.root, cluster, cluster.now, told).read()


def _notable_histories(root: Element, cluster: Cluster, newest: int) -> set[tuple[str, str]]:
    """Return (node ID, resource ID) for each history with a failed, tolerated, pending or recent operation.

    The last `newest` operations count as recent. Successful monitors are ignored.
    """
    found = {(failure.node.id, failure.resource_id) for failure in cluster.failed_operations}
    counted = {
        (node.id, name.removeprefix(FAIL_COUNT).partition("#")[0])
        for node in cluster.nodes for name in node.attributes if name.startswith(FAIL_COUNT)
    }  # fmt: skip
    done: list[tuple[int, str, str]] = []
    online = {node.id for node in cluster.nodes if node.online}
    # On most nodes a resource was only probed. The scheduler's state shows that faster than the XML does.
    idle = {
        each.id or "": {history.id for history in each.resources if history.not_running}
        for each in cluster.state.node_status
    }  # fmt: skip
    for state in root.iter("node_state"):
        node = state.get("id", "")
        unused = idle.get(node, ())
        for resource in state.iter("lrm_resource"):
            name = resource.get("id", "")
            if counted and not counted.isdisjoint({(node, name), (node, base_name(name))}):
                found.add((node, name))
            if name in unused:
                continue
            for entry in resource:
                if entry.get("op-status") == _PENDING_STATUS or entry.get(TOLERATED_FAILURES):
                    found.add((node, name))
                elif node in online and entry.get("operation") != "monitor":
                    done.append((leading_integer(entry.get("last-rc-change")) or 0, node, name))
    return found | {(node, name) for _, node, name in nlargest(newest, done, key=lambda each: each[0])}


def simulation_status(root: Element, cluster: Cluster) -> ClusterStatus:
    """Return a cluster status with only nodes and resources, for `crm_simulate`.

    This works both before and after the scheduler has been run on `cluster`.
    """
    status = StatusReader(root, cluster, cluster.now, ()).read()
    # Match Pacemaker's output, which looks up failed probes only under the name of the cloned resource.
    failed = {(each.entry.key, each.node.name) for each in cluster.failed_operations}
    for clone in (each for each in status.resources if each.kind == "clone" and each.children):
        key = f"{base_name(clone.children[0].id)}_monitor_0"
        for each in clone.primitives():
            each.probe_failures = {node: why for node, why in each.probe_failures.items() if (key, node) in failed}
    return status


def status_with_history(document: Document, cluster: Cluster, resources: Collection[str]) -> ClusterStatus:
    """Return a cluster status that includes the operation history of `resources` only.

    This works both before and after the scheduler has been run on `cluster`.
    """
    told = {
        (status.id or "", history.id)
        for status in cluster.state.node_status
        for history in status.resources
        if history.id in resources or base_name(history.id) in resources
    }
    return StatusReader(document.root, cluster, cluster.now, told).read()
