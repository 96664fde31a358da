"""Renders the metrics of the cluster, its services and its health."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from datetime import datetime
from email.utils import parsedate

from cib.document import Document
from cib.tree.location_constraints import node_locations
from cib.values.scalars import INFINITY, score_or
from console.metrics.disks import DrbdResource, drbd_metrics, read_drbd_status, sbd_metrics
from console.metrics.text_format import Sample, family, flag
from crmd.messages import Disks
from heartbeat.messages import Status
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
    contact, drbd = snapshot.contact, read_drbd_status(disks)
    is_lost = contact is not None and contact.is_lost
    lines = [
        *(() if is_lost else _cluster_state(snapshot)),
        *family("scrape_success", "Whether the collector succeeded", _answering(contact, disks, drbd)),
        *_health(snapshot),
    ]
    if disks is not None and disks.sbd is not None:
        lines += sbd_metrics(disks.sbd)
    if disks is not None and disks.drbd is not None:
        lines += drbd_metrics(drbd or [], disks.split_brains)
    if contact is not None:
        text = "Time of the last response from this node's controller"
        lines += family("pacekeeper_seen_timestamp_seconds", text, [({}, str(contact.seen))], prefix="")
    return "".join(f"{line}\n" for line in lines)


def _cluster_state(snapshot: Snapshot) -> list[str]:
    status, document, contact = snapshot.status, snapshot.reading.document, snapshot.contact
    lines = [
        *family("corosync_quorate", "Whether the cluster is quorate", [flag(status.summary.coordinator.quorate)]),
        *family("pacemaker_nodes", "Node status; one sample for each state", _nodes(status)),
        *family("pacemaker_resources", "Resource status; one sample for each state", _resources(status)),
        *family("pacemaker_stonith_enabled", "Whether fencing is enabled", [flag(status.summary.fencing_enabled)]),
        *family("pacemaker_fail_count", "Failures by node and resource", _fail_counts(status)),
        *family("pacemaker_migration_threshold", "The migration threshold by node and resource", _thresholds(status)),
        *family("pacemaker_location_constraints", "Scores of location constraints", _locations(document)),
        *family("pacemaker_node_attributes", "Attributes of the nodes", _attributes(status)),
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
        lines += family("pacemaker_config_last_change", text, [({}, str(int(at)))], "counter")
    return lines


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
    contact: ConnectionStatus | None, disks: Disks | None, drbd: list[DrbdResource] | None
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
    yield from family("corosync_quorum_votes", "Votes", [({"type": kind}, str(n)) for kind, n in votes.items()])
    members: list[Sample] = [
        ({"node_id": ids.get(name, "0"), "node": name, "local": str(name == status.node).lower()}, "1")
        for name in (view.names if view else ())
    ]
    yield from family("corosync_member_votes", "The votes of each member", members)
    found, ring_id = rings(status), f"{own_id}.{view.number if view else 0}"
    well: list[Sample] = [
        ({"ring_id": ring_id, "node_id": own_id, "number": str(n), "address": ring.address}, str(int(not ring.silent)))
        for n, ring in enumerate(found)
    ]
    yield from family("corosync_rings", "Whether all members are reachable on a link", well)
    faulty = sum(bool(ring.silent) for ring in found)
    yield from family(
        "corosync_ring_errors", "The number of links on which a member is unreachable", [({}, str(faulty))]
    )


def _services(status: ClusterStatus) -> Iterator[str]:
    states = (
        ({"service": each.name, "state": state}, str(int(state == each.state)))
        for each in status.services
        for state in STATES
    )
    yield from family("service_state", "Service status; one sample for each state", states, prefix="pacekeeper_")
    wanted = (each for each in status.services if each.is_expected)
    served = (({"service": each.name}, str(int(each.is_served))) for each in wanted)
    text = "Whether a service is available; omitted for services that were stopped on request or whose state is unknown"
    yield from family("service_served", text, served, prefix="pacekeeper_")
    parts = zip(("admin_epoch", "epoch", "num_updates"), status.summary.state.split("."), strict=False)
    text = "The CIB version on which these metrics are based"
    yield from family("state", text, (({"part": part}, number) for part, number in parts), prefix="pacekeeper_")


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
    yield from family(
        "health_check",
        "Health check status; one sample for each check and possible result",
        results,
        prefix="pacekeeper_",
    )
    times = (({"check": each.name}, str(each.checked_at)) for each in checks if each.checked_at)
    text = "Timestamp of the oldest data on which the result of a background health check is based"
    yield from family("health_check_timestamp_seconds", text, times, prefix="pacekeeper_")
    problems = Counter(
        (each.code, RESULTS[each.level], each.node, next(iter(each.resources), ""))
        for each in findings
        if each.level != WELL
    )
    labels = ("code", "result", "node", "resource")
    counts = ((dict(zip(labels, values, strict=True)), str(count)) for values, count in problems.items())
    yield from family(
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
    yield from family("service_failover", text, states, prefix="pacekeeper_")
    counts = (
        ({"service": each.service, "state": state}, str(len(nodes)))
        for each in services
        for state, nodes in (("ready", each.ready), ("not-checked", each.not_checked), ("blocked", each.blocked))
    )
    text = "The number of a service's failover nodes in each state"
    yield from family("service_failover_nodes", text, counts, prefix="pacekeeper_")


def _replication(snapshot: Snapshot) -> Iterator[str]:
    replicas = [({"resource": each.resource, "node": each.node}, each) for each in snapshot.replication]
    states = (({**labels, "state": state}, str(int(state == each.sync))) for labels, each in replicas for state in Sync)
    text = "Replication state of a database instance; one sample for each state"
    yield from family("replication_state", text, states, prefix="pacekeeper_")
    for name, text, value_of in _POSTGRESQL:
        values = ((labels, value_of(each.wal)) for labels, each in replicas if each.wal is not None)
        samples = ((labels, str(int(value))) for labels, value in values if value is not None)
        yield from family(name, text, samples, prefix="pacekeeper_postgresql_")


def _fencing(status: ClusterStatus) -> Iterator[str]:
    failed = Counter[str]()
    for attempts in failed_attempts(status.fencing):
        if not attempts.overcome:
            failed[attempts.newest.target.lower()] += len(attempts.failed)
    samples = (({"node": node.name}, str(failed[node.name.lower()])) for node in status.nodes)
    text = "Failed attempts in a node's fencing history; 0 once the node has been fenced"
    yield from family("fencing_failures", text, samples, prefix="pacekeeper_")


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
