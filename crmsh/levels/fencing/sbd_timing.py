"""Keeps the SBD delays up to date in a cluster that `crm cluster init -s` has set up."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from cib.configuration import voters
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.setup.cluster_lock import locked
from host.health.sbd_delay_checks import about_delays, read_layout
from host.install import sbd_unit
from manage.actions import sbd, sbd_delays
from manage.actions.edit_configuration import edit, read_copy
from manage.actions.editing_node_files import change_file
from manage.actions.run_on_nodes import command_error_text, known_nodes, put_file
from manage.actions.sbd_fence_devices import sbd_devices
from manage.actions.shared_disks import TIMEOUT_S, outputs
from manage.common.tool_error import Failure
from manage.configuration.fencing_timeline import timeline_of
from stonith.sbd import (
    SETTINGS,
    START_DELAY,
    TIMING,
    has_automatic_timing,
    read_settings,
    start_delay_of,
    with_settings,
)
from stonith.timeline import Layout

FIX = "run 'crm cluster health sbd --fix'"


def _layout(session: ShellSession) -> Layout:
    return read_layout(session.backend.parsed())


def _is_automatic(session: ShellSession, daemons: list[sbd.SbdDaemon]) -> bool:
    return any(has_automatic_timing(each.settings) for each in daemons) and bool(
        sbd_devices(read_copy(session.backend))
    )


def _described(value: str) -> str:
    return f"set to {value}" if value else "removed"


def missing_settings(session: ShellSession, daemons: list[sbd.SbdDaemon], msgwait_s: int) -> Iterator[str]:
    """Yield a sentence for each automatic setting that does not even allow for msgwait."""
    if not (msgwait_s and _is_automatic(session, daemons)):
        return
    document = session.backend.parsed()
    timeline = timeline_of(document, _layout(session), msgwait_s)
    if timeline.timeout_ms < 1000 * timeline.shortest_sbd_timeout_s:
        yield f"fencing-timeout should be set to {timeline.sbd_timeout_s}s: {FIX}"
    short = [each for each in daemons if start_delay_of(each.settings, msgwait_s) < msgwait_s]
    for name, value in _start_delay_change(short, timeline.start_delay_s(voters(document))).items():
        yield f"{name} should be set to {value}: {FIX}"


def warn_about_delays(session: ShellSession, daemons: list[sbd.SbdDaemon], msgwait_s: int) -> None:
    """Print the findings of `crm cluster health` about the delays, and report a needlessly long start delay."""
    document, reached = session.backend.parsed(), [each for each in daemons if not each.problem]
    try:
        timeline = timeline_of(document, _layout(session), msgwait_s)
    except Failure as error:
        session.warning(f"the SBD delays were not checked: {error.text}")
        return
    nodes_by_text: dict[str, list[str]] = {}
    for daemon in reached:
        for found in about_delays(timeline, voters(document), daemon.node, daemon.settings):
            text = found.remedy.after(found.text) if found.remedy else found.text
            nodes_by_text.setdefault(text, []).append(daemon.node)
    for text, nodes in nodes_by_text.items():
        session.warning(text.replace("{}", ", ".join(nodes), 1))
    if msgwait_s and _is_automatic(session, daemons):
        wanted_s = timeline.start_delay_s(voters(document))
        late = [each for each in reached if start_delay_of(each.settings, msgwait_s) > wanted_s]
        for name in _start_delay_change(late, wanted_s):
            session.warning(f"{name} is longer than the recommended {wanted_s} s, which delays each boot: {FIX}")


def shorten_delays(session: ShellSession, daemons: list[sbd.SbdDaemon]) -> None:
    """Replace the fencing delays of version 1.0.0 if the timing is automatic. Call `update` afterwards."""
    if _is_automatic(session, daemons):
        shorten = partial(sbd_delays.shorten_race_delays, layout=_layout(session))
        for name, value in edit(session.backend, shorten).items():
            session.info(f"{name} was {_described(value)}")


def check_long_timeout(session: ShellSession, daemons: list[sbd.SbdDaemon], msgwait_s: int, *, fix: bool) -> None:
    """Warn about a fencing timeout that is longer than necessary, or with `fix` reduce it."""
    if not (msgwait_s and _is_automatic(session, daemons)):
        return
    shorten = partial(sbd_delays.shorten_timeout, layout=_layout(session), msgwait_s=msgwait_s)
    for name, value in (edit(session.backend, shorten) if fix else shorten(read_copy(session.backend))).items():
        if fix:
            session.info(f"{name} was {_described(value)}")
        else:
            session.warning(f"{name} is longer than the recommended {value}, which delays a retry: {FIX}")


def _start_delay_change(daemons: list[sbd.SbdDaemon], delay_s: int) -> dict[str, str]:
    nodes = [each.node for each in daemons if not each.problem and each.settings.get(START_DELAY) != str(delay_s)]
    return {f"{START_DELAY} on {', '.join(nodes)}": str(delay_s)} if nodes else {}


def update(session: ShellSession, previous_msgwait_s: int = 0) -> None:
    """Recalculate the delays if the timing is automatic. The caller must hold the cluster lock. Raises Failure."""
    daemons = sbd.query_sbd_daemons(known_nodes(session.backend))
    if not _is_automatic(session, daemons):
        return
    nodes, layout = [each.node for each in daemons if not each.problem], _layout(session)
    msgwait_s = sbd.longest_wait(sbd.read_timeouts(sbd.reader_of(nodes), sbd.configured_disks(daemons)))
    if not msgwait_s:
        raise CommandError("cannot read msgwait from any SBD disk: run 'crm sbd status'")
    changes = edit(session.backend, lambda copy: sbd_delays.adjust(copy, layout, msgwait_s, previous_msgwait_s))
    delay_s = sbd_delays.start_delay_s(read_copy(session.backend), layout, msgwait_s)
    _write_start_delay(nodes, delay_s)
    for name, value in (changes | _start_delay_change(daemons, delay_s)).items():
        session.info(f"{name} was {_described(value)}")
    if missed := [each.node for each in daemons if each.problem]:
        session.warning(f"{START_DELAY} was not updated on {', '.join(missed)}: when all nodes are online, {FIX}")


def _write_start_delay(nodes: list[str], delay_s: int) -> None:
    # Extend the unit's timeout first. Otherwise the node could fail to start.
    path = str(sbd_unit.START_DELAY_DROP_IN)
    for ran in put_file(nodes, path, sbd_unit.start_delay_text(delay_s).encode(), 0o644, TIMEOUT_S):
        if ran.code:
            raise CommandError(f"{path} could not be written on {ran.node}: {command_error_text(ran)}")
    outputs(nodes, ["systemctl", "daemon-reload"], "reload systemd")
    _write_settings(nodes, {START_DELAY: str(delay_s)})


def _write_settings(nodes: list[str], values: dict[str, str]) -> None:
    if problems := change_file(nodes, SETTINGS, partial(with_settings, values=values)):
        details = tuple(f"  {node}: {text}" for node, text in problems.items())
        raise CommandError(f"{SETTINGS} could not be updated", details)


def enable(session: ShellSession, daemons: list[sbd.SbdDaemon]) -> None:
    """Make the timing automatic, unless the administrator has turned that off. Raises Failure."""
    if all(has_automatic_timing(each.settings) for each in daemons if each.settings.get(TIMING)):
        _write_settings([each.node for each in daemons], {TIMING: "auto"})
        update(session)


def disable(session: ShellSession, nodes: list[str]) -> None:
    """Remove the automatic delays before SBD is purged. Raises Failure."""
    if automatic := [each.node for each in sbd.query_sbd_daemons(nodes) if has_automatic_timing(each.settings)]:
        edit(session.backend, sbd_delays.remove_race_delays, session.force)
        for name in edit(session.backend, sbd_delays.remove_timeout, session.force):
            session.info(f"{name} was removed")
        _write_settings(automatic, {TIMING: "", START_DELAY: "no"})
        outputs(automatic, ["rm", "-f", str(sbd_unit.START_DELAY_DROP_IN)], "remove the start delay of sbd")


@contextmanager
def updating(session: ShellSession) -> Iterator[None]:
    """Recalculate the delays after a `with` block that has changed the cluster's layout."""
    before = _automatic_layout(session)
    yield
    if not session.dry_run and _automatic_layout(session) not in (None, before):
        try:
            with locked(session, "health sbd"):
                update(session)
        except Failure as error:  # The command itself has succeeded.
            session.warning(f"the SBD delays were not updated ({error.text}): {FIX}")


def _automatic_layout(session: ShellSession) -> Layout | None:
    """Return the layout if this machine is a running node with automatic timing."""
    try:
        settings = read_settings(Path(SETTINGS).read_text("utf-8", "replace"))
        return _layout(session) if has_automatic_timing(settings) and session.backend.live else None
    except (OSError, Failure):
        return None
