"""Converts a snapshot to the plain values from which the first screen is drawn."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from crmd.incidents.records import Incident
from crmsh.full_screen.text import Span
from crmsh.full_screen.views import TableRow
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.health_findings import Trouble, health
from manage.frontend.view_models.incidents import last_incidents
from manage.frontend.view_models.last_operations import events as last_operations
from manage.frontend.view_models.nodes import nodes
from manage.frontend.view_models.overview import overview
from manage.frontend.view_models.resources import ResourceStates, collapsed_fence_devices
from manage.frontend.view_models.services import ServiceRow, service_table
from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.state.status.display_words import URGENCY, node_names
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.model import ClusterStatus, ResourceView
from manage.state.status.service_text import clock
from pengine.causes.incident_events import Code

SERVICE_COLUMNS = ("SERVICE", "STATE", "NODE", "FAILOVER", "DETAILS")
NODE_COLUMNS = ("NODE", "STATE", "TYPE", "RESOURCES", "DETAILS")


class Progress(Struct, frozen=True):
    """A failover, recovery or planned change that is in progress."""

    label: str
    began: int
    """Seconds since the epoch."""
    services_down: int


class Dashboard(Struct, frozen=True):
    """The cluster's state for display. It does not refer to the CIB, which the worker thread keeps changing."""

    name: str
    quorate: bool
    dc: str
    online: int
    voters: int
    summary: Span
    problems: list[Trouble]
    services: list[TableRow]
    nodes: list[TableRow]
    replication: list[Span]
    events: list[Span]
    progress: Progress | None
    status: ClusterStatus
    is_outdated: bool


def dashboard(snapshot: Snapshot, previous: Dashboard | None = None) -> Dashboard:
    """Return the dashboard. Raises Failure.

    Quorum and membership come from the controller, because nothing updates the CIB while there is no DC.
    """
    head, state = overview(snapshot), snapshot.reading.cluster
    return Dashboard(
        name=head.name,
        quorate=state.quorate if state else head.quorate,
        dc=state.dc if state else head.coordinator,
        online=len(state.members if state else head.members),
        voters=head.nodes,
        summary=Span(head.sentence, head.tone),
        problems=[each for each in health(snapshot).findings if each.level in (WRONG, RISK)],
        services=sorted(_service_rows(snapshot), key=urgency),
        nodes=list(_node_rows(snapshot)),
        replication=replication(snapshot),
        events=recent_events(snapshot),
        progress=_progress(snapshot, previous.progress if previous and not previous.is_outdated else None),
        status=snapshot.brief_status,
        is_outdated=snapshot.contact is not None and snapshot.contact.is_lost,
    )


def urgency(row: TableRow) -> int:
    """Return a sort key that puts the services or nodes with problems first."""
    return URGENCY[row.cells[1].style]


def _service_rows(snapshot: Snapshot) -> Iterator[TableRow]:
    """Yield the services, followed by the other resources. The healthy fence devices share the last row."""
    status = snapshot.brief_status
    states, views = ResourceStates(status), {view.id: view for view in snapshot.listing.resources}
    for row in service_table(snapshot):
        name = row.service.name
        tops = [views.pop(each) for each in row.service.resources if each in views]
        members = [each for top in tops for each in _members(top) if each is not top or len(tops) > 1]
        children = tuple(_resource_row(each, states, name) for each in members)
        yield TableRow(name, name, _cells(row, snapshot.failover.get(name)), children)
    devices = tuple(_resource_row(views.pop(each.id), states) for each in collapsed_fence_devices(snapshot.listing))
    yield from (_resource_row(view, states) for view in views.values() if not view.internal)
    if devices:
        names = Span(", ".join(each.name for each in devices))
        cells = Span(f"{len(devices)} fence devices"), Span("running", WELL), Span(""), Span(""), names
        yield TableRow("fence devices", "", cells, devices)


def _members(view: ResourceView) -> list[ResourceView]:
    return [each for each in view.primitives() if each.nodes or not each.orphaned]


def _cells(row: ServiceRow, failover: ServiceFailover | None) -> tuple[Span, ...]:
    obstacles = (each.text for each in (failover.reasons if failover else ()) if each.effect == "blocks")
    return (
        Span(row.service.name),
        Span(row.state.label, row.state.level),
        Span(row.location or "-"),
        Span(*row.failover) if row.failover else Span("-"),
        Span("; ".join(filter(None, (row.details, *obstacles)))),
    )


def _resource_row(view: ResourceView, states: ResourceStates, parent: str = "") -> TableRow:
    row = states.row(view)
    failures = (f"fail count {each.count} on {node_names(each.nodes)}" for each in row.failures)
    details = Span("; ".join(filter(None, (*failures, *row.notes, row.agent))))
    shown = states.of_resource(view)
    where = shown.location if shown.condition == "unknown" else row.where
    cells = Span(row.id), Span(row.label, row.level), Span(where or "-"), Span(""), details
    return TableRow(f"{parent}/{row.full_id}", row.id, cells)


def _node_rows(snapshot: Snapshot) -> Iterator[TableRow]:
    state = snapshot.reading.cluster
    members = {each.lower() for each in state.members} if state else None
    for node, view in zip(nodes(snapshot), snapshot.brief_status.nodes, strict=True):
        has_left = members is not None and node.kind == "cluster" and view.online and node.name.lower() not in members
        notes = (
            "DC" * (node.coordinator and not has_left),
            f"on {node.host}" * bool(node.host),
            f"health is {node.health}" * (node.health != "green"),
            f"failures: {', '.join(node.failed)}" * bool(node.failed),
            node.absent,
        )
        shown = Span("not a member", WRONG) if has_left else Span(node.state, node.level)
        others = node.kind, str(node.resources), "; ".join(filter(None, notes))
        yield TableRow(node.name, node.name, (Span(node.name), shown, *map(Span, others)))


def replication(snapshot: Snapshot, resources: Sequence[str] = ()) -> list[Span]:
    """Describe the instances of all replicated databases, or of the given resources. Problems come first."""
    found = []
    for each in sorted(snapshot.replication, key=lambda each: each.level == WELL):
        if not resources or each.resource in resources:
            facts = ", ".join(filter(None, (each.label, each.problem, each.figures)))
            text = f"{time_of(snapshot, each.checked_at)} {each.resource} on {each.node}: {facts}"
            found.append(Span(text, each.level if each.level in (WRONG, RISK) else ""))
    return found


def time_of(snapshot: Snapshot, at: float) -> str:
    return clock(at, snapshot.at, snapshot.reading.zone)


def recent_events(snapshot: Snapshot) -> list[Span]:
    """Return the recent events, newest first.

    Incidents reach back before the start of this program, but are recorded with a delay and can be hidden by ACLs.
    Events from the CIB fill the time that they do not cover.
    """
    incidents = last_incidents(snapshot)

    def is_covered(at: float) -> bool:
        return any(each.began - 2 < at <= each.timeline[-1][0] for each in incidents)

    found = [
        (at, text + f" ({times} times)" * (times > 1), "" if place else incident.level)
        for incident in incidents
        for place, (at, text, times) in enumerate(incident.timeline)
    ]
    for news in reversed(snapshot.contact.news if snapshot.contact else ()):
        if news.user:
            found.append((news.at, f"{news.user} {news.text}", ""))
        elif news.level == WELL or not is_covered(news.at):
            found.append((news.at, news.text, news.level))
    found += [
        (each.at, f"{each.task} of {each.resource} on {each.node}: {each.result}", "")
        for each in last_operations(snapshot.brief_status)
        if not each.failed and not is_covered(each.at)
    ]
    found.sort(key=lambda each: each[0])
    return [Span(f"{time_of(snapshot, at)} {text}", style) for at, text, style in reversed(found)]


def _has_recovered(incident: Incident) -> bool:
    return bool(incident.outages) and all(each.back_at for each in incident.outages)


def _began(incident: Incident) -> int:
    """Return the time of an incident's first node loss, or else of its cause, in seconds since the epoch."""
    return next((each.at for each in incident.steps if each.event.code == Code.NODE_LOST), incident.began) // 1000


def _progress(snapshot: Snapshot, previous: Progress | None) -> Progress | None:
    status = snapshot.brief_status
    moving = [each for each in status.services if each.state == "changing" or each.awaited]
    if not moving and not status.activity:
        return None
    incidents = snapshot.contact.incidents if snapshot.contact else ()
    ongoing = [each for each in incidents if not (each.ended or each.is_resting or _has_recovered(each))]
    label = previous.label if previous else "Change"
    if any(each.awaited for each in moving) or any(each.nodes and not each.is_planned for each in ongoing):
        label = "Failover"
    elif any(not each.is_planned for each in ongoing):
        label = "Recovery"
    starts = [_began(each) for each in ongoing] + [each.since for each in status.under_way if each.since]
    watched = (each for each in status.services if each.is_expected)
    down = sum(not (each.is_served or each.is_presumed_up) for each in watched)
    return Progress(label, min([previous.began if previous else snapshot.at, *starts]), down)
