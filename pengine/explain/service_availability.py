"""Determine whether each service is up. The shell, tools, console, metrics, alerts and incidents all use this result.

A service is a top-level resource, or a virtual IP together with the resources that must be colocated with it. The
result depends only on the CIB and the time, so all callers with the same CIB version agree.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from functools import cached_property

from msgspec.structs import replace

from cib.values.attribute_names import LEFT_RUNNING, base_name
from cib.values.other_manager_attribute import OTHER_MANAGER
from cib.values.scalars import INFINITY, leading_integer, score_or
from ipc.text.formatting import abbreviated, join_words
from pengine.constants import ADDRESSES, BUNDLE, CLONE, IN_GRAPH, PRIMITIVE, PROMOTED, PSEUDO, STOPPED
from pengine.document.cluster_state import HistoryEntry
from pengine.document.constraints import ColocationDefinition
from pengine.explain.actual_state import needs_promotion, state_of_resources
from pengine.explain.availability_types import Service, ServicePart, failure_description
from pengine.explain.ban_reasons import is_blocked_multiply_active, tickets_of
from pengine.explain.promotion_reasons import awaits_promotion_score
from pengine.graph import Graph
from pengine.status.cluster import for_display
from pengine.status.operation_result import DONE, PENDING, is_masked_probe_failure
from pengine.status.resource_state import is_multiply_active
from pengine.status.retryable_failures import recorded_name
from pengine.transition.stops_after_fencing import actions_after, device_fencings
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource
from pengine.working_set.constraint_types import FailedOperation, StartRetry
from pengine.working_set.nodes import is_connecting
from pengine.working_set.operation_settings import find_operation, operation_meta

_INTERRUPTING = ("start", "stop", "promote", "demote")
_BEGINNING = ("start", "promote", "migrate_from")
_NAMED_MAX = 4


Decided = Callable[[], tuple[Cluster, Graph]]


def services(cluster: Cluster, decided: Decided, *, dated: bool = True) -> list[Service]:
    """Return the availability of each service, in the order of the configured resources.

    Call this before running the scheduler on `cluster`. If a service is down, the callback `decided` is called to
    obtain the scheduler's plan. The callback may run the scheduler on the same `cluster` object.

    Set `dated` to false to skip computing when each service was last healthy (`Service.well_at`), which requires
    reading every operation history.
    """
    failures: dict[str, list[FailedOperation]] = {}
    for failed in cluster.failed_operations:
        if not is_masked_probe_failure(failed.entry):
            failures.setdefault(base_name(failed.resource_id), []).append(failed)
    shown = for_display(cluster)
    tops = {top.id: top for top in shown.resources}
    found = []
    for resources in _service_resources(cluster):
        service = _ServiceStatus(cluster, resources, failures).service(dated=dated)
        actual = state_of_resources(shown, (tops[name] for name in service.resources))
        found.append(service.with_actual(actual))
    unserved = [each for each in found if each.state == "down"]
    if not unserved:
        return found
    outlook = _RecoveryForecast(*decided())
    told = {each.name: outlook.refine(each) for each in unserved}
    return [told.get(each.name, each) for each in found]


def _service_resources(cluster: Cluster) -> Iterator[list[Resource]]:
    """Yield the top-level resources of each service. The first resource gives the service its name."""
    tops = {top.id: top for top in cluster.resources if _is_for_clients(top)}
    hanging: dict[str, list[Resource]] = {}
    taken: set[str] = set()
    for constraint in cluster.state.constraints:
        if isinstance(constraint, ColocationDefinition):
            tied = [tops[name] for name in _colocated_ids(constraint) if name in tops and tops[name].kind < CLONE]
            address = next((each for each in tied if _is_address(each)), None)
            for other in tied if address is not None else ():
                if address is not None and not _is_address(other) and other.id not in taken:
                    hanging.setdefault(address.id, []).append(other)
                    taken.add(other.id)
    return ([top, *hanging.get(name, ())] for name, top in tops.items() if name not in taken)


def _colocated_ids(constraint: ColocationDefinition) -> list[str]:
    """Return the resources that a mandatory colocation places on the same node."""
    if score_or(constraint.score or "0") < INFINITY or constraint.node_attribute not in (None, "#uname"):
        return []
    in_sets = (name for each in constraint.sets for name in each.members)
    return [name for name in (constraint.primary, constraint.dependent, *in_sets) if name]


def _is_address(resource: Resource) -> bool:
    return resource.kind == PRIMITIVE and resource.type in ADDRESSES


def _is_for_clients(top: Resource) -> bool:
    if top.removed or top.not_run or top.settings.internal:
        return False
    return any(not (each.is_fence_device or each.is_connection or each.not_run) for each in _primitives(top))


def _primitives(resource: Resource) -> list[Resource]:
    if resource.kind == PRIMITIVE:
        return [resource]
    if resource.kind == BUNDLE:
        return [each.child or each.container for each in resource.replicas]
    return [inner for child in resource.children for inner in _primitives(child)]


def _containers(resource: Resource) -> list[Resource]:
    """Return the containers of a bundle and their addresses."""
    replicas = resource.replicas if resource.kind == BUNDLE else ()
    return [part for each in replicas for part in (each.container, each.ip) if part is not None]


def _part_name(primitive: Resource) -> str:
    """Return the name that all instances of a cloned or bundled primitive have in common.

    For a bundle's container, this is the ID of the bundle.
    """
    parent = primitive.parent
    return parent.id if parent is not None and parent.kind == BUNDLE else primitive.base_id


def _wanted(cluster: Cluster, resources: Iterable[Resource]) -> list[Resource]:
    """Return the primitives in these resources that are configured to run."""
    if cluster.options.stop_all_resources:
        return []
    primitives = (each for top in resources for each in _primitives(top))
    return [each for each in primitives if each.settings.target_role != STOPPED and not (each.removed or each.not_run)]


class _ServiceStatus:
    """Derives a service's state from the CIB's status section, without running the scheduler.

    Every outage is reported as `down`. `_RecoveryForecast` later determines whether the service is being recovered.
    """

    def __init__(self, cluster: Cluster, resources: list[Resource], failures: dict[str, list[FailedOperation]]) -> None:
        self._cluster = cluster
        self._resources = resources
        self._wanted = _wanted(cluster, resources)
        self._failures = failures

    def service(self, *, dated: bool) -> Service:
        """Return the service's state, as far as it can be determined without a scheduler run."""
        parts = self._parts()
        is_served = bool(parts) and all(part.nodes for part in parts)
        plain = Service(self._resources[0].id, "runs", is_served, "", tuple(each.id for each in self._resources), parts)
        if why := self._why_unknown(is_served=is_served):
            return plain.as_unknown(why)
        if unconnected := self._unconnected_hosts(is_served=is_served):
            unknown = plain.as_unknown(f"no cluster node is connected to remote node {_listed(unconnected)}")
            return replace(unknown, connecting=unconnected)
        if not parts:
            return self._stopped_on_request(plain)
        if not is_served:
            missing = {part.name for part in parts if not part.nodes}
            since = self._down_since(missing)
            down = replace(plain, state="down", text="is down", cause=self._newest_failure(monitors_since=since))
            since = since if self._is_history_complete(since) else 0
            return replace(down, since=since, is_found_down=any(map(self._runs_nowhere, missing)))
        return self._running(replace(plain, well_at=self._last_healthy_at() if dated else 0))

    @cached_property
    def _all(self) -> list[Resource]:
        return [each for top in self._resources for each in _primitives(top)]

    @cached_property
    def _healthy(self) -> list[tuple[Resource, Node]]:
        """The service's healthy primitives and the nodes on which they run.

        A member of a cloned group counts as healthy only if all members of that group instance are healthy.
        """
        places = [(each, node) for each in self._wanted for node in _healthy_nodes(each)]
        if self._resources[0].kind != CLONE:
            return places
        well = {each.id for each, _ in places}
        broken = {_instance(each).id for each in self._wanted if each.id not in well}
        return [(each, node) for each, node in places if _instance(each).id not in broken]

    def _parts(self) -> tuple[ServicePart, ...]:
        nodes: dict[str, list[str]] = {}
        for each, node in self._healthy:
            nodes.setdefault(_part_name(each), []).append(node.name)
        containers = tuple(each.id for each in self._wanted if _part_name(each) != each.base_id)
        return tuple(
            ServicePart(
                name,
                _unique(nodes.get(name, ())),
                needs_promotion(each),
                each.id == name,
                _interval_ms(each),
                containers,
            )
            for name, each in {_part_name(each): each for each in self._wanted}.items()
        )

    def _runs_nowhere(self, name: str) -> bool:
        """Return whether a primitive of the service is known to be stopped wherever it could run, with no start
        pending.
        """
        instances = [each for each in self._all if _part_name(each) == name]
        if any(each.found.running_on or each.found.start_pending for each in instances):
            return False
        asked = {index for each in instances for whole in (each, each.top()) for index in whole.found.known_on}
        return all(node.index in asked for node in self._cluster.nodes if node.online or node.pending or node.unclean)

    def _why_unknown(self, *, is_served: bool) -> str:
        cluster = self._cluster
        if cluster.options.maintenance_mode:
            return "the cluster is in maintenance mode, so resources are not monitored"
        if is_served and any(not each.maintenance for each, _ in self._healthy) and self._resources[0].kind >= CLONE:
            return ""
        for each in self._all:
            if each.maintenance:
                node = next((node for node in each.found.running_on if node.maintenance), None)
                return (
                    f"{node.name if node is not None else each.base_id} is in maintenance mode, so "
                    "monitoring is suspended"
                )
        if is_served or not self._wanted:
            return ""
        if cluster.dc is None and not any(node.online for node in cluster.nodes):
            return "no node has reported its resources yet"
        names = {each.base_id for each in self._wanted}
        for node in cluster.nodes:
            if OTHER_MANAGER in node.attributes:
                return f"another cluster manager still runs on {node.name}"
            left = "" if node.online else node.attributes.get(LEFT_RUNNING, "")
            if left and names.intersection(re.findall(r"(?:^|[ ,])([^ ,=:]+)", left)):
                return f"the cluster software on {node.name} stopped and left the service running unmonitored"
        lost = [
            node.name for node in cluster.nodes if (node.is_missing if node.is_remote_kind else node.may_be_partitioned)
        ]
        if lost and _lacks_quorum(cluster):
            return f"this partition has no quorum, and {_listed(lost)} may be running resources in another partition"
        return ""

    def _unconnected_hosts(self, *, is_served: bool) -> tuple[str, ...]:
        """Return the remote nodes that last ran part of the service and whose state is unknown.

        These nodes are not connected, but are not known to be lost either.
        """
        if is_served:
            confirmed = {_part_name(each) for each, node in self._healthy if not is_connecting(node)}
            return _unique(node.name for each, node in self._healthy if _part_name(each) not in confirmed)
        if not self._cluster.quorate:
            return ()
        return _unique(
            node.name
            for node in self._cluster.nodes
            if node.unclean and not node.is_guest and node.connection is not None
            if not node.connection.found.running_on and node.connection.id not in self._failures
            if any(entry.task in _BEGINNING for each in self._wanted for entry in self._entries(each, node))
        )

    def _stopped_on_request(self, plain: Service) -> Service:
        active = [each for each in self._all if each.found.running_on]
        nodes = _listed(_unique(node.name for each in active for node in each.found.running_on))
        if not active:
            return replace(plain, state="off", text="is stopped on request", is_stop_complete=True)
        if any(each.found.blocked or not each.managed for each in active):
            return replace(
                plain, state="off", text=f"should be stopped but is still active on {nodes}", cause=self._trouble()
            )
        return replace(plain, state="off", text=f"is being stopped on {nodes} as requested")

    def _running(self, plain: Service) -> Service:
        text = f"runs on {_listed(plain.nodes)}"
        if why := self._why_leaving():
            return replace(plain, state="changing", text=f"{text} and is being moved or stopped", cause=why)
        why = self._trouble()
        return replace(plain, state="troubled" if why else "runs", text=text, cause=why)

    def _why_leaving(self) -> str:
        managed = [(each, node) for each, node in self._healthy if each.managed]
        if managed and _lacks_quorum(self._cluster) and self._cluster.quorum_policy != "freeze":
            needs = any(each.settings.requires for each, _ in managed)
            return "there is no quorum" if needs and self._cluster.quorum_policy != "demote" else ""
        leaving = [node for _, node in managed if node.shutdown or node.standby]
        if not leaving or (self._resources[0].kind >= CLONE and len(leaving) < len(self._healthy)):
            return ""
        return f"{leaving[0].name} {'shuts down' if leaving[0].shutdown else 'is in standby'}"

    def _trouble(self) -> str:
        for each in self._all:
            if is_multiply_active(each) and each.found.migration_target is None:
                return f"{each.base_id} is active on {_listed([node.name for node in each.found.running_on])} at once"
        if failure := self._newest_failure():
            return failure
        alone = next((each for each in self._all if each.found.running_on and not each.managed), None)
        return f"{alone.base_id} is unmanaged and would not be recovered after a failure" if alone is not None else ""

    def _newest_failure(self, monitors_since: int = 0) -> str:
        """Describe the service's most recent failed operation.

        Monitors that failed before the time `monitors_since` are ignored, because they belong to an earlier outage.
        """
        names = dict.fromkeys(each.base_id for each in (*self._all, *_containers(self._resources[0])))
        failures = [
            each
            for name in names
            for each in self._failures.get(name, ())
            if not each.entry.interval_ms or (each.entry.last_change or monitors_since) >= monitors_since
        ]
        if not failures:
            return ""
        newest = max(failures, key=lambda each: (each.entry.last_change or 0, each.entry.call_id, each.node.name))
        entry = newest.entry
        task = "probe" if entry.task == "monitor" and not entry.interval_ms else entry.task
        said = failure_description(entry.exit_reason or "", entry.rc or 0, entry.status or 0)
        return f"{task} of {base_name(newest.resource_id)} failed on {newest.node.name}: {said}"

    def _entries(self, primitive: Resource, node: Node) -> tuple[HistoryEntry, ...]:
        for name in (primitive.history_id, primitive.id, primitive.base_id):
            if name and (history := self._cluster.history(name, node.name_lower)) is not None:
                return history.entries
        return ()

    def _down_since(self, missing: set[str]) -> int:
        """Return the time of the first failure since the last start, or else of the last operation.

        The outage may be older, because a cleanup erases entries and a repeated operation overwrites them.
        """
        absent = {each.base_id: each for each in self._wanted if _part_name(each) in missing}
        absent |= {each.id: each for each in _containers(self._resources[0]) if not _healthy_nodes(each)}
        failed = [each.entry for name in absent for each in self._failures.get(name, ())]
        entries = [
            entry
            for each in absent.values()
            for node in self._cluster.nodes
            if node.online
            for entry in self._entries(each, node)
        ]
        done = [entry for entry in entries if entry.task in _INTERRUPTING and entry.last_change]
        ups = [entry for entry in done if entry.task in _BEGINNING and entry.status == DONE and not entry.rc]
        up = max((entry.last_change or 0 for entry in ups), default=0)
        last = max((entry.last_change or 0 for entry in done), default=0)
        # A failure that was never cleaned up may belong to an earlier outage.
        recent = [
            entry.last_change for entry in failed if entry.last_change and entry.last_change >= max(up, last - 60)
        ]
        return min(recent, default=last if last > up or not ups else 0)

    def _is_history_complete(self, since: int) -> bool:
        """Return whether the operation history proves that the service has not run after the time `since`.

        The history can have gaps, because a node's history is erased when the node is fenced.
        """
        if any(each.found.failed and node.online for each in self._all for node in each.found.running_on):
            return True
        return all(
            node.online and (leading_integer(node.status_attributes.get("in_ccm")) or 0) <= since
            for node in self._cluster.nodes
            if node.connection is None or node.connection.outermost().kind != BUNDLE
        )

    def _last_healthy_at(self) -> int:
        """Estimate the last time at which monitors confirmed that all primitives of the service were healthy.

        Return 0 if a primitive is not monitored.

        The time is calculated from each monitor's first run and its fixed interval. A run whose timeout has passed must
        have succeeded, because a failure or timeout would have been recorded.
        """
        newest: dict[str, int] = {}
        for each, node in self._healthy:
            for entry in self._entries(each, node):
                if entry.interval_ms and entry.task == "monitor" and entry.status != PENDING and entry.last_change:
                    configured = find_operation(each, entry.task, entry.interval_ms, False)
                    if configured is None or entry.id.endswith("_last_failure_0"):
                        continue
                    meta = operation_meta(self._cluster, each, entry.task, entry.interval_ms, configured, node)
                    watched_ms = max(0, (self._cluster.now - entry.last_change - 1) * 1000 - int(meta["timeout"]))
                    at = entry.last_change + (watched_ms - watched_ms % entry.interval_ms) // 1000
                    if entry.tolerated and entry.tolerated.consecutive:
                        at = entry.tolerated.last_success
                    newest[each.base_id] = max(newest.get(each.base_id, 0), at)
        return min((newest.get(each.base_id, 0) for each, _ in self._healthy), default=0)


def _healthy_nodes(primitive: Resource) -> list[Node]:
    found = primitive.found
    if found.failed or found.start_pending or (needs_promotion(primitive) and found.orig_role != PROMOTED):
        return []
    busy = found.pending_node if found.pending_task in _INTERRUPTING else None
    return [node for node in found.running_on if node.online and not node.unclean and node is not busy]


def _instance(primitive: Resource) -> Resource:
    while primitive.parent is not None and not primitive.is_instance:
        primitive = primitive.parent
    return primitive


def _interval_ms(primitive: Resource) -> int:
    operations = primitive.operations
    return max((each.interval_ms for each in operations if each.name == "monitor" and each.enabled), default=0)


def _lacks_quorum(cluster: Cluster) -> bool:
    return not cluster.quorate and cluster.quorum_policy != "ignore"


class _RecoveryForecast:
    """Determines from a transition how the cluster will recover the services that are down."""

    def __init__(self, cluster: Cluster, graph: Graph) -> None:
        self._cluster = cluster
        self._tops = {top.id: top for top in cluster.resources}
        self._reached = _reachable_actions(graph)
        self._after_fencing = actions_after(graph.synapses, device_fencings(cluster))
        self._unclean = tuple(node.name for node in cluster.nodes if node.unclean and cluster.options.fencing_enabled)

    def refine(self, service: Service) -> Service:
        """Return a service that is down with a more precise state from the scheduler's plan: starting, waiting or
        staying down.
        """
        found = self._with_state(service)
        if found.is_presumed_up:
            return replace(found, text="is being probed, and was running before", cause="", targets=())
        # A failure that neither began this outage nor prevents the start is not its cause.
        return found if found.since or found.state == "down" else replace(found, cause="")

    def _with_state(self, service: Service) -> Service:
        wanted = _wanted(self._cluster, (self._tops[name] for name in service.resources))
        missing = [
            [each for each in wanted if _part_name(each) == part.name] for part in service.parts if not part.nodes
        ]
        coming = [next(filter(None, map(self._recovery_action, instances)), None) for instances in missing]
        absent = [each for instances in missing for each in instances]
        lost = _unique(node.name for each in absent for node in each.found.running_on if node.name in self._unclean)
        if self._awaits_fencing(absent, coming, has_lost_part=bool(lost)):
            awaited = lost or self._unclean
            text = f"{'is considered' if lost else 'is'} down and is waiting for the fencing of {_listed(awaited)}"
            return replace(service, state="waits", text=text, awaited=awaited)
        unasked = () if service.cause or service.is_found_down else self._unprobed_nodes(absent)
        if all(coming) and self._awaited_connections:
            text = f"is down and is waiting for the connection to remote node {_listed(self._awaited_connections)}"
            return replace(service, state="waits", text=text, connecting=tuple(self._awaited_connections))
        if all(coming):
            targets = _unique(action.node.name for action in coming if action is not None and action.node is not None)
            first = f"is being probed on {_listed(unasked)} and will then be" if unasked else "is down and is being"
            text = f"{first} {self._recovery_verb(absent, targets)} {_listed(targets)}"
            return replace(service, state="changing", text=text, targets=targets)
        if _lacks_quorum(self._cluster):
            return replace(service, state="waits", text="is down and is waiting for quorum")
        if held := [node.name for node in self._cluster.nodes if node.pending and node.name in unasked]:
            text = f"is considered down until it can be probed on {_listed(held)}"
            return replace(service, state="waits", text=text)
        seen: set[str] = set()
        needed = [one for each in absent for one in _with_dependencies(each, seen)]
        if ticket := next(filter(None, map(self._ticket, needed)), ""):
            return replace(service, state="waits", text=f"is down and is waiting for ticket {ticket}")
        if any(each.found.blocked and not is_blocked_multiply_active(each) for each in absent):
            return replace(service, text="is blocked and needs attention")
        if retry := self._next_retry(needed):
            # Each retry overwrites the history entries that show when the outage began.
            return replace(service, text=f"is down ({retry.text})", since=0)
        return replace(service, text=self._lasting_outage(absent, needed, has_failed=bool(service.cause)))

    def _awaits_fencing(self, absent: list[Resource], coming: list[Action | None], *, has_lost_part: bool) -> bool:
        """Return whether a service stays down until a node is fenced. `coming` has the recovery of each part."""
        planned = [each for each in coming if each is not None]
        if len(planned) < len(coming):
            return has_lost_part or not self._cluster.awaiting_fencing.isdisjoint(absent)
        if self._after_fencing:
            return any(each.id in self._after_fencing for each in planned)
        return has_lost_part or (bool(self._unclean) and any(each.needs_fencing for each in absent))

    def _lasting_outage(self, absent: list[Resource], needed: list[Resource], *, has_failed: bool) -> str:
        """Describe an outage that the scheduler's plan does not end.

        Many agents set a promotion score only after several monitors. The CIB does not show whether one will follow.
        """
        clones = {each.top().id: each.top() for each in needed if needs_promotion(each) and not has_failed}
        unscored = [each for each in clones.values() if awaits_promotion_score(self._cluster, each)]
        if all(needs_promotion(each) for each in absent) and any(each.found.running_on for each in absent):
            if absent[0].top() in unscored:
                return "is not promoted on any node, because its agent has not allowed a promotion so far"
            return "is not promoted on any node and needs attention"
        if others := [each.outermost().id for each in unscored if each is not absent[0].top()]:
            return f"is down and depends on {_listed(others)}, whose agent has not allowed a promotion so far"
        return (
            "is starting, but its agent has not allowed a promotion so far"
            if unscored
            else "is down and needs attention"
        )

    @cached_property
    def _awaited_connections(self) -> list[str]:
        """The remote nodes whose pending connection attempts are delaying the start of resources.

        Until such a node is connected, it might still be running the resources, so the DC does not start them
        elsewhere. The list is empty if another pending operation explains the delay.
        """
        others = (each for each in self._cluster.by_id.values() if not each.is_connection)
        if any(each.found.start_pending or each.found.pending_task in _INTERRUPTING for each in others):
            return []
        return [node.name for node in self._cluster.nodes if is_connecting(node)]

    def _unprobed_nodes(self, absent: list[Resource]) -> tuple[str, ...]:
        """Return the nodes that may be running a service that appears to be down, because they have not been probed
        yet.

        `absent` lists the service's primitives that are not known to run anywhere.
        """
        nodes = [node for node in self._cluster.nodes if node.online or node.pending]
        for each in absent:
            probes = (action for action in each.work.actions_by_task.get("monitor", ()) if not action.interval_ms)
            probed = {action.node.index for action in probes if action.node is not None and action.flags & IN_GRAPH}
            known = {*each.found.known_on, *each.top().found.known_on}
            nodes = [node for node in nodes if node.index not in known and (node.pending or node.index in probed)]
        return _unique(node.name for node in nodes)

    def _recovery_action(self, primitive: Resource) -> Action | None:
        """Return the scheduled or pending action that starts or promotes a primitive, or None."""
        task = "promote" if needs_promotion(primitive) else "start"
        found = primitive.found
        is_begun = found.start_pending if task == "start" else found.pending_task == task
        for action in primitive.work.actions_by_task.get(task, ()):
            is_done = action.flags & IN_GRAPH and not action.flags & PSEUDO and action.id in self._reached
            if action.node is not None and (is_done or (is_begun and action.node in found.running_on)):
                return action
        return None

    def _recovery_verb(self, absent: list[Resource], targets: tuple[str, ...]) -> str:
        if all(needs_promotion(each) for each in absent):
            return "promoted on"
        leaving = (each for each in absent if not (each.found.start_pending or each.work.settled))
        before = {node.name for each in leaving for node in each.found.running_on}
        if before - set(targets):
            return "moved to"
        return "restarted on" if before else "started on"

    def _ticket(self, resource: Resource) -> str:
        """Return a ticket that the resource lacks, or ""."""
        for constraint in tickets_of(resource):
            granted, standby = self._cluster.tickets.get(constraint.ticket, (False, False))
            if not granted or standby:
                return constraint.ticket
        return ""

    def _next_retry(self, needed: list[Resource]) -> StartRetry | None:
        """Return the earliest retry of a failed start among these primitives and their containers."""
        parts = (part for each in needed for part in (each, *_containers(each.outermost())))
        retries = (self._cluster.start_retries.get(recorded_name(part)) for part in parts)
        return min((each for each in retries if each and each.due), key=lambda each: each.due, default=None)


def _with_dependencies(resource: Resource, seen: set[str]) -> Iterator[Resource]:
    """Yield a primitive and the primitives that it needs in order to run, except those whose IDs are in `seen`."""
    if resource.id in seen:
        return
    seen.add(resource.id)
    yield resource
    needed = [each.primary for one in (resource, resource.top()) for each in one.this_with if each.score >= INFINITY]
    blockers = (action.blocked_by for action in resource.work.actions)
    needed += [action.resource for action in blockers if action is not None and action.resource is not None]
    for top in needed:
        for each in _primitives(top):
            yield from _with_dependencies(each, seen)


def _reachable_actions(graph: Graph) -> set[int]:
    """Return the ids of the actions that can eventually run, excluding those blocked by a loop or a missing input."""
    waiting: dict[int, list[int]] = {}
    lacking: dict[int, int] = {}
    for synapse in graph.synapses:
        inputs = set(synapse.inputs)
        lacking[synapse.actions[0].id] = len(inputs)
        for before in inputs:
            waiting.setdefault(before, []).append(synapse.actions[0].id)
    ready = [action for action, count in lacking.items() if not count]
    for action in ready:
        for following in waiting.get(action, ()):
            lacking[following] -= 1
            if not lacking[following]:
                ready.append(following)
    return set(ready)


def _unique(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(names))


def _listed(names: Iterable[str]) -> str:
    return join_words(abbreviated(list(names), _NAMED_MAX))
