"""`crm history incidents` and `availability`, which report outages and downtime."""

from __future__ import annotations

import csv
import io
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import datetime

import msgspec
from msgspec import Struct

from cib.values.scalars import ValueFormatError
from crmd.incidents.records import Incident
from crmsh.invocation.json_output import json_text
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.shell.history_sessions import history_of
from ipc.text.control_characters import join_lines
from ipc.text.formatting import align_columns
from ipc.tool_error import Failure
from manage.common.compression import read_file
from manage.common.crm_syntax_errors import did_you_mean
from manage.nodes.remote_execution.run_on_nodes import known_nodes
from manage.state.history import incidents as account
from manage.state.history.log_locations import HistorySource
from manage.state.history.time_formats import parse_time, show_time
from manage.state.status.service_status import read_status_with_services
from pengine.local_timezone import process_zone

DEFAULT_PERIOD_S = 30 * 86400
CAUSES_MAX = 3
"""The maximum number of causes listed per service in text output."""


class DescribedIncident(Incident, omit_defaults=False):
    """A cause with the events and outages that followed from it. The first step is the cause."""

    text: str = ""


class _Period(Struct, frozen=True):
    since: int
    """The start of the period, in milliseconds since the epoch."""
    until: int
    missing: dict[str, str]
    """For each node whose records could not be read, the reason."""


class IncidentReport(_Period, frozen=True):
    """The incidents of a period. Times are in milliseconds since the epoch."""

    incidents: list[DescribedIncident]


class AvailabilityReport(_Period, frozen=True):
    """The availability of services in a period."""

    services: list[account.Availability]


class _IncidentQuery(Struct, frozen=True):
    told: account.Incidents
    form: str
    """`--json`, `--csv`, or empty."""
    services: list[str]
    """The services to report on."""
    is_all: bool


def incidents(session: ShellSession, arguments: list[str]) -> None:
    """Print the incidents as text, JSON or CSV."""
    asked = _run_query(session, "incidents", arguments)
    told, meant = asked.told, set(asked.services)
    found = [each for each in told.incidents if asked.is_all or not meant.isdisjoint(each.services)]
    if asked.form == "--json":
        stories = [
            DescribedIncident(**msgspec.structs.asdict(each), text=account.describe_incident(each, told.until))
            for each in found
        ]
        document = IncidentReport(told.since, told.until, told.missing, stories)
        session.report(document, json_text(document))
    elif asked.form == "--csv":
        rows = [
            (_iso(each.began), _iso(each.ended), each.cause, int(each.is_planned), *outage)
            for each in found
            for outage in [(o.service, *(ms / 1000 for ms in o.bounds(0, told.until))) for o in each.outages]
            or [("", 0, 0)]
        ]
        _csv(session, ("began", "ended", "cause", "planned", "service", "away_at_least_s", "away_at_most_s"), rows)
    else:
        for each in found:
            outages = [one for one in each.outages if asked.is_all or one.service in meant]
            lines = account.timeline_lines(msgspec.structs.replace(each, outages=outages), told.until)
            session.out(f"{_time(each.began)}  " + join_lines(lines))
        if not found:
            session.info(f"no incidents from {_time(told.since)} to {_time(told.until)}")


def availability(session: ShellSession, arguments: list[str]) -> None:
    """Print each service's number of outages, downtime and outage causes."""
    asked = _run_query(session, "availability", arguments)
    told, meant = asked.told, set(asked.services)
    found = [each for each in account.availability(told, asked.services) if asked.is_all or each.service in meant]
    if asked.form == "--json":
        document = AvailabilityReport(told.since, told.until, told.missing, found)
        session.report(document, json_text(document))
    elif asked.form == "--csv":
        frame = _iso(told.since), _iso(told.until)
        rows = [(*msgspec.structs.astuple(each)[:-1], "; ".join(_causes(each)), *frame) for each in found]
        _csv(session, (*account.Availability.__struct_fields__, "since", "until"), rows)
    else:
        session.out(f"From {_time(told.since)} to {_time(told.until)}:")
        session.out(join_lines(_table(found)))


def _table(found: list[account.Availability]) -> Iterable[str]:
    rows = [("Service", "Outages", "Downtime", "Available")]
    for each in found:
        count = f"{each.outages}{f' ({each.planned} planned)' if each.planned else ''}"
        away = account.format_bounds(each.away_at_least_s * 1000, each.away_at_most_s * 1000)
        percent = f"{each.percent_at_least:.4f} to {each.percent_at_most:.4f} %" if each.outages else "100 %"
        rows.append((each.service, count, away, percent))
    for row, line, causes in zip(rows, align_columns(rows), [[], *map(_causes, found)], strict=True):
        yield line
        yield from (f"    {cause}" for cause in causes[:CAUSES_MAX])
        if causes[CAUSES_MAX:]:
            yield f"    and {len(causes) - CAUSES_MAX} more: 'crm history incidents {row[0]}'"


def _causes(one: account.Availability) -> list[str]:
    return [f"{cause}{f', {times} times' if times > 1 else ''}" for cause, times in one.causes.items()]


def _run_query(session: ShellSession, command: str, arguments: list[str]) -> _IncidentQuery:
    given = parse_options(f"{command} [--since TIME] [--json] [--csv] [SERVICE…]", arguments)
    if given.has("--csv") and session.json:
        raise CommandError("--csv cannot be combined with 'crm --json': choose one format")
    form = next((key for key, _ in reversed(given.given) if key != "--since"), "--json" if session.json else "")
    history, now = history_of(session), time.time()
    source, names = history.source, given.words
    since = history.since if history.since is not None else now - DEFAULT_PERIOD_S if source.live else 0
    if given.has("--since"):
        try:
            since = parse_time(given.get("--since"), int(now), process_zone())
        except ValueFormatError as error:
            raise CommandError(f"--since: {error}") from None
    nodes: list[str] = []
    with suppress(Failure):
        nodes = known_nodes(session.backend) if source.live and session.backend.live else []
    told = account.gather(source, nodes, int(since * 1000), int((history.until or now) * 1000))
    for node, why in told.missing.items():
        session.warning(f"incidents recorded only on {node} are missing: {why}")
    services = _services(session, source)
    if not names:
        return _IncidentQuery(told, form, list(dict.fromkeys(services.values())), is_all=True)
    services = {name: name for each in told.incidents for name in each.services} | services
    if unknown := [name for name in names if name not in services]:
        raise CommandError(f"there is no service '{unknown[0]}'{did_you_mean(unknown[0], list(services))}")
    return _IncidentQuery(told, form, [services[name] for name in names], is_all=False)


def _services(session: ShellSession, source: HistorySource) -> dict[str, str]:
    """Map each resource to its top-level resource, such as the group or clone that contains it.

    The result is empty if no configuration is available.
    """
    kept = next((node.cib for node in source.nodes if node.cib is not None), None)
    for read in (session.backend.read if source.live else None, lambda: read_file(str(kept))):
        with suppress(Failure):
            if read is not None:
                found = read_status_with_services(read()).services
                return {name: s.name for s in found for name in (*s.resources, *(part.name for part in s.parts))}
    return {}


def _csv(session: ShellSession, head: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    for row in (head, *rows):
        # Escape text that a spreadsheet would interpret as a formula.
        writer.writerow([f"'{c}" if isinstance(c, str) and c.startswith(("=", "+", "-", "@")) else c for c in row])
    session.out(text.getvalue())


def _time(at_ms: int) -> str:
    return show_time(at_ms // 1000, process_zone())


def _iso(at_ms: int) -> str:
    return datetime.fromtimestamp(at_ms / 1000, process_zone()).isoformat(timespec="seconds") if at_ms else ""
