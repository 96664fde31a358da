"""Merges the incident records of all nodes, describes them, and computes the availability of each service.

Times are in milliseconds since the epoch.
"""

from __future__ import annotations

import math
import zlib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

import msgspec
from msgspec.structs import replace

from crmd.client import Client, ClientError
from crmd.incidents.incident_text import describe
from crmd.incidents.records import Incident, Outage, merged
from crmd.incidents.storage import DIRECTORY, IncidentFiles, NodeIncidents
from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json
from manage.common.durations import human_duration
from manage.nodes.remote_execution.run_on_nodes import map_nodes
from manage.state.history.log_locations import INCIDENTS, HistorySource, NodeLogs
from manage.state.history.transition_summary import listed
from pengine.causes.incident_events import Code

RECOVERIES_MAX = 8
"""If a timeline would have more entries for recoveries, it has one for each set of nodes."""


class TimelineEntry(msgspec.Struct, frozen=True):
    """A step of an incident, or the end of some of its outages."""

    at: int
    text: str
    times: int = 1
    outages: tuple[Outage, ...] = ()


class Incidents(msgspec.Struct, frozen=True):
    """The incidents that overlap a period, oldest first."""

    since: int
    """The start of the requested period, or the start of the records if that is later."""
    until: int
    incidents: list[Incident]
    missing: dict[str, str]
    """For each node whose records could not be read, the reason."""


class Availability(msgspec.Struct, frozen=True):
    """The availability of one service during a period.

    Monitoring is periodic, so each figure has a lower and an upper bound.
    """

    service: str
    outages: int
    planned: int
    """The number of planned outages."""
    away_at_least_s: float
    away_at_most_s: float
    percent_at_least: float
    percent_at_most: float
    causes: dict[str, int]
    """The number of outages for each cause, most frequent first."""


def gather(source: HistorySource, nodes: Iterable[str], since: int, until: int) -> Incidents:
    """Collect the incidents of a period from the running cluster's `nodes` or from a report.

    If the cluster is not running on this node, read only the local files. Raises Failure.
    """
    asked = _ask_members(nodes, since) if source.live else None
    if asked is None:
        asked = dict.fromkeys(nodes, "the cluster is not running on the local node")
        asked |= {node.name: _in_files(node, since, is_live=source.live) for node in source.nodes}
    return merge_records(asked, since, until)


def merge_records(asked: Mapping[str, NodeIncidents | str], since: int, until: int) -> Incidents:
    """Merge the incident records that several nodes returned for a period.

    `asked` maps each node to its records, or to an error message if the query failed. Raises Failure if all queries
    failed.
    """
    accounts = [each for each in asked.values() if isinstance(each, NodeIncidents)]
    missing = {node: each for node, each in asked.items() if isinstance(each, str)}
    if not accounts:
        whys = tuple(f"{node}: {why}" for node, why in missing.items())
        raise Failure(exit_codes.NO_INPUT, "cannot read the incident records of any node", whys)
    kept_since = min((each.since for each in accounts if each.since), default=until)
    found = merged((incident for each in accounts for incident in each.incidents), until)
    within = [each for each in found if each.began <= until and (each.ended or until) >= since]
    return Incidents(min(max(since, kept_since), until), until, within, missing)


def _ask_members(nodes: Iterable[str], since: int) -> dict[str, NodeIncidents | str] | None:
    try:
        with Client.connect() as client:
            names = list(dict.fromkeys((*client.state().members, *nodes)))
    except ClientError as error:
        if error.rc == exit_codes.INSUFFICIENT_PRIVILEGES:
            raise
        return None
    return map_nodes(lambda name: _ask(name, since), names)


def _ask(node: str, since: int) -> NodeIncidents | str:
    try:
        with Client.connect() as client:
            return decode_incidents(client.incidents(node, since))
    except ClientError as error:
        return error.text


def decode_incidents(answer: bytes) -> NodeIncidents | str:
    """Decode a node's incident records, or return an error message."""
    try:
        return from_json(zlib.decompress(answer), NodeIncidents)
    except (zlib.error, msgspec.MsgspecError) as error:
        return f"cannot decode the node's response: {error}"


def _in_files(node: NodeLogs, since: int, *, is_live: bool) -> NodeIncidents | str:
    directory = node.inputs.parent
    try:
        if is_live:
            return IncidentFiles(directory / DIRECTORY).account(since)
        return from_json(read_whole(directory / INCIDENTS), NodeIncidents)
    except OSError as error:
        return f"{error.filename}: {error.strerror}"
    except msgspec.MsgspecError as error:
        return f"{INCIDENTS}: {error}"


def timeline(incident: Incident) -> list[TimelineEntry]:
    """Return an incident's cause, followed by its other steps and the ends of its outages in time order.

    Services that returned in the same second on the same nodes share one entry.
    """
    over = [each for each in incident.outages if each.back_at]
    is_long = len({(each.back_at // 1000, each.nodes) for each in over}) > RECOVERIES_MAX
    together: dict[tuple[int, tuple[str, ...]], list[Outage]] = {}
    for each in over:
        together.setdefault((0 if is_long else each.back_at // 1000, each.nodes), []).append(each)
    cause, *entries = (TimelineEntry(step.at, step.text, step.times) for step in incident.steps)
    for (_, nodes), outages in together.items():
        names = _services(outages)
        verb = "running" if incident.is_planned else "recovered"
        text = f"{names} {verb} on {listed(nodes)}" if nodes else f"stop of {names} requested"
        entries.append(TimelineEntry(max(each.back_at for each in outages), text, outages=tuple(outages)))
    return [cause, *sorted(entries, key=lambda entry: entry.at)]


def timeline_lines(incident: Incident, now: int) -> list[str]:
    """Return a headline with an incident's cause and detection time, and an indented line for each later event."""
    cause, *entries = timeline(incident)
    detected = (
        f", detected within {_format_seconds(math.ceil(incident.detection_ms / 1000))}" if incident.detection_ms else ""
    )
    rows = [
        (f"+{_span(each.at - cause.at)}", each.text + _times(each.times) + _downtime(each.outages, now))
        for each in entries
    ]
    if down := [each for each in incident.outages if not each.back_at]:
        rows.append(("now", f"{_services(down)} still down{_downtime(down, now)} so far"))
    if not incident.outages and incident.ended:
        rows.append(("", "no downtime"))
    if incident.left:
        rows.append(("", f"unresolved at the time: {listed(incident.left)}"))
    headline = cause.text + _times(cause.times) + detected + (" (planned)" if incident.is_planned else "")
    return [headline, *(f"{offset:>19}  {text}" for offset, text in rows)]


def _services(outages: Iterable[Outage]) -> str:
    return listed(dict.fromkeys(each.service for each in outages))


def _downtime(outages: Iterable[Outage], now: int) -> str:
    """Return a clause with a range that contains the duration of each outage."""
    bounds = [each.bounds(0, now) for each in outages]
    return f", downtime {format_bounds(min(bounds)[0], max(most for _, most in bounds))}" if bounds else ""


def describe_incident(incident: Incident, now: int) -> str:
    """Summarise an incident in one line: its cause, the recovery steps and the downtime of each service."""
    clauses = [incident.cause + _times(incident.steps[0].times)]
    for step in incident.steps[1:]:
        is_same_node = incident.code == Code.NODE_LOST and step.event.node == incident.steps[0].event.node
        text = describe(replace(step.event, node="")) if is_same_node and step.event.code == Code.FENCED else step.text
        clauses.append(f"{text} after {_span(step.at - incident.began)}{_times(step.times)}")
    together: dict[str, list[str]] = {}
    for outage in incident.outages:
        together.setdefault(_describe_outage(outage, incident.began, now), []).append(outage.service)
    clauses += [f"{listed(dict.fromkeys(names))} {fate}" for fate, names in together.items()]
    if not incident.outages and incident.ended:
        clauses.append("no downtime")
    left = f". Unresolved at the time: {listed(incident.left)}" if incident.left else ""
    return "; ".join(clauses) + (" (planned)" if incident.is_planned else "") + left


def _describe_outage(outage: Outage, began: int, now: int) -> str:
    away = format_bounds(*outage.bounds(0, now))
    if not outage.back_at:
        return f"still down, for {away} so far"
    end = f"running on {listed(outage.nodes)}" if outage.nodes else "stop requested"
    return f"{end} after {_span(outage.back_at - began)}, downtime {away}"


def format_bounds(least_ms: float, most_ms: float) -> str:
    """Format a range of durations. The bounds are rounded outwards, so that the range contains the true value."""
    least, most = math.floor(least_ms / 1000), math.ceil(most_ms / 1000)
    if not least:
        return f"at most {_format_seconds(most)}" if most else "0 s"
    return f"{least} to {most} s" if most < 60 else f"{_format_seconds(least)} to {_format_seconds(most)}"


def _format_seconds(seconds: int) -> str:
    units = ((seconds // 86400, "d"), (seconds // 3600 % 24, "h"), (seconds // 60 % 60, "min"), (seconds % 60, "s"))
    return " ".join(f"{count} {unit}" for count, unit in units if count)


def _span(ms: int) -> str:
    return f"{max(0, ms) / 1000:.1f} s" if ms < 9950 else human_duration(ms / 1000)


def _times(times: int) -> str:
    return f", {times} times" if times > 1 else ""


def availability(told: Incidents, services: Iterable[str]) -> Iterator[Availability]:
    """Yield the availability of the given services, and of any other service that had an outage."""
    outages: dict[str, list[tuple[Incident, Outage]]] = {name: [] for name in services}
    for incident in told.incidents:
        for outage in incident.outages:
            if outage.bounds(told.since, told.until)[1]:
                outages.setdefault(outage.service, []).append((incident, outage))
    whole = max(1, told.until - told.since)
    for name, found in outages.items():
        least = _covered(((o.down_at, o.rising_at) for _, o in found if o.down_at), told)
        most = _covered(((o.well_at, o.back_at) for _, o in found), told)
        yield Availability(
            name, len(found), sum(incident.is_planned for incident, _ in found), least / 1000, most / 1000,
            math.floor(1e6 * (1 - most / whole)) / 1e4, math.ceil(1e6 * (1 - least / whole)) / 1e4,
            dict(Counter(incident.cause for incident, _ in found).most_common()),
        )  # fmt: skip


def _covered(spans: Iterable[tuple[int, int]], frame: Incidents) -> int:
    """Return the total duration of the outages in `spans` that lies within the period `frame`, counting overlaps once.

    Outages can overlap, because each is counted from the last successful monitor, which may have run before the
    previous outage ended.
    """
    covered, reached = 0, frame.since
    for begin, given_end in sorted(spans):
        end = min(given_end or frame.until, frame.until)
        covered += max(0, end - max(begin, reached))
        reached = max(reached, end)
    return covered
