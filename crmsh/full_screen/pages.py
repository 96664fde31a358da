"""The text pages about a resource, a node and the cluster's problems. All of them can raise Failure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from crmsh.full_screen.dashboard import recent_events, replication, time_of
from crmsh.full_screen.text import HEADING, Span
from ipc.text.formatting import abbreviated
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.health_findings import Trouble, health
from manage.frontend.view_models.last_operations import Event
from manage.frontend.view_models.nodes import node_details
from manage.frontend.view_models.resource_details import resource_details
from manage.frontend.view_models.services import readiness
from manage.frontend.view_models.suggested_fixes import Way
from manage.health.findings.health_finding import SEVERITIES, UNSEEN, WRONG
from manage.state.simulation.placement_explanation import with_claims
from manage.state.status.display_words import OFF, shown_service
from manage.state.status.resource_location import find_views
from manage.state.status.service_text import sentence

_REASONS_MAX = 20
_OPERATIONS_MAX = 20
_REMEDIES_MAX = 3
"""The number of remedies below a problem. The resource's page lists all of them."""


def section(title: str, paragraphs: Iterable[Span | str]) -> list[Span]:
    """Return a heading with indented paragraphs, or nothing if there are no paragraphs."""
    spans = [Span(each) if isinstance(each, str) else each for each in paragraphs]
    return [Span(""), Span(title, HEADING), *(Span(f"  {text}", style) for text, style in spans)] if spans else []


def problem_line(problem: Trouble, *, with_cause: bool = False) -> Span:
    label, style = SEVERITIES[problem.level].upper(), OFF if problem.level == UNSEEN else problem.level
    cause = f". {problem.cause}" if with_cause and problem.cause else ""
    return Span(f"{label}: {problem.text}{cause}", style)


def _remedies(ways: Iterable[Way]) -> Iterator[str]:
    for way in ways:
        command = f"crm explain {way.resource}" if way.resource else way.command
        yield from filter(None, (way.sentence, way.risk and f"Risk: {way.risk}", command and f"$ {command}"))


def _problems(problems: Iterable[Trouble]) -> Iterator[Span]:
    for each in problems:
        yield problem_line(each)
        yield from (Span(f"    {text}") for text in (each.cause, *_remedies(each.ways[:_REMEDIES_MAX])) if text)


def health_page(snapshot: Snapshot) -> list[Span]:
    """Return all health findings with their causes and remedies, most severe first."""
    return [*_problems(health(snapshot).findings), *section("Replication", replication(snapshot))]


def events_page(snapshot: Snapshot) -> list[Span]:
    return [*recent_events(snapshot), Span(""), Span("For older events, run 'crm history incidents'.")]


def resource_page(name: str, snapshot: Snapshot) -> list[Span]:
    """Return the failures, agent output and placement explanation of a resource, or of the service that it names."""
    status = snapshot.brief_status
    service = next((each for each in status.services if each.name == name), None)
    names = service.resources if service else (name,)
    parts = [resource_details(snapshot, each) for each in names]
    row = parts[0].resource
    page = [Span(f"{row.label} on {row.where}" if row.where else row.label, row.level)]
    if service is not None:
        page = [Span(sentence(service, snapshot.at, snapshot.reading.zone), shown_service(service).level)]
    operations = sorted((each for part in parts for each in part.events), key=lambda each: -each.at)
    primitives = [each.id for one in names for view in find_views(status.resources, one) for each in view.primitives()]
    page += section("Failures", (_operation(snapshot, each) for each in operations if each.failed))
    for output in (each for part in parts for each in part.error_output):
        page += section(f"Agent output: {output.task} of {output.resource} on {output.node}", output.lines)
    page += section("What to do", _remedies(dict.fromkeys(each for part in parts for each in part.ways)))
    page += section("Replication", replication(snapshot, [*names, *primitives]))
    why = with_claims(snapshot.explanation(name), status.topics).lines if snapshot.is_whole else [parts[0].why]
    page += section("Explanation", why)
    if failover := snapshot.failover.get(name):
        reasons = (f"{', '.join(each.nodes)}: {each.text}" if each.nodes else each.text for each in failover.reasons)
        page += section("Failover readiness", (Span(*readiness(failover)), *abbreviated(list(reasons), _REASONS_MAX)))
    page += section("Last operations", (_operation(snapshot, each) for each in operations[:_OPERATIONS_MAX]))
    configuration = (line for part in parts for text in (part.text, part.constraints) for line in text.splitlines())
    return page + section("Configuration", configuration)


def _operation(snapshot: Snapshot, event: Event) -> Span:
    text = f"{time_of(snapshot, event.at)} {event.task} of {event.resource} on {event.node}: {event.result}"
    return Span(f"{text} ({event.reason})" if event.reason else text, WRONG if event.failed else "")


def node_page(name: str, snapshot: Snapshot) -> list[Span]:
    details = node_details(snapshot, name)
    return [
        Span(f"State: {details.node.state}", details.node.level),
        Span(f"Fence devices: {', '.join(details.fenced_by) or 'none'}"),
        *section("Health", _problems(details.findings)),
        *section("Resources", (Span(f"{each.id}: {each.label}", each.level) for each in details.resources)),
        *section("Attributes", (f"{each.name}={each.value}" for each in details.attributes)),
        *section("Daemons", (f"{daemon}: {state}" for daemon, state in details.daemons)),
    ]
