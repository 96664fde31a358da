"""Evaluates conditions on resources and nodes as true, false or unknown, for `crm query`.

Missing evidence never counts as "stopped". This also covers status that an ACL hides.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import cached_property

from msgspec import Struct

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from cib.values.attribute_names import LEFT_RUNNING, base_name
from cib.values.other_manager_attribute import OTHER_MANAGER
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.state.status.service_status import run_scheduler
from pengine.constants import BUNDLE, CLONE, GROUP, IN_GRAPH, PRIMITIVE, PROMOTED, STOPPED
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.status.operation_result import PENDING
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.nodes import is_connecting

RESOURCE_STATES = ("started", "stopped", "promoted", "unpromoted", "failed")
NODE_STATES = ("online", "standby", "maintenance", "dc")


class Answer(Struct, frozen=True):
    """Whether a condition holds."""

    answer: bool | None
    """Null if the cluster cannot determine the answer."""
    reason: str = ""
    """Why the answer is unknown."""


NO_DC = Answer(None, "no DC is known, so the recorded status may be out of date")


def cluster_of(document: Document, now: int) -> Cluster:
    """Return the model on which conditions are evaluated. Raises CibError."""
    return read_cluster(unpack(document, process_zone(), as_run=is_of_pacekeeper(document.root)), now)


def node_is(cluster: Cluster, name: str, state: str) -> Answer:
    """Return whether a node is in one of `NODE_STATES`. Raise Failure if the node does not exist."""
    node = _node(cluster, name)
    if unknown := _unreliable(cluster):
        return unknown
    if state == "online":
        reason = _unsettled(node)
        return Answer(None, reason) if reason else Answer(node.online)
    return Answer({"standby": node.standby, "maintenance": node.maintenance, "dc": node is cluster.dc}[state])


def resource_is(cluster: Cluster, name: str, state: str, node: str | None = None) -> Answer:
    """Return whether a resource is in one of `RESOURCE_STATES`. Raise Failure for an unknown name.

    Without a node, `stopped` must hold on every node, and the other states on at least one.
    """
    resources = _existing(cluster, name)
    evidence = _Evidence(cluster, resources)
    if state in ("promoted", "unpromoted") and not evidence.is_promotable:
        raise Failure(exit_codes.USAGE, f"resource '{name}' is not promotable: expected started or stopped")
    nodes = evidence.nodes_at(None if node is None else _node(cluster, node))
    if unknown := _unreliable(cluster):
        return unknown
    # Nodes with active instances come first, because they often decide the answer without a scheduler run.
    nodes.sort(key=lambda each: not evidence.active_on(each))
    return _combined((evidence.holds(state, each) for each in nodes), decisive=state != "stopped")


def resource_has(cluster: Cluster, name: str, setting: str) -> Answer:
    """Return whether one of `RESOURCE_SETTINGS` applies to a resource. Raise Failure for an unknown name."""
    resources = _instances(cluster, name) if setting == "exists" else _existing(cluster, name)
    return _unreliable(cluster) or Answer(bool(resources) and RESOURCE_SETTINGS[setting](resources))


def resource_is_in(cluster: Cluster, name: str, parent: str) -> Answer:
    """Return whether a resource is inside a group, clone or bundle. Raise Failure for an unknown name."""
    wanted, holder = _existing(cluster, parent), _existing(cluster, name)[0].parent
    while holder is not None and holder not in wanted:
        holder = holder.parent
    return _unreliable(cluster) or Answer(holder is not None)


def _instances(cluster: Cluster, name: str) -> list[Resource]:
    return [each for each in cluster.by_id.values() if name in (each.id, base_name(each.id))]


def _existing(cluster: Cluster, name: str) -> list[Resource]:
    resources = _instances(cluster, name)
    if not resources:
        known = sorted({base_name(each) for each in cluster.by_id})
        raise Failure(exit_codes.NO_SUCH, f"there is no resource '{name}'{did_you_mean(name, known)}")
    return resources


def _every_primitive(test: Callable[[Resource], bool]) -> Callable[[list[Resource]], bool]:
    return lambda resources: all(test(part) for each in resources for part in _primitives(each, serving=True))


RESOURCE_SETTINGS: dict[str, Callable[[list[Resource]], bool]] = {
    "exists": lambda resources: any(not each.removed for each in resources),
    "enabled": _every_primitive(lambda each: each.settings.target_role != STOPPED),
    "disabled": _every_primitive(lambda each: each.settings.target_role == STOPPED),
    "managed": _every_primitive(lambda each: each.managed),
    "unmanaged": _every_primitive(lambda each: not each.managed),
    "maintenance": _every_primitive(lambda each: each.maintenance),
    "primitive": lambda resources: resources[0].kind == PRIMITIVE,
    "group": lambda resources: resources[0].kind == GROUP,
    "clone": lambda resources: resources[0].kind == CLONE,
    "bundle": lambda resources: resources[0].kind == BUNDLE,
    "promotable": _every_primitive(lambda each: each.top().settings.promotable),
    "stonith": _every_primitive(lambda each: each.standard == "stonith"),
}
"""The conditions that do not depend on a node. Each test receives the instances of one resource."""


def _combined(answers: Iterable[Answer], *, decisive: bool) -> Answer:
    """Combine answers with a three-valued OR if `decisive` is true, otherwise with AND."""
    unknown = None
    for each in answers:
        if each.answer is decisive:
            return each
        if each.answer is None:
            unknown = unknown or each
    return unknown or Answer(not decisive)


def _node(cluster: Cluster, name: str) -> Node:
    for node in cluster.nodes:
        if node.name_lower == name.lower():
            return node
    known = [node.name for node in cluster.nodes]
    raise Failure(exit_codes.NO_SUCH, f"there is no node '{name}'{did_you_mean(name, known)}")


def _unreliable(cluster: Cluster) -> Answer | None:
    """Return an unknown answer if no part of the status can be trusted."""
    if cluster.dc is None or not cluster.dc.online:
        return NO_DC
    if not cluster.quorate and cluster.quorum_policy != "ignore":
        return Answer(None, "this partition has no quorum")
    return None


def _unsettled(node: Node) -> str:
    """Return why a node is neither reliably online nor known to be down, or ""."""
    if node.pending or is_connecting(node):
        return f"{node.name} is still joining the cluster"
    if node.unclean or node.is_missing:
        return f"{node.name} has failed and has not been fenced"
    if node.connection is None:
        is_unreported = node.may_be_partitioned
    elif node.online or node.is_known_down:
        is_unreported = False
    elif node.connection.launcher is not None:
        is_unreported = bool(node.connection.launcher.found.running_on)
    else:
        is_unreported = node.connection.settings.target_role != STOPPED
    return f"the state of {node.name} is not known" if is_unreported else ""


def _primitives(resource: Resource, *, serving: bool) -> Iterator[Resource]:
    """Yield a resource's primitives. With `serving`, omit the parts of a bundle that only support its service."""
    if resource.kind == PRIMITIVE:
        yield resource
    elif resource.kind == BUNDLE:
        for replica in resource.replicas:
            parts = (replica.child or replica.container,) if serving else (replica.child, replica.container, replica.ip)
            yield from (part for part in parts if part is not None)
    else:
        for child in resource.children:
            yield from _primitives(child, serving=serving)


class _Evidence:
    """The recorded state of one resource, which may consist of several primitives and instances."""

    def __init__(self, cluster: Cluster, resources: list[Resource]) -> None:
        self._cluster, outermost = cluster, resources[0].outermost()
        self._all = [each for resource in resources for each in _primitives(resource, serving=False)]
        serving = [each for resource in resources for each in _primitives(resource, serving=True)]
        self._serving = {each.base_id for each in serving}
        self._replicas = outermost.replicas if outermost.kind == BUNDLE else ()
        self._names = {each.base_id for each in self._all} | {each.container.id for each in self._replicas}
        """The primitives whose probes and pending operations affect the answer."""
        self.is_promotable = any(each.top().settings.promotable for each in serving)

    def nodes_at(self, host: Node | None) -> list[Node]:
        """Return `host` and the resource's bundle nodes on it, or all nodes that could run the resource."""
        inside = [
            each.node for each in self._replicas if each.node and (not host or host in each.container.found.running_on)
        ]
        if host is not None:
            return [host, *inside]
        nodes = self._cluster.nodes
        return [*(each for each in nodes if not each.connection or each.connection.outermost().kind != BUNDLE), *inside]

    def active_on(self, node: Node) -> list[Resource]:
        """Return the primitives that are recorded as active on a node."""
        return [each for each in self._all if node in each.found.running_on]

    def holds(self, state: str, node: Node) -> Answer:
        """Return whether the resource is in a state on one node."""
        active = self.active_on(node)
        if reason := _unsettled(node) or self._unmonitored(node, active):
            return Answer(None, reason)
        if state == "failed":
            return Answer(True) if any(each.found.failed for each in active) else self._if_probed(node, answer=False)
        if reason := self._changing(node, active):
            return Answer(None, reason)
        if state == "stopped":
            return Answer(False) if active else self._if_probed(node, answer=True)
        if state != "started":
            active = [each for each in active if (each.found.orig_role == PROMOTED) == (state == "promoted")]
        matching = self._serving.intersection(each.base_id for each in active)
        # A group needs all its members, but the containers of a bundle are alternatives.
        if matching and (matching == self._serving or self._replicas):
            return Answer(True)
        return self._if_probed(node, answer=False)

    def _unmonitored(self, node: Node, active: list[Resource]) -> str:
        if self._cluster.options.maintenance_mode:
            return "the cluster is in maintenance mode, so resources are not monitored"
        if node.maintenance:
            return f"{node.name} is in maintenance mode, so its resources are not monitored"
        if OTHER_MANAGER in node.attributes:
            return f"another cluster manager still runs on {node.name}"
        if not node.online and (active or node.attributes.get(LEFT_RUNNING)):
            return f"the cluster software on {node.name} stopped and left resources running"
        for each in active or self._all:
            if each.not_run:
                return f"the cluster cannot monitor {each.base_id}"
            if each.maintenance and not any(other.maintenance for other in each.found.running_on):
                return f"{each.base_id} is in maintenance mode, so it is not monitored"
        return ""

    def _changing(self, node: Node, active: list[Resource]) -> str:
        for each in active:
            if each.found.failed:
                return f"{each.base_id} has failed on {node.name} and has not been recovered"
        for name in sorted(self._names.union(each.id for each in self._all)):
            history = self._cluster.history(name, node.name_lower)
            for entry in history.entries if history is not None else ():
                if entry.status == PENDING and not entry.interval_ms and entry.task != "notify":
                    return f"a {entry.task} operation of {name} is in progress on {node.name}"
        return ""

    def _if_probed(self, node: Node, *, answer: bool) -> Answer:
        """Return an answer that relies on the resource being absent, unless a probe is still outstanding."""
        known = {each.base_id for each in self._all if node.index in each.found.known_on}
        if node.online and known != self._names and node.name in self._unprobed_nodes:
            return Answer(None, f"no probe result from {node.name} is available")
        return Answer(answer)

    @cached_property
    def _unprobed_nodes(self) -> set[str]:
        """The nodes on which the scheduler would probe the resource. This respects resource-discovery."""
        scheduled, _ = run_scheduler(self._cluster.state, self._cluster.now)
        return {
            action.node.name
            for each in scheduled.by_id.values()
            if each.base_id in self._names
            for action in each.work.actions_by_task.get("monitor", ())
            if action.node is not None and action.flags & IN_GRAPH and not action.interval_ms
        }
