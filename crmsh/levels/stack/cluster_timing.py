"""`crm cluster timing`: show measured pauses and round trips, propose a deadtime, and set it."""

from __future__ import annotations

import time
from collections.abc import Mapping

from crmd.client import Client
from crmd.client_errors import ClientError
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.stack import cluster_on_corosync
from crmsh.levels.stack.timing_documents import Timing
from heartbeat.config.ha_cf_values import BadValue, duration
from heartbeat.file_changes import TimesNow
from ipc import exit_codes
from ipc.text.formatting import align_columns
from manage.common.durations import human_duration
from manage.stack.corosync import local_corosync
from manage.stack.native.heartbeat_timing import (
    keepalive_for,
    measure,
    measured_minimum,
    missing_ms,
    propose,
    times_of,
    worst_of,
)
from manage.stack.procedures import failure_detection

DEADTIME_MS_LEAST = 50


def timing(session: ShellSession, arguments: list[str]) -> None:
    """Run `crm cluster timing`: show or start latency measurements, set the deadtime (`set`), or stop measuring
    (`off`).
    """
    if session.backend.live and local_corosync.is_engine():
        cluster_on_corosync.timing(session, arguments)
        return
    try:
        match arguments:
            case []:
                _show_measurements(session, session.backend.client())
            case ["set"] | ["set", _]:
                _set(session, _deadtime(arguments[1]) if arguments[1:] else None)
            case ["off"]:
                _off(session, session.backend.client())
            case _:
                raise CommandError(
                    f"timing: '{' '.join(arguments)}': expected set [DEADTIME] or off", rc=exit_codes.USAGE
                )
    except ClientError as error:
        raise CommandError(f"timing: {error.text}", error.details, rc=error.rc) from None


def _deadtime(word: str) -> int:
    try:
        deadtime_ms: int = duration(word)
    except BadValue:
        deadtime_ms = 0
    if deadtime_ms < DEADTIME_MS_LEAST:
        text = (
            f"timing: '{word}': expected a deadtime of {DEADTIME_MS_LEAST}ms or more, written as in "
            "ha.cf, such as 300ms or 10 (seconds)"
        )
        raise CommandError(text, rc=exit_codes.USAGE)
    return deadtime_ms


def _show_measurements(session: ShellSession, client: Client) -> None:
    nodes, off = times_of(client)
    if idle := [name for name, times in nodes.items() if times.days is None]:
        if session.dry_run:
            session.info(f"{', '.join(idle)} would start measuring")
            return
        measure(client, on=True)
        session.info(f"pauses and round-trip times are now measured continuously on {', '.join(idle)}")
    proposal, left_ms = propose(nodes), missing_ms(nodes)
    session.report(Timing(nodes, off, None if left_ms else proposal), _table(nodes) if len(idle) < len(nodes) else "")
    for name in off:
        session.warning(f"{name} is offline, so its measurements are not available")
    if left_ms:
        session.info(
            f"run this command again in {human_duration(-(-left_ms // 60000) * 60)}: a deadtime proposal "
            "requires one hour of measurements"
        )
    else:
        is_in_use = all(each.deadtime_ms == proposal.deadtime_ms for each in nodes.values())
        step = "No change is needed." if is_in_use else "To apply it, run 'crm cluster timing set'."
        session.out(f"Proposed: {_setting(proposal.deadtime_ms)} ({proposal.why}). {step}")
        if (minimum := measured_minimum(nodes)) != proposal:
            session.out(f"Without that tolerance, the minimum is {minimum.deadtime_ms}ms ({minimum.why}).")
        session.out(_RISK)
    if len(idle) < len(nodes) and (shortest := min(each.deadtime_ms for each in nodes.values())) < proposal.deadtime_ms:
        session.warning(f"deadtime is {shortest}ms, but should be at least {proposal.deadtime_ms}ms: {proposal.why}")


_RISK = (
    "A node that pauses for longer than deadtime is declared lost, and fenced if fencing is enabled. "
    "Snapshots,\nbackups and live migrations of virtual machines cause such pauses, so measure while "
    "they run.\nA network outage has the same effect, and is not measured."
)


def _table(nodes: Mapping[str, TimesNow]) -> str:
    rows = [("node", "keepalive", "deadtime", "measured", "longest pause", "longest round trip")]
    for name, times in nodes.items():
        worst = worst_of(times)
        at = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(worst.pause_at))
        pause = f"{worst.pause_ms} ms at {at}" if worst.pause_at else "-"
        trip = f"{worst.round_trip_us / 1000:.1f} ms to {worst.peer}" if worst.peer else "-"
        measured = human_duration(worst.measured_ms // 1000)
        rows.append((name, f"{times.keepalive_ms}ms", f"{times.deadtime_ms}ms", measured, pause, trip))
    return "\n".join(align_columns(rows))


def _setting(deadtime_ms: int) -> str:
    return f"keepalive {keepalive_for(deadtime_ms)}ms, deadtime {deadtime_ms}ms"


def _set(session: ShellSession, given_ms: int | None) -> None:
    result = failure_detection.set_deadtime(session, given_ms)
    nodes, setting = ", ".join(result.nodes), _setting(result.timeout_ms)
    session.info(
        f"{nodes} would use {setting}" if session.dry_run else f"{nodes}: {setting}, applied and saved in ha.cf"
    )


def _off(session: ShellSession, client: Client) -> None:
    nodes, _ = times_of(client)
    if session.dry_run:
        session.info(f"{', '.join(nodes)} would stop measuring heartbeat timing and discard the measurements")
        return
    measure(client, on=False)
    session.info(f"{', '.join(nodes)}: heartbeat timing is no longer measured; the timeouts are unchanged")
