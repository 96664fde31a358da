"""Formats failover predictions as text tables."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from ipc.text.formatting import abbreviated, align_columns
from manage.common.durations import human_duration
from manage.drill.failover_forecast import Arrival, Fate, Forecast, Loss, abbreviated_list
from manage.health.findings.health_finding import RISK, SEVERITIES, WELL, WRONG
from manage.resources.replication.replica_sync_state import Sync

HEAD = ("loss of", "level", "outcome", "downtime", "started there", "replica", "device")
SERVICES_HEAD = ("service", "now", "after", "downtime", "started there", "replica")
_LINES_MAX = 5
CERTAIN = (
    "the 'outcome' column is computed by the scheduler; the columns after it are based on past observations "
    "of the cluster"
)


def table_rows(losses: Sequence[Loss]) -> list[Loss]:
    """Return the scenarios for a table, in which the fence devices whose loss has no effect share a row.

    Tested and untested devices stay apart. A shared row shows the time of the oldest test.
    """
    groups: dict[str | int, list[Loss]] = {}
    for position, loss in enumerate(losses):
        is_harmless_device = loss.kind == "device" and loss.level == WELL and not (loss.fates or loss.remarks)
        groups.setdefault(loss.device if is_harmless_device else position, []).append(loss)
    return [
        replace(
            group[0],
            names=tuple(name for each in group for name in each.names),
            device_at=min(each.device_at for each in group),
        )
        for group in groups.values()
    ]


def cells(loss: Loss, now: int) -> tuple[str, ...]:
    """Return the table row for a failure scenario, with the columns of `HEAD`."""
    arrivals = [each for fate in loss.fates for each in fate.arrivals]
    device = loss.device + (f" {_ago(loss.device_at, now)}" if loss.device_at else "")
    return (
        loss.title,
        SEVERITIES[loss.level],
        describe_outcome(loss),
        _format_downtime(loss.fates),
        _started(arrivals, now),
        _replica(arrivals),
        device,
    )


def alarming_columns(loss: Loss) -> list[str]:
    """Return the headings of the columns to highlight as problems in a failure scenario's table row."""
    arrivals = [each for fate in loss.fates for each in fate.arrivals]
    alarms = {
        "started there": any(not each.last_at for each in arrivals),
        "replica": any(not each.is_in_step for each in arrivals),
        "device": loss.device in ("failed", "none"),
    }
    return [heading for heading, is_alarming in alarms.items() if is_alarming]


def service_cells(fate: Fate, now: int) -> tuple[str, ...]:
    """Return the table row for a service, with the columns of `SERVICES_HEAD`."""
    nodes = abbreviated_list(fate.before), abbreviated_list(places(fate.after, fate.hosts)) or "nowhere"
    return fate.service, *nodes, _format_downtime([fate]), _started(fate.arrivals, now), _replica(fate.arrivals)


def describe_outcome(loss: Loss) -> str:
    """Summarise which services move or stay down in a failure scenario."""
    if loss.down:
        return f"{abbreviated_list(loss.down, 2)} down"
    targets: dict[str, list[str]] = {}
    fates = (*loss.fates, *loss.going_on)
    for fate in fates:
        targets.setdefault(_movement(fate), []).append(fate.service)
    if len(targets) > 2:
        return f"{len(fates)} services move to {len({node for each in fates for node in each.after})} nodes"
    unmoved = "nothing moves" if loss.kind != "link" or loss.level == WELL else "unpredictable"
    return "; ".join(f"{abbreviated_list(names, 2)} {movement}" for movement, names in targets.items()) or unmoved


def reasons(loss: Loss, *, abbreviate: bool = False) -> list[str]:
    """Return the problems and risks of a failure scenario."""
    untried = (f"{each.resource} on {each.node}" for fate in loss.fates for each in fate.arrivals if not each.last_at)
    never = abbreviated_list(dict.fromkeys(untried))
    whys = [f"{each.service}: {each.why}" for each in loss.fates if each.why]
    if abbreviate:
        whys = abbreviated(whys, _LINES_MAX, "more services stay down; --json has their reasons")
    return [*loss.remarks, *whys, *([f"never started or promoted on the failover node: {never}"] if never else [])]


def footnotes(forecast: Forecast) -> list[str]:
    """Return the notes that explain the limits of the predictions."""
    since = time.strftime("%Y-%m-%d", time.localtime(forecast.starts_since))
    known = (
        f"resource starts have been recorded since {since}"
        if forecast.starts_since
        else ("the history of resource starts is limited to those still recorded in the CIB status section")
    )
    return [f"{CERTAIN}; {known}", *forecast.left_out]


def verdict(forecast: Forecast) -> tuple[str, str]:
    """Return the level of the worst single failure, and a sentence that says whether the services would survive."""
    single = [each for each in forecast.losses if each.kind != "pair"]
    if wrong := [each.title for each in single if each.level == WRONG]:
        return WRONG, f"Not every service would survive the loss of {abbreviated_list(wrong)}"
    if forecast.omitted and single:
        return RISK, f"Down or not monitored, and so not protected by failover: {abbreviated_list(forecast.omitted)}"
    if risks := [each.title for each in single if each.level == RISK]:
        return RISK, f"Every service should survive any single failure, with warnings for {abbreviated_list(risks)}"
    return (WELL, "Every service would survive any single failure") if single else (RISK, "No node is online")


def table(forecast: Forecast) -> Iterator[str]:
    """Yield the verdict, and a table of the failure scenarios, each followed by its problems and advice."""
    yield f"{verdict(forecast)[1]}."
    yield ""
    losses = table_rows(forecast.losses)
    head, *rows = columns([HEAD, *(cells(each, forecast.at) for each in losses)])
    yield head
    for loss, row in zip(losses, rows, strict=True):
        yield row
        yield from _below(loss)
    yield ""
    yield from footnotes(forecast)


def details(loss: Loss, now: int) -> Iterator[str]:
    """Yield the details of one failure scenario, with a row for each service that is interrupted or moved."""
    yield from columns([HEAD, cells(loss, now)])
    yield from _below(loss)
    if fates := (*loss.fates, *loss.going_on):
        yield ""
        yield from columns([SERVICES_HEAD, *(service_cells(each, now) for each in fates)])


def columns(rows: Sequence[Sequence[str]]) -> list[str]:
    """Align rows of cells in columns. An empty cell is shown as a dash."""
    return align_columns([[cell or "-" for cell in row] for row in rows])


def places(nodes: Sequence[str], hosts: Mapping[str, str]) -> list[str]:
    """Format node names for display. A bundle replica is shown together with the node that hosts it."""
    return [f"{name} on {hosts[name]}" if hosts.get(name) else name for name in nodes]


def _movement(fate: Fate) -> str:
    new = abbreviated_list(places([name for name in fate.after if name not in fate.kept], fate.hosts), 2)
    kept = abbreviated_list(fate.kept, 2)
    return f"only on {kept}" if not new else f"to {new} (still on {kept})" if kept else f"to {new}"


def _below(loss: Loss) -> Iterator[str]:
    yield from (f"    {each}" for each in reasons(loss, abbreviate=True))
    yield from (f"    advice: {each}" for each in abbreviated(loss.mends, _LINES_MAX, "more in --json"))


def _format_downtime(fates: Sequence[Fate]) -> str:
    if not fates or any(not each.after for each in fates):
        return "indefinite" if fates else ""
    return f"about {human_duration(round(max(each.away_ms for each in fates) / 1000, 1))}"


def _started(arrivals: Sequence[Arrival], now: int) -> str:
    if not arrivals:
        return ""
    if any(not each.last_at for each in arrivals):
        return "NEVER"
    took = human_duration(round(max(each.took_ms for each in arrivals) / 1000, 1))
    return f"{_ago(min(each.last_at for each in arrivals), now)}, in {took}"


def _replica(arrivals: Sequence[Arrival]) -> str:
    states = {each.sync for each in arrivals if each.sync is not None}
    if all(each.has_all_data for each in states):
        return "in sync" if states else ""
    return "unknown" if all(each.has_all_data or each is Sync.UNKNOWN for each in states) else "NOT in sync"


def _ago(at: int, now: int) -> str:
    return f"{' '.join(human_duration(max(0, now - at)).split()[:2])} ago"
