"""View models for the Fencing page: unclean nodes, fence devices and fencing history."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import cluster_options, fencing_devices
from crmd.recorded.fencer_adapter import bmc_faults, devices_of
from manage.configuration.checks.fencing_check import fencing_device_sets
from manage.frontend.actions.definitions import Order
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.action_buttons import Choice, choices
from manage.frontend.view_models.health_findings import Trouble, problems_of
from manage.frontend.view_models.nodes import outline_has_node_states
from manage.frontend.view_models.resources import ResourceStates, Row, unloaded_row
from manage.health.findings.fencing_limits import PowerOffTime, power_off_times
from manage.state.status.model import ClusterStatus, FencingView, NodeView
from stonith.device import Device, is_same_node
from stonith.events import DevicesChanged
from stonith.host_mapping import static_names
from stonith.messages import CLUSTER, MANUAL, FencingState
from stonith.topology import UnreadableLevel, levels_for

HISTORY_MAX = 50
_BARRED = "fence-device-barred"


class Attempt(Struct, frozen=True):
    """One fencing attempt. Times are in seconds since the epoch."""

    target: str
    at: int
    """The completion time, or the request time of a pending attempt. 0 if unknown."""
    state: FencingState
    text: str
    """A description of the attempt, including the device."""
    reason: str
    """The failure reason, if one is known."""
    wanted: str
    """The requester or the cause of the fencing."""


class Lost(Struct, frozen=True):
    """An unclean node. Its resources cannot start elsewhere until it has been fenced."""

    name: str
    state: str
    is_heard: bool
    """Whether the node is still online, for example after a failed stop."""
    waits: tuple[str, ...]
    """The recovery steps that are waiting for the node to be fenced."""
    attempts: tuple[Attempt, ...]
    """The attempts since the last successful fencing, newest first."""
    reached_by: tuple[str, ...]
    choices: list[Choice]

    @property
    def counted_attempts(self) -> list[tuple[Attempt, int]]:
        """Return the attempts to fence this unclean node.

        Consecutive identical failures become one entry with a repeat count.
        """
        return _counted(self.attempts)


class Reach(Struct, frozen=True):
    """The devices that can fence a node."""

    node: str
    state: str
    levels: tuple[tuple[str, ...], ...]
    """The fencing levels in the order in which they are tried. All devices in a level must succeed."""
    has_levels: bool
    """Whether a fencing topology is configured. If not, any one device is sufficient."""
    trouble: str = ""


class DeviceRow(Struct, frozen=True):
    """The status and targets of a fence device."""

    resource: Row
    nodes: tuple[str, ...]
    """The configured targets. Empty if the device is queried for them."""
    is_unsafe: bool = False
    """Whether the device is never used, because its BMC does not belong to exactly one node."""
    barred_for: tuple[str, ...] = ()
    """The nodes for which the device is not used, because it reported them as off while they were running."""
    power_off_times: tuple[PowerOffTime, ...] = ()
    """Empty unless the cluster has two nodes and the device can be measured."""


class Fencing(Struct, frozen=True):
    """The fencing configuration, status and history of the cluster."""

    enabled: bool
    lost: list[Lost]
    nodes: list[Reach]
    devices: list[DeviceRow]
    by_watchdog: bool
    """Whether isolated nodes also reset themselves with a watchdog."""
    history: list[Attempt]
    choices: list[Choice]
    findings: list[Trouble]
    """The problems that the health check of fencing reports."""

    @property
    def earlier(self) -> list[tuple[Attempt, int]]:
        """Return the past fencing attempts for the Fencing page's history list.

        Attempts that the page already shows next to an unclean node are omitted. Consecutive identical failures become
        one entry with a repeat count.
        """
        listed = {attempt for node in self.lost for attempt in node.attempts}
        return _counted(attempt for attempt in self.history if attempt not in listed)


def _counted(attempts: Iterable[Attempt]) -> list[tuple[Attempt, int]]:
    """Return fencing attempts with a repeat count for each.

    Consecutive identical failures for a node are represented by the newest one.
    """
    groups: list[list[Attempt]] = []
    latest: dict[str, list[Attempt]] = {}
    for attempt in attempts:
        group = latest.get(attempt.target)
        if group is None or not attempt.state.failed or replace(attempt, at=group[0].at) != group[0]:
            group = latest[attempt.target] = []
            groups.append(group)
        group.append(attempt)
    return [(group[0], len(group)) for group in groups]


def fencing(snapshot: Snapshot) -> Fencing:
    """Build the content of the Fencing page. Raises Failure."""
    status, document = snapshot.brief_status, snapshot.reading.document
    configured = devices_of(document, concurrent=True)
    known = [Device(each.id, each.type, each.parameters) for each in fencing_devices(document)]
    reaches = [_reach(node, configured) for node in status.nodes if node.kind != "guest"]
    by_node = {reach.node: tuple(dict.fromkeys(name for level in reach.levels for name in level)) for reach in reaches}
    test = [Order("cluster.fence-test")] if known and snapshot.reading.live is not None else []
    return Fencing(
        enabled=status.summary.fencing_enabled,
        lost=[_lost(snapshot, node, by_node.get(node.name, ())) for node in status.nodes if node.unclean],
        nodes=reaches,
        devices=_devices(snapshot, known),
        by_watchdog=bool(cluster_options(document).watchdog_timeout_ms),
        history=[_attempt(record) for record in status.fencing[:HISTORY_MAX]],
        choices=choices(snapshot, iter(test)),
        findings=[
            *problems_of(snapshot, "fencing"),
            *(each for each in problems_of(snapshot, "notices") if each.code == f"notices.{_BARRED}"),
            *problems_of(snapshot, "power-loss"),
        ],
    )


def outline_shows_fencing(snapshot: Snapshot) -> bool:
    """Return whether the outline of a large cluster shows that no node must be fenced."""
    return outline_has_node_states(snapshot) and not any(node.unclean for node in snapshot.brief_status.nodes)


def _devices(snapshot: Snapshot, known: list[Device]) -> list[DeviceRow]:
    document = snapshot.reading.document
    rows = _device_rows(snapshot, {each.id for each in known})
    is_part = snapshot.reading.part is not None  # ACLs may hide the parameters on which the results depend.
    unsafe = set() if is_part else {fault.device.id for fault in bmc_faults(document)}
    times = [] if is_part else power_off_times(document)
    bars = [topic.subjects for topic in snapshot.brief_status.topics.values() if topic.code == _BARRED]
    return [
        DeviceRow(
            rows[device.id],
            tuple(dict.fromkeys(static_names(device))),
            is_unsafe=device.id in unsafe,
            barred_for=tuple(target for name, target in bars if name == device.id),
            power_off_times=tuple(each for each in times if each.device == device.id),
        )
        for device in known
        if device.id in rows
    ]


def _device_rows(snapshot: Snapshot, devices: set[str]) -> dict[str, Row]:
    if snapshot.is_outline:
        return {name: unloaded_row(name, "primitive") for name in devices}
    states = ResourceStates(snapshot.status)
    views = (each for top in snapshot.status.resources for each in top.primitives())
    return {each.id: states.row(each) for each in views if each.id in devices}


def _lost(snapshot: Snapshot, node: NodeView, reached_by: tuple[str, ...]) -> Lost:
    status = snapshot.brief_status
    orders = [Order("node.fence", node.name)]
    if not node.online:
        orders.insert(0, Order("node.confirm-off", node.name))
    live = snapshot.reading.live is not None and node.kind != "guest"
    return Lost(
        node.name,
        node.state,
        node.online,
        tuple(_waiting(snapshot, node.name)),
        tuple(_attempt(record) for record in _since_last_success(status, node.name)),
        reached_by,
        choices(snapshot, iter(orders if live else [])),
    )


def _waiting(snapshot: Snapshot, node: str) -> Iterator[str]:
    """Yield the failovers that are waiting for a node to be fenced."""
    for change in snapshot.summary.resources:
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
    what = "powered on" if record.action == "on" else "fenced"
    if record.device == MANUAL:
        text = f"{record.target} was manually confirmed as powered off"
    elif record.cancelled:
        text = f"{record.target} was not fenced"
    else:
        text = f"{record.target} {record.state.verb} {what}{by}"
    wanted = record.why or (f"requested by {record.client} on {record.origin}" if record.client != CLUSTER else "")
    at = record.when or record.asked
    return Attempt(record.target, at, record.state, text, "" if record.state.succeeded else record.reason, wanted)


def _reach(node: NodeView, configured: DevicesChanged) -> Reach:
    try:
        mine = levels_for(node.name, configured.levels)
    except UnreadableLevel as error:
        return Reach(node.name, node.state, (), has_levels=True, trouble=str(error))
    return Reach(node.name, node.state, fencing_device_sets(configured, node.name), has_levels=mine is not None)
