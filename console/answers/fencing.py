"""Fencing: who waits for it now and what was tried, what would switch each node off, and what was done."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import cluster_options, fencing_devices
from console.actions.kinds import Order
from console.answers.buttons import Choice, choices
from console.answers.findings import Trouble, problems_of
from console.answers.resources import Row, failures_by_resource, row_of
from console.picture import Picture
from crmd.recorded.fencing_link import devices_of
from manage.configuration.fencing_check import fencing_ways
from manage.status.model import ClusterStatus, FencingView, NodeView, ResourceView
from stonith.device import Device, is_same_node
from stonith.events import DevicesChanged
from stonith.hosts import static_names
from stonith.messages import CLUSTER, MANUAL, FencingState
from stonith.topology import UnreadableLevel, levels_for

HISTORY_MAX = 50


class Attempt(Struct, frozen=True):
    """One fencing. Times are seconds since the epoch."""

    target: str
    at: int
    """When it was over, or asked for where it goes on; 0: not known."""
    state: FencingState
    text: str
    """What was done, or tried, and by what."""
    reason: str
    """Why it failed; empty: it did not, or nobody said."""
    wanted: str
    """By whom, or why."""


class Lost(Struct, frozen=True):
    """A node that may still run: what it had starts nowhere else before that is known."""

    name: str
    state: str
    is_heard: bool
    """The cluster hears it, and can't have it stop what it has."""
    waits: tuple[str, ...]
    """What the cluster will do once it is off."""
    attempts: tuple[Attempt, ...]
    """The newest first."""
    reached_by: tuple[str, ...]
    choices: list[Choice]

    @property
    def counted_attempts(self) -> list[tuple[Attempt, int]]:
        """Return the attempts with repeated failures merged; see `_counted`."""
        return _counted(self.attempts)


class Reach(Struct, frozen=True):
    """What switches a node off."""

    node: str
    state: str
    levels: tuple[tuple[str, ...], ...]
    """Tried one after the other; the devices of one have to succeed together."""
    has_levels: bool
    """They are configured; else each device that reaches the node is enough."""
    trouble: str = ""


class DeviceRow(Struct, frozen=True):
    """A device as a resource, and what it fences."""

    resource: Row
    nodes: tuple[str, ...]
    """Those that it names; empty: it is asked."""


class Fencing(Struct, frozen=True):
    """All about it."""

    enabled: bool
    lost: list[Lost]
    nodes: list[Reach]
    devices: list[DeviceRow]
    by_watchdog: bool
    """Nodes that are cut off reset themselves, too."""
    history: list[Attempt]
    choices: list[Choice]
    findings: list[Trouble]
    """The problems that the health check of fencing reports."""

    @property
    def earlier(self) -> list[tuple[Attempt, int]]:
        """Return the history without the attempts that are listed under a lost node; see `_counted`."""
        listed = {attempt for node in self.lost for attempt in node.attempts}
        return _counted(attempt for attempt in self.history if attempt not in listed)


def _counted(attempts: Iterable[Attempt]) -> list[tuple[Attempt, int]]:
    """Merge consecutive identical failures for a node into the newest one, and return each attempt with its count."""
    groups: list[list[Attempt]] = []
    latest: dict[str, list[Attempt]] = {}
    for attempt in attempts:
        group = latest.get(attempt.target)
        if group is None or not attempt.state.failed or replace(attempt, at=group[0].at) != group[0]:
            group = latest[attempt.target] = []
            groups.append(group)
        group.append(attempt)
    return [(group[0], len(group)) for group in groups]


def fencing(picture: Picture) -> Fencing:
    """What there is to know. Raises Failure."""
    status, document = picture.glance, picture.reading.document
    configured = devices_of(document, concurrent=True)
    known = [Device(each.id, each.type, each.parameters) for each in fencing_devices(document)]
    reaches = [_reach(node, configured) for node in status.nodes if node.kind != "guest"]
    by_node = {reach.node: tuple(dict.fromkeys(name for level in reach.levels for name in level)) for reach in reaches}
    counts = failures_by_resource(picture.status)
    views: dict[str, ResourceView] = {}
    for view in picture.status.resources:
        views |= {each.id: each for each in view.primitives()}
    test = [Order("cluster.fence-test")] if known and picture.reading.live is not None else []
    return Fencing(
        enabled=status.summary.fencing_enabled,
        lost=[_lost(picture, node, by_node.get(node.name, ())) for node in status.nodes if node.unclean],
        nodes=reaches,
        devices=[
            DeviceRow(row_of(views[each.id], counts), tuple(dict.fromkeys(static_names(each))))
            for each in known
            if each.id in views
        ],
        by_watchdog=bool(cluster_options(document).watchdog_timeout_ms),
        history=[_attempt(record) for record in status.fencing[:HISTORY_MAX]],
        choices=choices(picture, iter(test)),
        findings=problems_of(picture, "fencing"),
    )


def _lost(picture: Picture, node: NodeView, reached_by: tuple[str, ...]) -> Lost:
    status = picture.glance
    orders = [Order("node.fence", node.name)]
    if not node.online:
        orders.insert(0, Order("node.confirm-off", node.name))
    live = picture.reading.live is not None and node.kind != "guest"
    return Lost(
        node.name,
        node.state,
        node.online,
        tuple(_waiting(picture, node.name)),
        tuple(_attempt(record) for record in _since_last_success(status, node.name)),
        reached_by,
        choices(picture, iter(orders if live else [])),
    )


def _waiting(picture: Picture, node: str) -> Iterator[str]:
    """What is done on account of its loss."""
    for change in picture.summary.resources:
        if change.origin == node and change.destination not in (None, node):
            yield f"{change.resource} starts on {change.destination}"


def _since_last_success(status: ClusterStatus, node: str) -> Iterator[FencingView]:
    for record in status.fencing:
        if is_same_node(record.target, node):
            if record.has_fenced:
                return
            yield record


def _attempt(record: FencingView) -> Attempt:
    by = f" by {record.device}" if record.device else ""
    by += f" on {record.executed_by}" if record.executed_by and record.device != MANUAL else ""
    what = "switched on" if record.action == "on" else "fenced"
    if record.device == MANUAL:
        text = f"somebody said that {record.target} is off"
    else:
        text = f"{record.target} {record.state.verb} {what}{by}"
    wanted = record.why or (f"wanted by {record.client} on {record.origin}" if record.client != CLUSTER else "")
    at = record.when or record.asked
    return Attempt(record.target, at, record.state, text, "" if record.state.succeeded else record.reason, wanted)


def _reach(node: NodeView, configured: DevicesChanged) -> Reach:
    try:
        mine = levels_for(node.name, configured.levels)
    except UnreadableLevel as error:
        return Reach(node.name, node.state, (), has_levels=True, trouble=str(error))
    return Reach(node.name, node.state, fencing_ways(configured, node.name), has_levels=mine is not None)
