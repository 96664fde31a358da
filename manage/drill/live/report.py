"""Builds and formats the report of a live drill, which compares the prediction with the result."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from crmd.incidents.records import Incident, Outage, Step
from crmd.running_drill_record import DrillMark, Kind
from manage.common.durations import human_duration
from manage.drill.failover_forecast import abbreviated_list
from manage.drill.forecast_output import SERVICES_HEAD, columns, places, service_cells
from manage.drill.live.client_probes import ProbePlan, ProbeResults
from manage.drill.live.node_control import RejoinPlan
from manage.drill.live.preflight import Readiness
from manage.drill.live.state_machine import DrillStateMachine
from manage.state.history.incidents import describe_incident
from pengine.causes.incident_events import Code

Verdict = Literal["passed", "passed, but not as foretold", "failed"]
_ACTION_TEXTS = {
    "move": "will be put in standby",
    "stop": "will have its cluster software stopped",
    "reset": "will be reset",
}
_NAMED_MAX = 10
_NONE = "none detected"


class Plan(Struct, frozen=True):
    """The plan of a live drill, including the results of its preflight checks."""

    mark: DrillMark
    cluster: str
    state: str
    """The version of the CIB."""
    readiness: Readiness
    way_back: RejoinPlan
    questions: ProbePlan
    objections: tuple[str, ...]


class Downtime(Struct, frozen=True):
    """The lower and upper bound of a downtime. Periodic checks cannot measure it exactly."""

    at_least_ms: int
    at_most_ms: int


class ServiceRow(Struct, frozen=True):
    """The predicted and actual placement and downtime of one service."""

    service: str
    before: tuple[str, ...]
    foretold: tuple[str, ...] | None
    """The predicted nodes, or None if no interruption was predicted."""
    foretold_away_ms: int
    without: tuple[str, ...] | None
    """The nodes that ran the service after the failover, or None if the drill ended earlier."""
    away: Downtime
    at_end: tuple[str, ...]
    away_on_return: Downtime
    foretold_hosts: dict[str, str] = {}
    """The forecast host of each bundle replica in `foretold`."""
    hosts: dict[str, str] = {}
    """The actual host of each bundle replica in `without`."""


class ClientRow(Struct, frozen=True):
    """The downtime that one client probe measured."""

    service: str
    asked: str
    times: int
    away: Downtime
    away_on_return: Downtime
    is_any_replica: bool = False
    """Whether an answer from any replica of a bundle counted."""


class Report(Struct, frozen=True):
    """The result of a live drill. Times are in milliseconds since the epoch."""

    verdict: Verdict
    troubles: tuple[str, ...]
    deviations: tuple[str, ...]
    kind: Kind
    node: str
    cluster: str
    user: str
    origin: str
    version: str
    state: str
    began: int
    ended: int
    assured: tuple[str, ...]
    remarks: tuple[str, ...]
    steps: tuple[Step, ...]
    services: tuple[ServiceRow, ...]
    clients: tuple[ClientRow, ...]
    unasked: dict[str, str]
    incidents: tuple[str, ...] | None
    """The incidents as `crm history incidents` describes them.

    None if they could not be read, in which case the downtimes are unknown.
    """
    is_undone: bool
    unverified: tuple[str, ...] = ()
    """The promotions that were forced without evidence that the instance was in sync."""
    incident_steps: tuple[Step, ...] = ()
    online: tuple[str, ...] = ()
    """All nodes that were online before the drill. `assured` abbreviates this list and the next."""
    in_sync: tuple[str, ...] = ()
    """The resources whose replicas were in sync before the drill."""


def report(
    plan: Plan,
    course: DrillStateMachine,
    answers: Sequence[ProbeResults],
    incidents: Sequence[Incident] | None,
    version: str,
    now: int,
) -> Report:
    """Build the report of a finished drill. `incidents` are the incidents since the drill began."""
    mark, fates = plan.mark, {each.service: each for each in plan.readiness.loss.fates}
    outages: dict[str, list[Outage]] = {}
    for outage in (one for each in incidents or () for one in each.outages):
        outages.setdefault(outage.service, []).append(outage)
    began = course.steps[0].at if course.steps else now
    rows = []
    for service in plan.readiness.services:
        name, fate = service.name, fates.get(service.name)
        out, back = _sum_downtimes(outages.get(name, ()), began, course.turned_at, now)
        without = None if course.without is None else course.without.get(name, ())
        after, away_ms = (fate.after, fate.away_ms) if fate else (None, 0)
        hosts = {node: host for node, host in course.hosts_without.items() if node in (without or ())}
        row = ServiceRow(name, service.nodes, after, away_ms, without, out, course.at_end.get(name, ()), back)
        rows.append(replace(row, foretold_hosts=fate.hosts if fate else {}, hosts=hosts))
    clients = (
        ClientRow(
            one.question.service,
            one.question.text,
            one.times,
            *_sum_downtimes(one.gaps, began, course.turned_at, now),
            is_any_replica=bool(one.question.alternatives),
        )
        for one in answers
    )
    deviations = tuple(sentence for each in rows if (sentence := _deviation(each)))
    faults = course.troubles or dict.fromkeys(_recorded_faults(incidents or (), mark.kind))
    troubles = [*faults, *(_deviation(each) for each in rows if _is_unplanned_outage(each))]
    if incidents is None:
        troubles.append("the incidents could not be read, so unplanned downtime cannot be ruled out")
    verdict: Verdict = "failed" if troubles else "passed, but not as foretold" if deviations else "passed"
    return Report(
        verdict, tuple(troubles), deviations, mark.kind, mark.node, plan.cluster, mark.user, mark.origin,
        version, plan.state, began, now, plan.readiness.assured, plan.readiness.remarks, tuple(course.steps),
        tuple(rows), tuple(clients), plan.questions.unasked,
        None if incidents is None else tuple(describe_incident(each, now) for each in incidents), course.is_undone,
        plan.readiness.unverified, tuple(step for each in incidents or () for step in each.steps),
        online=plan.readiness.online, in_sync=plan.readiness.in_sync,
    )  # fmt: skip


def _recorded_faults(incidents: Iterable[Incident], kind: Kind) -> Iterator[str]:
    """Yield the problems that the incident history shows for the period of the drill.

    The drill's own status polling can miss some problems, such as a node that hangs while it stops and is not fenced.
    """
    faults: set[str] = {Code.OPERATION_FAILED, Code.MULTIPLY_ACTIVE, Code.QUORUM_LOST}
    if kind != "reset":
        faults.add(Code.NODE_LOST)
    for incident in incidents:
        if not incident.is_planned:
            yield from (step.text for step in incident.steps if step.event.code in faults)


def _sum_downtimes(outages: Iterable[Outage], began: int, turned_at: int, now: int) -> tuple[Downtime, Downtime]:
    """Return the total downtime of the failover and of the failback.

    Each outage is counted in the phase in which it was detected.
    """
    sums = [[0, 0], [0, 0]]
    for each in outages:
        is_back = bool(turned_at) and (each.down_at or each.well_at) >= turned_at
        least, most = each.bounds(turned_at if is_back else began, now)
        sums[is_back][0] += least
        sums[is_back][1] += most
    return Downtime(*sums[0]), Downtime(*sums[1])


def _is_unplanned_outage(row: ServiceRow) -> bool:
    return bool(row.without) and row.foretold is None and row.away.at_most_ms > 0


def _deviation(row: ServiceRow) -> str:
    if _is_unplanned_outage(row):
        return f"{row.service} was interrupted unexpectedly"
    if not row.without or row.foretold is None:
        return ""
    if set(row.foretold) != set(row.without) or row.foretold_hosts != row.hosts:
        actual, foretold = places(row.without, row.hosts), places(row.foretold, row.foretold_hosts)
        return f"{row.service} started on {abbreviated_list(actual)} instead of {abbreviated_list(foretold)}"
    return ""


def announcement(plan: Plan) -> Iterator[str]:
    """Yield the description of the drill that is shown before the user confirms it."""
    mark, fates = plan.mark, plan.readiness.loss.fates
    yield f"{mark.node} {_ACTION_TEXTS[mark.kind]}; " + ("predicted result:" if fates else "no downtime is expected.")
    if fates:
        yield from _indented(columns([SERVICES_HEAD, *(service_cells(each, mark.began) for each in fates)]))
    again = " Services that prefer this node will be interrupted again when they fail back." if fates else ""
    yield f"Afterwards {plan.way_back.text}.{again}"
    asked = [f"{each.service or '--ask'}: {each.text}" for each in plan.questions.asked]
    yield from _section("Client checks:", asked)
    yield from _section(
        "Services without a client check (add one with --ask SERVICE=COMMAND):", _unasked(plan.questions.unasked)
    )


def lines(told: Report) -> Iterator[str]:
    """Yield the report as lines of text."""
    yield f"Drill --{told.kind} {told.node}: {told.verdict if told.verdict != 'failed' else 'FAILED'}"
    yield from _indented(dict.fromkeys((*told.troubles, *told.deviations)))
    if told.unverified:
        yield "  The drill was forced without evidence that the replicas were in sync. Check the data."
    if not told.is_undone:
        yield "  The drill has not been rolled back yet. The DC will roll it back as soon as possible."
    yield ""
    yield f"Cluster  {told.cluster or '(unnamed)'}, CIB version {told.state}; {told.version}"
    yield f"By       {told.user} on {told.origin}"
    yield f"From     {_time(told.began):%Y-%m-%d %H:%M:%S %z}"
    yield f"To       {_time(told.ended):%Y-%m-%d %H:%M:%S %z}"
    for title, content in (
        ("Preflight checks:", [*told.assured, *told.remarks]),
        ("Timeline:", _timeline(told.steps)),
        ("Services:", list(_services(told))),
        (f"Client checks from {told.origin}:", _clients(told.clients)),
        ("Services without a client check:", _unasked(told.unasked)),
        (
            "Incidents:",
            ["the incidents could not be read"] if told.incidents is None else _timeline(told.incident_steps),
        ),
    ):
        yield from ("", *_section(title, content)) if content else ()


def _timeline(steps: Iterable[Step]) -> list[str]:
    return [f"{_time(each.at):%H:%M:%S}  {each.text}" for each in steps]


def _downtimes(told: Report, row: ServiceRow) -> list[str]:
    """Return a service's formatted downtime for the failover and for the failback.

    The downtime measured by a client probe is normally used. The downtime recorded by the cluster is used instead if a
    standby may have answered the probe while there was no primary.
    """
    asked = [each for each in told.clients if each.service == row.service and not each.is_any_replica]
    figures = []
    for recorded, measured in (
        (row.away, [each.away for each in asked]),
        (row.away_on_return, [each.away_on_return for each in asked]),
    ):
        plausible = (each for each in measured if each.at_most_ms >= recorded.at_least_ms)
        longest = max(plausible, key=lambda each: each.at_most_ms, default=Downtime(0, 0))
        figures.append(
            _format_downtime(longest) or ("unknown" if told.incidents is None else _format_downtime(recorded))
        )
    return figures


def _services(told: Report) -> Iterator[str]:
    head = ("service", "before", "predicted", "downtime", f"without {told.node}", "downtime", "at the end", "downtime")
    touched = [each for each in told.services if _is_touched(each)]
    rows = [
        (
            each.service,
            abbreviated_list(each.before),
            "unaffected" if each.foretold is None else abbreviated_list(places(each.foretold, each.foretold_hosts)),
            "" if each.foretold is None else f"about {human_duration(round(each.foretold_away_ms / 1000, 1))}",
            "not tested" if each.without is None else abbreviated_list(places(each.without, each.hosts)) or "NOWHERE",
            out,
            abbreviated_list(each.at_end) or "NOWHERE",
            back,
        )
        for each in touched
        for out, back in [_downtimes(told, each)]
    ]
    yield from columns([head, *rows]) if rows else ()
    if others := [each.service for each in told.services if not _is_touched(each)]:
        yield f"unaffected: {abbreviated_list(others, _NAMED_MAX)}"


def _is_touched(row: ServiceRow) -> bool:
    has_moved = any(nodes is not None and set(nodes) != set(row.before) for nodes in (row.without, row.at_end))
    return has_moved or row.foretold is not None or bool(row.away.at_most_ms or row.away_on_return.at_most_ms)


def _clients(rows: Sequence[ClientRow]) -> list[str]:
    cells = [
        (
            one.service,
            str(one.times),
            *(_format_downtime(each) or _NONE for each in (one.away, one.away_on_return)),
            one.asked,
        )
        for one in rows
    ]
    return (
        columns([("service", "attempts", "failover downtime", "failback downtime", "check"), *cells]) if cells else []
    )


def _unasked(unasked: dict[str, str]) -> list[str]:
    by_reason: dict[str, list[str]] = {}
    for name, why in unasked.items():
        by_reason.setdefault(why, []).append(name)
    return [f"{', '.join(names)}: {why}" for why, names in by_reason.items()]


def _format_downtime(away: Downtime) -> str:
    """Format a downtime. The bounds are rounded outwards, so that the range contains the true value."""
    least, most = away.at_least_ms // 100 / 10, -(-away.at_most_ms // 100) / 10
    return "" if not most else f"{least:.1f} to {most:.1f} s" if least else f"at most {most:.1f} s"


def _section(title: str, content: Sequence[str]) -> list[str]:
    return [title, *_indented(content)] if content else []


def _indented(content: Iterable[str]) -> Iterator[str]:
    return (f"  {each}" for each in content)


def _time(at_ms: int) -> datetime:
    return datetime.fromtimestamp(at_ms / 1000).astimezone()
