"""Health findings about nodes, quorum and past fencing operations."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from manage.common.durations import human_duration
from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import REMEMBERED_S, RISK, UNSEEN, WRONG, Finding
from manage.state.status.config_change_summary import label_for_enabling
from manage.state.status.fencing_attempts import Attempts
from manage.state.status.model import ClusterStatus, FencingView, NodeView
from manage.state.status.stopped_resources import StoppedResources, listed, newest_failure

END_MAINTENANCE = advise("When the work is finished, end maintenance mode", "crm maintenance off")
SHOW_MEMBERSHIP = advise("Check which nodes and links are up", "heartbeat status")
SET_UP_FENCING = advise("Configure a fencing device", "crm cluster fence-setup")
_PACEMAKER_REASONS = {
    "peer is no longer part of the cluster": "it stopped sending heartbeats (power loss, crash or network failure)",
    "peer process is no longer available": "its controller exited and did not restart in time",
}
"""Explanations of the fencing reasons that the scheduler words exactly as Pacemaker does."""
_FENCING_REASONS = {
    "cluster": "its controller is not running",
    "remote": "no cluster node can reach it",
    "guest": "it has failed",
}


def cut_off_nodes(status: ClusterStatus) -> list[str]:
    """Return the nodes that became unreachable when this partition lost quorum.

    They may still be running the services.
    """
    if status.summary.coordinator.quorate or status.summary.quorum_policy == "ignore":
        return []
    if not any(each.online for each in status.nodes):
        return []
    return [each.name for each in status.nodes if each.missing and each.kind == "cluster"]


def about_quorum(status: ClusterStatus, idle: list[StoppedResources], cut_off: list[str]) -> Iterator[Finding]:
    """Yield a health finding if the cluster has no DC, and another if it has no quorum.

    The quorum finding names the resources that cannot run without quorum.
    """
    if not status.summary.coordinator.name:
        yield Finding.of(
            WRONG, "quorum.no-dc", "there is no DC", "the cluster cannot manage resources", remedy=SHOW_MEMBERSHIP
        )
    if status.summary.coordinator.quorate:
        return
    stopped = [name for each in idle if each.for_quorum for name in each.names]
    effect = f", so {listed(stopped)} cannot run" if stopped else ""
    summary = f"there is no quorum (no-quorum-policy {status.summary.quorum_policy}){effect}"
    if not cut_off:
        yield Finding.of(WRONG, "quorum.lost", summary, remedy=SHOW_MEMBERSHIP)
        return
    here = listed([each.name for each in status.nodes if each.online and each.kind == "cluster"])
    yield Finding.of(
        WRONG,
        "quorum.partitioned",
        f"{summary} on {here}",
        f"this partition cannot reach {listed(cut_off)}, where the services may still be running",
        remedy=advise("Check the services on those nodes, then check this node's links", "heartbeat status"),
        facts={"nodes": tuple(cut_off)},
    )


def about_nodes(status: ClusterStatus, attempts: Mapping[str, Attempts], explained: set[str]) -> Iterator[Finding]:
    """Yield a health finding for each node that cannot run resources.

    The nodes in `explained` are skipped, because another finding already covers them.
    """
    for node in status.nodes:
        if node.online or node.name not in explained:
            problem = _problem(node, status, attempts.get(node.name.lower()))
            if problem is not None:
                yield replace(problem, node=node.name)


def about_fenced_nodes(status: ClusterStatus) -> Iterator[Finding]:
    """Yield a health finding for each node that was fenced recently and has rejoined.

    The problem that caused the fencing may occur again.
    """
    for node in status.nodes:
        record = _last_fencing(status, node)
        if record is None or not node.online or node.unclean or not record.why:
            continue
        if status.summary.updated - record.when < REMEMBERED_S:
            summary, advice = f"node {node.name} {_was_fenced(record, status)}", _clear_history(node.name)
            yield Finding.of(RISK, "failures.node-fenced", summary, _reason(record), remedy=advice, node=node.name)


def about_fencing(status: ClusterStatus, attempts: Mapping[str, Attempts], option: str) -> Iterator[Finding]:
    """Yield health findings about disabled fencing and failed fencing attempts.

    Failed attempts are reported here only if the target node is no longer unclean. `option` is the name of the cluster
    option that enables fencing.
    """
    if not status.summary.fencing_enabled:
        cause = "a node or network failure can cause split brain and corrupt shared data"
        advice = SET_UP_FENCING
        if any(each.agent.startswith("stonith:") for top in status.resources for each in top.primitives()):
            risk = "Nodes whose state is unknown will be fenced at once."
            advice = advise("Enable fencing", "crm configure property", f"{option}=true", risk=risk)
        yield Finding.of(RISK, "fencing.disabled", "fencing is disabled", cause, remedy=advice)
    nodes = {node.name.lower(): node for node in status.nodes}
    for target, each in attempts.items():
        node = nodes.get(target)
        if nodes and (node is None or node.unclean):
            continue  # The node was removed, or its own finding includes the attempts.
        level, name = RISK if node is not None and node.online else WRONG, each.newest.target
        yield Finding.of(level, "fencing.failed", _failed(each), remedy=_clear_history(name), node=name)


def _clear_history(node: str) -> Remedy:
    return advise("Fix the cause, then clear the fencing history", "stonith_admin --cleanup -H", node)


def _problem(node: NodeView, status: ClusterStatus, attempts: Attempts | None) -> Finding | None:
    name = f"node {node.name}" if node.kind == "cluster" else f"{node.kind} node {node.name}"
    is_lost = node.unclean and node.kind == "remote" and not (node.is_new and newest_failure(status, node.name) is None)
    if node.kind != "cluster" and not node.online and not is_lost:
        return _unconnected(node, name, status)
    if node.unclean:
        return _unclean(node, name, status, attempts)
    if not node.online:
        return _offline(node, name, status)
    if node.pending:
        return Finding.of(RISK, "nodes.joining", f"{name} is joining")
    if node.standby_on_fail:
        advice = advise("Fix the cause, then clear the node's failures", "crm_resource --cleanup --node", node.name)
        summary = f"{name} is in standby because an operation with on-fail=standby failed"
        return Finding.of(WRONG, "nodes.standby-on-fail", summary, remedy=advice)
    if node.standby:
        advice, deed = (
            advise("Bring the node online", "crm node online", node.name),
            label_for_enabling("standby", node.name),
        )
        return Finding.of(RISK, "nodes.standby", f"{name} is in standby", remedy=advice, deed=deed)
    if node.maintenance:
        advice = advise("When the work is finished, end the maintenance", "crm node ready", node.name)
        summary, deed = f"{name} is in maintenance", label_for_enabling("maintenance", node.name)
        return Finding.of(
            RISK,
            "nodes.maintenance",
            summary,
            "the node's resources are not monitored or recovered",
            remedy=advice,
            deed=deed,
        )
    if node.health_colour != "green":
        summary = f"{name} is unhealthy (node health is {node.health_colour})"
        return Finding.of(RISK, "nodes.unhealthy", summary, facts={"color": node.health_colour})
    return None


def _unclean(node: NodeView, name: str, status: ClusterStatus, attempts: Attempts | None) -> Finding:
    failed = _failed(attempts) if attempts is not None else ""
    is_being_fenced = attempts is None and status.summary.fencing_enabled and status.summary.allows_fencing
    if node.online:
        stops = [each for each in status.failures if (each.node, each.task) == (node.name, "stop")]
        reason = f"{stops[0].resource} failed to stop on it" if stops else _FENCING_REASONS[node.kind]
        risk = f"Fencing terminates all processes on {node.name} at once, and unwritten data is lost."
        advice = advise("Fence the node", "crm node fence", node.name, risk=risk)
        summary, cause = f"{name} has to be fenced", f"{reason}; {failed}" if failed else reason
        return Finding.of(WRONG, "nodes.needs-fencing", summary, cause, remedy=advice, is_mending=is_being_fenced)
    advice = advise(
        f"Make sure that {node.name} is powered off, then declare it down",
        "crm node clearstate",
        node.name,
        risk=f"If {node.name} is declared down while it is running, its resources run twice and can corrupt data.",
    )
    summary = f"{name} is not responding and may still be running"
    finding = Finding.of(WRONG, "nodes.unfenced", summary, failed, remedy=advice, is_mending=is_being_fenced)
    return replace(finding, text=f"{name} is lost and not fenced yet{f'; {failed}' if failed else ''}")


def _offline(node: NodeView, name: str, status: ClusterStatus) -> Finding:
    start = advise("Start the cluster software", "crm cluster start", node.name, on=node.name)
    if fenced := _fenced_since_membership(status, node):
        instruction = "Check that it has power, then start the cluster software"
        advice = advise(instruction, "crm cluster start", node.name, on=node.name)
        finding = Finding.of(WRONG, "nodes.fenced", f"{name} is offline", fenced, remedy=advice)
        return replace(finding, text=f"{finding.summary}; {fenced}")
    if node.missing:
        instruction = "Check its power and network, then start the cluster software"
        advice = advise(instruction, "crm cluster start", node.name, on=node.name)
        return Finding.of(WRONG, "nodes.lost", f"{name} is lost", "it stopped sending heartbeats", remedy=advice)
    if node.standby:
        summary, deed = f"{name} is in standby and was shut down cleanly", label_for_enabling("standby", node.name)
        return Finding.of(RISK, "nodes.stopped-in-standby", summary, remedy=start, deed=deed)
    return Finding.of(WRONG, "nodes.offline", f"{name} is offline", remedy=start)


def _unconnected(node: NodeView, name: str, status: ClusterStatus) -> Finding | None:
    """Produce the health finding for a disconnected remote or guest node.

    A guest node that is stopped gets no finding here, because the resource checks cover it.
    """
    if node.is_unwanted or (node.kind == "guest" and not node.absent):
        return None
    failure = newest_failure(status, node.name)
    if status.summary.maintenance_mode and node.is_new and failure is None and not node.absent:
        summary, cause = (
            f"the state of {name} is unknown",
            ("the cluster connects to this remote node when maintenance mode ends"),
        )
        return Finding.of(UNSEEN, "nodes.awaits-maintenance-end", summary, cause, remedy=END_MAINTENANCE)
    if node.is_connecting:
        summary, cause = f"{name} is not responding", "a member is trying to connect to this remote node"
        return Finding.of(WRONG, "nodes.connecting", summary, cause, is_mending=True)
    if node.unclean:
        summary = f"{name} is not connected yet"
        return Finding.of(WRONG, "nodes.connecting", summary, is_mending=status.summary.coordinator.quorate)
    cause = node.absent or _fenced_since_membership(status, node) or (failure.cause if failure is not None else "")
    if node.absent:
        advice = advise("Start the remote daemon", "systemctl start", "pacekeeper-remoted", on=node.name)
    elif cause:
        instruction = f"Check that pacekeeper-remoted runs on {node.name} and that its port is reachable, then retry"
        advice = advise(instruction, "crm resource cleanup", node.name)
    else:
        advice = advise("Show the reason", "crm explain", node.name)
    level = RISK if node.standby and node.absent else WRONG
    return Finding.of(level, "nodes.disconnected", f"{name} is offline", cause, remedy=advice)


def _last_fencing(status: ClusterStatus, node: NodeView) -> FencingView | None:
    return next((each for each in status.fencing if each.has_fenced and each.target.lower() == node.name.lower()), None)


def _fenced_since_membership(status: ClusterStatus, node: NodeView) -> str:
    """Describe the most recent fencing of a node.

    Return an empty string if the node has rejoined since or was never fenced.
    """
    record = None if node.has_history else _last_fencing(status, node)
    return "" if record is None else f"it {_was_fenced(record, status)}{f': {_reason(record)}' if record.why else ''}"


def _was_fenced(record: FencingView, status: ClusterStatus) -> str:
    return (
        f"was fenced {human_duration(max(0, status.summary.updated - record.when))} ago"
        if record.when
        else "was fenced"
    )


def _reason(record: FencingView) -> str:
    return _PACEMAKER_REASONS.get(record.why, record.why)


def _failed(attempts: Attempts) -> str:
    newest, times = attempts.newest, len(attempts.failed)
    how_often = f" {times} times" if times > 1 else ""
    return f"fencing of {newest.target} has failed{how_often} ({newest.reason or 'no reason was reported'})"
