"""What is the matter with nodes and their fencing."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from manage.ground.durations import in_words
from manage.ground.remedy import Remedy, remedy
from manage.status.change_words import switched_on
from manage.status.fencing_attempts import Attempts
from manage.status.finding import REMEMBERED_S, RISK, WRONG, Finding
from manage.status.model import ClusterStatus, FencingView, NodeView

_CLASSIC = {
    "peer is no longer part of the cluster": "nothing was heard from it any more (power, a crash, or all its links)",
    "peer process is no longer available": "its controller had ended and did not come back in time",
}
"""What Pacemaker's scheduler says of a node, and what had happened."""


def about_nodes(status: ClusterStatus, attempts: dict[str, Attempts], told: set[str]) -> Iterator[Finding]:
    """`told`: those of which more is known than that they are missing."""
    for node in status.nodes:
        if node.name in told:
            continue
        trouble = _trouble(node, status, attempts.get(node.name.lower()))
        if trouble is not None:
            yield replace(trouble, node=node.name)


def about_fenced_nodes(status: ClusterStatus) -> Iterator[Finding]:
    """Nodes that run again: why they went down may happen once more."""
    for node in status.nodes:
        record = next((each for each in status.fencing if _has_fenced(each, node)), None)
        if record is None or not node.online or node.unclean or not record.why:
            continue
        if status.summary.updated - record.when < REMEMBERED_S:
            way = remedy("stonith_admin --cleanup -H", node.name, text="{} forgets it")
            yield Finding(RISK, f"node {node.name} {_was_fenced(record, status)}", way)


def about_fencing(status: ClusterStatus, attempts: dict[str, Attempts]) -> Iterator[Finding]:
    # The controller's own sentence says more.
    if not status.summary.fencing_enabled and not any("fencing is off" in each.lower() for each in status.advice):
        yield Finding(
            RISK, "fencing is off: shared data may be damaged when a node is lost", remedy("crm help", "fencing")
        )
    nodes = {node.name.lower(): node for node in status.nodes}
    for target, each in attempts.items():
        node = nodes.get(target)
        if nodes and (node is None or node.unclean):
            continue  # it was removed, and nothing waits for its fencing; or that is told of the node
        # A node that is there again waits for nothing, but the next attempt may fail as well.
        level = RISK if node is not None and node.online else WRONG
        way = remedy("stonith_admin --cleanup -H", each.newest.target, text="once that is mended {} forgets it")
        yield Finding(level, _failed(each), way)


def _trouble(node: NodeView, status: ClusterStatus, attempts: Attempts | None) -> Finding | None:
    name = f"{node.label.replace('Node', ' node').strip().lower() if node.kind != 'cluster' else 'node'} {node.name}"
    failed = f"; {_failed(attempts)}" if attempts is not None else ""
    is_fenced_now = attempts is None and status.summary.fencing_enabled and status.summary.coordinator.quorate
    if node.unclean and node.online:
        stops = [each for each in status.failures if (each.node, each.task) == (node.name, "stop")]
        why = f"{stops[0].resource} could not be stopped there" if stops else "its controller is gone"
        text = f"{name} has to be fenced: {why}{failed}"
        return Finding(WRONG, text, remedy("crm node fence", node.name), is_mending=is_fenced_now)
    if node.unclean:
        return Finding(
            WRONG,
            f"{name} is lost and not fenced yet{failed}",
            Remedy("crm node clearstate", (node.name,), "if it is off, 'crm node clearstate' says so"),
            is_mending=is_fenced_now,
        )
    standby = switched_on("standby", node.name)
    if not node.online:
        # Who has a history has been a member since.
        fenced = None if node.has_history else next((each for each in status.fencing if _has_fenced(each, node)), None)
        if fenced is None and node.expected_up:
            text = "see whether it has power and network; if so, 'crm cluster start' on it"
            way = Remedy("crm cluster start", (node.name,), text)
            return Finding(WRONG, f"{name} is lost: nothing is heard from it any more", way)
        if fenced is None and node.standby:  # as while it is patched
            way = Remedy("crm cluster start", (node.name,), "'crm cluster start' on it")
            return Finding(RISK, f"{name} is in standby, and was stopped in good order", way, deed=standby)
        text = f"{name} is offline{f'; it {_was_fenced(fenced, status)}' if fenced is not None else ''}"
        return Finding(WRONG, text, Remedy("crm cluster start", (node.name,), "'crm cluster start' on it"))
    if node.pending:
        return Finding(RISK, f"{name} is joining")
    if node.standby_on_fail:
        return Finding(
            WRONG, f"{name} is in standby because something failed there", remedy("crm node online", node.name)
        )
    if node.standby:
        return Finding(RISK, f"{name} is in standby", remedy("crm node online", node.name), deed=standby)
    if node.maintenance:
        text, deed = f"{name} is in maintenance: nothing is watched there", switched_on("maintenance", node.name)
        return Finding(RISK, text, remedy("crm node ready", node.name), deed=deed)
    if node.health_colour != "green":
        return Finding(RISK, f"{name} has bad health ({node.health_colour})")
    return None


def _has_fenced(record: FencingView, node: NodeView) -> bool:
    return record.has_fenced and record.target.lower() == node.name.lower()


def _was_fenced(record: FencingView, status: ClusterStatus) -> str:
    ago = f" {in_words(max(0, status.summary.updated - record.when))} ago" if record.when else ""
    return f"was fenced{ago}{f': {_CLASSIC.get(record.why, record.why)}' if record.why else ''}"


def _failed(attempts: Attempts) -> str:
    newest, times = attempts.newest, len(attempts.failed)
    how_often = f" {times} times" if times > 1 else ""
    return f"fencing of {newest.target} has failed{how_often} ({newest.reason or 'no reason was told'})"
