"""Prometheus metrics, named as in ha_cluster_exporter so that existing dashboards and alerts keep working.

The output uses text format 0.0.4. Each possible state has a sample of 1 or 0. Metrics that start with `pacekeeper_` are
additions.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from datetime import datetime
from email.utils import parsedate

import msgspec

from cib.document import Document
from cib.tree.location_constraints import node_locations
from cib.values.scalars import INFINITY, score_or
from crmd.messages import Disks
from heartbeat.messages import Status
from ipc.transport.safe_decoding import from_json
from manage.frontend.cib_source import ConnectionStatus
from manage.frontend.cluster_snapshot import Snapshot
from manage.health.findings.health_check_results import RESULTS, check_results
from manage.health.findings.health_finding import WELL
from manage.health.node_checks.link_status import rings, votes_needed
from manage.resources.replication.sync_states import Sync
from manage.state.status.failover_readiness import FAILOVER_STATES
from manage.state.status.fencing_attempts import failed_attempts
from manage.state.status.model import ClusterStatus, ResourceView
from manage.state.status.replication_status import WalStatus
from pengine.explain.availability_types import STATES

TYPE = "text/plain; version=0.0.4; charset=utf-8"
_KINDS = {"cluster": "member"}
"""The node types that have a different name in Pacemaker."""
_POSTGRESQL: tuple[tuple[str, str, Callable[[WalStatus], int | None]], ...] = (
    ("primary", "Whether the server runs as a primary", lambda wal: wal.role == "primary"),
    ("timeline", "The server's timeline", lambda wal: wal.timeline),
    ("receive_lag_bytes", "WAL that a standby has not received", lambda wal: wal.receive_lag_bytes),
    ("replay_lag_bytes", "WAL that a standby has not replayed", lambda wal: wal.replay_lag_bytes),
    ("replay_paused", "Whether WAL replay is paused", lambda wal: wal.is_replay_paused),
    ("blocked_commits", "Commits that are blocked by a synchronous standby", lambda wal: wal.blocked_commits),
    ("receiver_failed", "Whether an error keeps a standby from receiving WAL", lambda wal: bool(wal.receiver_error)),
)


def metrics(snapshot: Snapshot, disks: Disks | None = None) -> str:
    """Render all metrics. The cluster's state is omitted while the controller does not respond. Raises Failure."""
    contact, drbd = snapshot.contact, _drbd_resources(disks)
    is_lost = contact is not None and contact.is_lost
    lines = [
        *(() if is_lost else _cluster_state(snapshot)),
        *_family("scrape_success", "Whether the collector succeeded", _answering(contact, disks, drbd)),
        *_health(snapshot),
    ]
    if disks is not None and disks.sbd is not None:
        lines += _sbd(disks.sbd)
    if disks is not None and disks.drbd is not None:
        lines += _drbd(drbd or [], disks.split_brains)
    if contact is not None:
        text = "Time of the last response from this node's controller"
        lines += _family("pacekeeper_seen_timestamp_seconds", text, [({}, str(contact.seen))], prefix="")
    return "".join(f"{line}\n" for line in lines)


def _cluster_state(snapshot: Snapshot) -> list[str]:
    status, document, contact = snapshot.status, snapshot.reading.document, snapshot.contact
    lines = [
        *_family("corosync_quorate", "Whether the cluster is quorate", [_flag(status.summary.coordinator.quorate)]),
        *_family("pacemaker_nodes", "Node status; one sample for each state", _nodes(status)),
        *_family("pacemaker_resources", "Resource status; one sample for each state", _resources(status)),
        *_family("pacemaker_stonith_enabled", "Whether fencing is enabled", [_flag(status.summary.fencing_enabled)]),
        *_family("pacemaker_fail_count", "Failures by node and resource", _fail_counts(status)),
        *_family("pacemaker_migration_threshold", "The migration threshold by node and resource", _thresholds(status)),
        *_family("pacemaker_location_constraints", "Scores of location constraints", _locations(document)),
        *_family("pacemaker_node_attributes", "Attributes of the nodes", _attributes(status)),
        *_services(snapshot.brief_status),
        *_failover(snapshot),
        *_replication(snapshot),
        *_fencing(status),
    ]
    if contact is not None and contact.messaging is not None:
        lines += _messaging(contact.messaging, {node.name: node.id for node in status.nodes})
    if written := parsedate(document.root.get("cib-last-written", "")):
        at = datetime(*written[:6], tzinfo=snapshot.reading.zone).timestamp()
        text = "Time of the last configuration change"
        lines += _family("pacemaker_config_last_change", text, [({}, str(int(at)))], "counter")
    return lines


Sample = tuple[dict[str, str], str]
"""The labels and value of one metric sample."""


def _family(
    name: str, text: str, samples: Iterator[Sample] | list[Sample], kind: str = "gauge", prefix: str = "ha_cluster_"
) -> Iterator[str]:
    yield f"# HELP {prefix}{name} {text}"
    yield f"# TYPE {prefix}{name} {kind}"
    found = {
        ",".join(f'{label}="{_escaped(each)}"' for label, each in labels.items()): value for labels, value in samples
    }
    for labels, value in found.items():  # Each label set may appear only once.
        yield f"{prefix}{name}{{{labels}}} {value}" if labels else f"{prefix}{name} {value}"


def _escaped(text: str) -> str:
    return text.replace("\\", "\\\\").replace("\n", "\\n").replace('"', '\\"')


def _flag(holds: bool) -> Sample:
    return {}, str(int(holds))


def _score(score: int) -> str:
    return {INFINITY: "+Inf", -INFINITY: "-Inf"}.get(score, str(score))


def _nodes(status: ClusterStatus) -> Iterator[Sample]:
    for node in status.nodes:
        states = {
            "online": node.online,
            "standby": node.standby,
            "standby_onfail": node.standby_on_fail,
            "maintenance": node.maintenance,
            "pending": node.pending,
            "unclean": node.unclean,
            "shutdown": node.shutdown,
            "expected_up": node.expected_up,
            "dc": node.coordinator,
        }
        for state, holds in states.items():
            yield {"node": node.name, "type": _KINDS.get(node.kind, node.kind), "status": state}, str(int(holds))


def _attributes(status: ClusterStatus) -> Iterator[Sample]:
    for node in status.nodes:
        for attribute in node.attributes:
            yield {"node": node.name, "name": attribute.name, "value": attribute.value}, "1"


def _resources(status: ClusterStatus) -> Iterator[Sample]:
    for top in status.resources:
        clone = top.id if top.kind == "clone" else ""
        for inner in top.children if clone else (top,):
            group = inner.id.partition(":")[0] if inner.kind == "group" else ""
            for primitive in inner.primitives():
                yield from _resource(primitive, {"group": group, "clone": clone})


def _resource(resource: ResourceView, within: dict[str, str]) -> Iterator[Sample]:
    states = {
        "active": resource.is_active(everything=True),
        "orphaned": resource.orphaned,
        "blocked": resource.blocked,
        "failed": resource.failed,
        "failure_ignored": resource.failure_ignored,
    }
    for node in [each.name for each in resource.nodes] or [""]:
        labels = {
            "node": node,
            "resource": resource.id,
            "role": resource.role.lower(),
            "managed": str(resource.managed).lower(),
            "agent": resource.agent,
            **within,
        }
        for state, holds in states.items():
            yield {**labels, "status": state}, str(int(holds))


def _answering(
    contact: ConnectionStatus | None, disks: Disks | None, drbd: list[_Replicated] | None
) -> Iterator[Sample]:
    is_lost = contact is not None and contact.is_lost
    yield {"collector": "pacemaker"}, str(int(not is_lost))
    if contact is not None:
        yield {"collector": "corosync"}, str(int(not is_lost and contact.messaging is not None))
    if disks is not None and disks.sbd is not None:
        yield {"collector": "sbd"}, "1"
    if disks is not None and disks.drbd is not None:
        yield {"collector": "drbd"}, str(int(drbd is not None))


def _messaging(status: Status, ids: dict[str, str]) -> Iterator[str]:
    quorum, view, own_id = status.quorum, status.view, ids.get(status.node, "0")
    votes = {
        "expected_votes": quorum.expected,
        "highest_expected": quorum.expected,
        "total_votes": quorum.votes,
        "quorum": votes_needed(quorum),
    }
    yield from _family("corosync_quorum_votes", "Votes", [({"type": kind}, str(n)) for kind, n in votes.items()])
    members: list[Sample] = [
        ({"node_id": ids.get(name, "0"), "node": name, "local": str(name == status.node).lower()}, "1")
        for name in (view.names if view else ())
    ]
    yield from _family("corosync_member_votes", "The votes of each member", members)
    found, ring_id = rings(status), f"{own_id}.{view.number if view else 0}"
    well: list[Sample] = [
        ({"ring_id": ring_id, "node_id": own_id, "number": str(n), "address": ring.address}, str(int(not ring.silent)))
        for n, ring in enumerate(found)
    ]
    yield from _family("corosync_rings", "Whether all members are reachable on a link", well)
    faulty = sum(bool(ring.silent) for ring in found)
    yield from _family(
        "corosync_ring_errors", "The number of links on which a member is unreachable", [({}, str(faulty))]
    )


def _services(status: ClusterStatus) -> Iterator[str]:
    states = (
        ({"service": each.name, "state": state}, str(int(state == each.state)))
        for each in status.services
        for state in STATES
    )
    yield from _family("service_state", "Service status; one sample for each state", states, prefix="pacekeeper_")
    wanted = (each for each in status.services if each.is_expected)
    served = (({"service": each.name}, str(int(each.is_served))) for each in wanted)
    text = "Whether a service is available; omitted for services that were stopped on request or whose state is unknown"
    yield from _family("service_served", text, served, prefix="pacekeeper_")
    parts = zip(("admin_epoch", "epoch", "num_updates"), status.summary.state.split("."), strict=False)
    text = "The CIB version on which these metrics are based"
    yield from _family("state", text, (({"part": part}, number) for part, number in parts), prefix="pacekeeper_")


def _health(snapshot: Snapshot) -> Iterator[str]:
    findings = [] if snapshot.contact is not None and snapshot.contact.is_lost else snapshot.findings
    # Alert rules treat `not-run` as a fault, so a check that only reports its permanent limits has no samples.
    limited = {each.check for each in findings if each.level != WELL}
    limited -= {each.check for each in findings if each.is_notable}
    checks = [each for each in check_results(findings) if each.name not in limited]
    results = (
        ({"check": each.name, "result": result}, str(int(result == each.result)))
        for each in checks
        for result in RESULTS.values()
    )
    yield from _family(
        "health_check",
        "Health check status; one sample for each check and possible result",
        results,
        prefix="pacekeeper_",
    )
    times = (({"check": each.name}, str(each.checked_at)) for each in checks if each.checked_at)
    text = "Timestamp of the oldest data on which the result of a background health check is based"
    yield from _family("health_check_timestamp_seconds", text, times, prefix="pacekeeper_")
    problems = Counter(
        (each.code, RESULTS[each.level], each.node, next(iter(each.resources), ""))
        for each in findings
        if each.level != WELL
    )
    labels = ("code", "result", "node", "resource")
    counts = ((dict(zip(labels, values, strict=True)), str(count)) for values, count in problems.items())
    yield from _family(
        "health_findings", "The number of health check findings that did not pass", counts, prefix="pacekeeper_"
    )


def _failover(snapshot: Snapshot) -> Iterator[str]:
    services = snapshot.failover.values()
    states = (
        ({"service": each.service, "state": state}, str(int(state == each.state)))
        for each in services
        for state in FAILOVER_STATES
    )
    text = "Failover readiness of a running service; one sample for each state"
    yield from _family("service_failover", text, states, prefix="pacekeeper_")
    counts = (
        ({"service": each.service, "state": state}, str(len(nodes)))
        for each in services
        for state, nodes in (("ready", each.ready), ("not-checked", each.not_checked), ("blocked", each.blocked))
    )
    text = "The number of a service's failover nodes in each state"
    yield from _family("service_failover_nodes", text, counts, prefix="pacekeeper_")


def _replication(snapshot: Snapshot) -> Iterator[str]:
    replicas = [({"resource": each.resource, "node": each.node}, each) for each in snapshot.replication]
    states = (({**labels, "state": state}, str(int(state == each.sync))) for labels, each in replicas for state in Sync)
    text = "Replication state of a database instance; one sample for each state"
    yield from _family("replication_state", text, states, prefix="pacekeeper_")
    for name, text, value_of in _POSTGRESQL:
        values = ((labels, value_of(each.wal)) for labels, each in replicas if each.wal is not None)
        samples = ((labels, str(int(value))) for labels, value in values if value is not None)
        yield from _family(name, text, samples, prefix="pacekeeper_postgresql_")


def _fencing(status: ClusterStatus) -> Iterator[str]:
    failed = Counter[str]()
    for attempts in failed_attempts(status.fencing):
        if not attempts.overcome:
            failed[attempts.newest.target.lower()] += len(attempts.failed)
    samples = (({"node": node.name}, str(failed[node.name.lower()])) for node in status.nodes)
    text = "Failed attempts in a node's fencing history; 0 once the node has been fenced"
    yield from _family("fencing_failures", text, samples, prefix="pacekeeper_")


def _fail_counts(status: ClusterStatus) -> Iterator[Sample]:
    for node, histories in status.history:
        for history in histories:
            yield {"node": node.name, "resource": history.resource}, _score(history.fail_count)


def _thresholds(status: ClusterStatus) -> Iterator[Sample]:
    for node, histories in status.history:
        for history in histories:
            yield {"node": node.name, "resource": history.resource}, str(history.threshold)


def _locations(document: Document) -> Iterator[Sample]:
    """Yield the scores of location constraints that name a node. Rule-based constraints have no single score."""
    section = document.section("constraints")
    for each in node_locations(section if section is not None else ()):
        if each.score:
            labels = {"constraint": each.id, "node": each.node, "resource": each.resource, "role": each.role.lower()}
            yield labels, _score(score_or(each.score))


def _sbd(disks: dict[str, dict[str, int]]) -> Iterator[str]:
    states = (({"device": disk, "status": "healthy" if found else "unhealthy"}, "1") for disk, found in disks.items())
    yield from _family("sbd_devices", "SBD devices and whether they are readable", states)
    timeouts = (
        ({"device": disk, "type": name}, str(found[name]))
        for disk, found in disks.items()
        for name in ("watchdog", "msgwait")
        if name in found
    )
    yield from _family("sbd_timeouts", "The timeouts stored on each SBD device, in seconds", timeouts)


class _Volume(msgspec.Struct, rename="kebab"):
    volume: int
    disk_state: str = ""
    quorum: bool = False
    written: int = 0
    read: int = 0
    al_writes: int = 0
    bm_writes: int = 0
    upper_pending: int = 0
    lower_pending: int = 0


class _PeerVolume(msgspec.Struct, rename="kebab"):
    volume: int
    peer_disk_state: str = ""
    percent_in_sync: float = 0
    received: int = 0
    sent: int = 0
    pending: int = 0
    unacked: int = 0


class _Peer(msgspec.Struct, rename={"node": "peer-node-id", "role": "peer-role"}):
    node: int
    role: str = ""
    peer_devices: tuple[_PeerVolume, ...] = ()


class _Replicated(msgspec.Struct):
    """A DRBD resource as reported by `drbdsetup status --json`."""

    name: str
    role: str = ""
    devices: tuple[_Volume, ...] = ()
    connections: tuple[_Peer, ...] = ()


_OF_VOLUMES = {
    "written": "KiB written",
    "read": "KiB read",
    "al_writes": "Writes to the activity log",
    "bm_writes": "Writes to the bitmap",
    "upper_pending": "I/O requests that DRBD has not answered yet",
    "lower_pending": "DRBD I/O requests that the local disk has not answered yet",
    "quorum": "Whether the volume has DRBD quorum",
}
_OF_PEERS = {
    "sync": ("percent_in_sync", "Percentage of the volume that is in sync"),
    "received": ("received", "KiB received"),
    "sent": ("sent", "KiB sent"),
    "pending": ("pending", "Requests that the DRBD peer has not answered yet"),
    "unacked": ("unacked", "Requests from the DRBD peer that are not yet acknowledged"),
}


def _drbd_resources(disks: Disks | None) -> list[_Replicated] | None:
    """Parse the DRBD status. Return None if it is missing or invalid."""
    try:
        return from_json(disks.drbd or b"", list[_Replicated]) if disks is not None else None
    except msgspec.DecodeError:
        return None


def _drbd(resources: list[_Replicated], split_brains: tuple[str, ...]) -> Iterator[str]:
    volumes = [({"resource": r.name, "volume": str(each.volume)}, r, each) for r in resources for each in r.devices]
    states = (({**of, "role": r.role, "disk_state": each.disk_state.lower()}, "1") for of, r, each in volumes)
    yield from _family("drbd_resources", "DRBD volumes with their role and disk state", states)
    for name, text in _OF_VOLUMES.items():
        yield from _family(f"drbd_{name}", text, ((of, str(int(getattr(each, name)))) for of, _, each in volumes))
    peers = [
        ({"resource": r.name, "peer_node_id": str(peer.node), "volume": str(each.volume)}, peer, each)
        for r in resources
        for peer in r.connections
        for each in peer.peer_devices
    ]
    states = (
        ({**of, "peer_role": peer.role, "peer_disk_state": each.peer_disk_state.lower()}, "1")
        for of, peer, each in peers
    )
    yield from _family("drbd_connections", "DRBD peer volumes with their role and disk state", states)
    for name, (field, text) in _OF_PEERS.items():
        yield from _family(f"drbd_connections_{name}", text, ((of, str(getattr(each, field))) for of, _, each in peers))
    split = (name.rpartition("-") for name in split_brains)
    found = (({"resource": resource, "volume": volume}, "1") for resource, _, volume in split if resource)
    yield from _family("drbd_split_brain", "Split brains recorded by the DRBD handler", found)
