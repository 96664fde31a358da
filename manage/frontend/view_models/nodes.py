"""View models for nodes: their state, resources and fence devices."""

from __future__ import annotations

from msgspec import Struct

from cib.configuration import voteless_nodes
from cib.tree.xml import Element
from cib.values.attribute_names import FAIL_COUNT
from crmd.recorded.fencer_adapter import devices_of
from ipc import exit_codes
from ipc.access.secret_masking import shown
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.checks.fencing_check import fencing_device_sets
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.action_buttons import Choice, choices, for_node
from manage.frontend.view_models.health_findings import Trouble, health
from manage.frontend.view_models.resources import ResourceStates, Row, service_rows
from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.state.status.display_words import BUSY, OFF
from manage.state.status.model import ClusterStatus, NodeView


class Node(Struct, frozen=True):
    """The summary of a node's state."""

    name: str
    kind: str
    """The node type: cluster, remote or guest."""
    state: str
    """The node state as Pacemaker displays it."""
    level: str
    """The display level: wrong, risk, well, busy (joining or leaving) or off (its resource is stopped on request)."""
    coordinator: bool
    health: str
    """The node health: green, yellow or red."""
    resources: int
    """The number of resources running on the node."""
    failed: tuple[str, ...]
    """The resources that have a fail count on the node."""
    host: str = ""
    """The node that hosts this guest node or container."""
    absent: str = ""
    """Why the cluster neither connects to this remote node nor fences it."""
    unclean: bool = False
    """Whether the node must be fenced before its resources can start elsewhere."""


class Attribute(Struct, frozen=True):
    """A node attribute.

    If a ping resource maintains the attribute, `expected` is its value when all ping targets are reachable. Otherwise
    `expected` is null.
    """

    name: str
    value: str
    expected: int | None


class Capacity(Struct, frozen=True):
    """One utilization attribute of a node. `has` is the configured capacity, or null."""

    name: str
    has: int | None
    used: int
    """The amount used by the resources running on the node."""


class NodeDetails(Struct, frozen=True):
    """A node with its findings, resources, attributes and available actions."""

    node: Node
    findings: list[Trouble]
    resources: list[Row]
    attributes: list[Attribute]
    fenced_by: list[str]
    """The devices that are configured to fence the node."""
    fencing_enabled: bool
    choices: list[Choice]
    daemons: list[tuple[str, str]] = []
    """The name and state of each daemon. For other nodes, only the states recorded in the CIB are known."""
    utilization: list[Capacity] = []


def nodes(snapshot: Snapshot) -> list[Node]:
    """Return all nodes in configuration order. Raises Failure."""
    return [_node(snapshot.brief_status, view) for view in snapshot.brief_status.nodes]


def outline_has_node_states(snapshot: Snapshot) -> bool:
    """Return whether the states of all nodes are known without operation histories.

    The histories determine the states of remote and guest nodes. A failed operation can also make a node unclean, or
    put it in standby.
    """
    document = snapshot.reading.document
    attributes = document.root.iterfind("status/node_state/transient_attributes/*/nvpair")
    failed = {name.partition("#")[2] for each in attributes if (name := each.get("name", "")).startswith(FAIL_COUNT)}
    if failed and ("stop_0" in failed or not {"fence", "standby"}.isdisjoint(_failure_policies(document.root))):
        return False
    status = snapshot.brief_status
    awaited = {name for service in status.services for name in service.awaited}
    return awaited <= {node.name for node in status.nodes if node.unclean} and not voteless_nodes(document)


def _failure_policies(root: Element) -> set[str]:
    """Return all configured values of `on-fail`."""
    pairs = (each.get("value", "") for each in root.iterfind("configuration//nvpair[@name='on-fail']"))
    return {value.lower() for value in (*pairs, *(each.get("on-fail", "") for each in root.iter("op")))}


def node_details(snapshot: Snapshot, name: str) -> NodeDetails:
    """Return the details of a node. Raise Failure if it does not exist."""
    status = snapshot.listing
    view = next((each for each in status.nodes if each.name == name), None)
    if view is None:
        near = did_you_mean(name, [each.name for each in status.nodes])
        raise Failure(exit_codes.NO_SUCH, f"there is no node '{name}'{near}")
    states = ResourceStates(status)
    ways = fencing_device_sets(devices_of(snapshot.reading.document, concurrent=True), name)
    fenced_by = list(dict.fromkeys(device for way in ways for device in way))
    if snapshot.is_outline:
        running = [row for row in service_rows(snapshot) if name in row.nodes]
    else:
        running = [states.row(each) for each in view.running if not each.internal]
    return NodeDetails(
        _node(status, view),
        [each for each in health(snapshot, merged=False).findings if each.node == name and not each.resources],
        running,
        [Attribute(each.name, shown(each.name, each.value), each.expected) for each in view.attributes],
        fenced_by,
        status.summary.fencing_enabled,
        choices(snapshot, for_node(view, has_device=bool(fenced_by))),
        _daemons(snapshot, view),
        [Capacity(kind, *amounts) for kind, amounts in snapshot.utilization(name).items()],
    )


def _daemons(snapshot: Snapshot, view: NodeView) -> list[tuple[str, str]]:
    contact = snapshot.contact
    if contact is not None and contact.node == view.name and contact.messaging is not None and not contact.is_lost:
        return [("heartbeat", contact.messaging.state), *contact.messaging.processes]
    states = snapshot.reading.document.root.iterfind("status/node_state")
    state = next((each for each in states if each.get("id") == view.id), None)
    if state is None or view.kind != "cluster":
        return []
    is_member, has_controller = (state.get(name, "0") not in ("0", "false", "offline") for name in ("in_ccm", "crmd"))
    controller = (
        ("has joined" if state.get("join") == "member" else "is joining") if has_controller else ("is unreachable")
    )
    return [("heartbeat", "is a member" if is_member else "is unreachable"), ("crmd", controller)]


def _node(status: ClusterStatus, view: NodeView) -> Node:
    failed = [
        history.resource
        for node, histories in status.history if node is view
        for history in histories if history.fail_count > 0
    ]  # fmt: skip
    return Node(
        view.name, view.kind, view.state, _level(view), view.coordinator, view.health_colour,
        sum(not each.internal for each in view.running), tuple(failed), view.host, view.absent, view.unclean,
    )  # fmt: skip


def _level(view: NodeView) -> str:
    if view.is_unwanted and not (view.online or view.unclean):
        return OFF
    if view.standby and not (view.online or view.missing or view.standby_on_fail):
        return RISK  # An offline node in standby indicates planned maintenance.
    if view.unclean or not view.online or view.standby_on_fail:
        return BUSY if view.pending and not view.unclean else WRONG
    if view.pending or view.shutdown:
        return BUSY
    return RISK if view.standby or view.maintenance or view.health_colour != "green" else WELL
