"""The checks of `crm sbd status` and `crm cluster health sbd`."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping
from itertools import chain

from cib.configuration import cluster_options
from crmsh.levels.fencing import sbd_changes, sbd_diskless, sbd_timing
from crmsh.levels.fencing.sbd_changes import Request, cluster_nodes, query_all
from crmsh.levels.fencing.sbd_timing import FIX
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from crmsh.levels.framework.confirmations import require_live_cib, with_confirmation_flags
from crmsh.levels.framework.dispatch import check_skill_level
from crmsh.levels.setup.cluster_lock import locked
from manage.actions import sbd_fence_devices
from manage.actions.edit_configuration import edit, read_copy
from manage.actions.resource_parameters import find_resource, get_parameter
from manage.actions.sbd import (
    POWER_TIMEOUT_S,
    SbdDaemon,
    configured_disks,
    longest_wait,
    query_sbd_daemons,
    read_timeouts,
    read_uuids,
    reader_of,
)
from manage.actions.sbd_fence_devices import is_stopped, power_timeout, sbd_devices
from manage.actions.watchdog_fencing import WATCHDOG_NEEDS_THREE, check_fencing_watchdogs
from manage.common.tool_error import Failure
from manage.configuration.fencing_check import watchdog_nodes
from manage.configuration.properties import mixed_naming_notices
from manage.configuration.working_copy import WorkingCopy
from stonith.sbd import (
    SETTINGS,
    SHARED,
    START_DELAY,
    crashdump_timeout,
    shortest_msgwait,
)
from stonith.timeline import power_timeout_for

Headers = Mapping[str, Mapping[str, int]]
"""The timeouts on each disk."""
_DISABLED = "fencing is disabled: run 'crm configure property fencing-enabled=true'"


@with_confirmation_flags
def health(session: ShellSession, arguments: list[str]) -> None:
    """Check SBD or watchdog fencing. With --fix, first correct the timeouts."""
    if unknown := [word for word in arguments if word not in ("--fix", "-f")]:
        raise CommandError(f"health sbd: unknown argument '{unknown[0]}': expected --fix")
    if arguments:
        require_live_cib(session)
        check_skill_level(session, "sbd", "configure")
        if session.dry_run:
            raise CommandError("health sbd: --fix has no dry run: omit --fix to list the problems")
    nodes = cluster_nodes(session)
    daemons = query_sbd_daemons(nodes)
    if configured_disks(daemons) or sbd_devices(read_copy(session.backend)):
        if arguments:
            with locked(session, "health sbd"):
                _fix(session, query_all(session, nodes))
            daemons = query_sbd_daemons(nodes)
        headers = read_timeouts(reader_of(nodes), configured_disks(daemons))
        sbd_timing.check_long_timeout(session, daemons, longest_wait(headers), fix=bool(arguments))
        sbd_timing.warn_about_delays(session, daemons, longest_wait(headers))
        for notice in mixed_naming_notices(read_copy(session.backend)):
            session.info(notice)
        is_safe, problems = report_problems(session, daemons, headers), list(_gaps(session, daemons, headers))
    else:
        is_safe, problems = True, _watchdog_problems(session, nodes, fix=bool(arguments))
    for text in problems:
        session.error(text)
    if problems or not is_safe:
        raise CommandError("the SBD check failed: see the errors above")
    session.out("SBD: Check sbd timeout configuration: OK")


def _watchdog_problems(session: ShellSession, nodes: list[str], *, fix: bool) -> list[str]:
    if not any(sbd_diskless.configured_watchdogs(nodes).values()):
        return ["neither SBD nor a watchdog is configured: see 'crm help manual sbd'"]
    options = cluster_options(session.backend.parsed())
    if not options.stonith_enabled:
        return [_DISABLED]
    if not options.watchdog_timeout_ms:
        if not fix:
            return [f"{sbd_diskless.PROPERTY} is not set, so the watchdogs are not used for fencing: {FIX}"]
        sbd_diskless.enable(session, nodes)
        session.info(f"watchdog fencing was enabled with {sbd_diskless.PROPERTY}=-1")
        wait_until_idle(session)
    document = session.backend.parsed()
    if not watchdog_nodes(document):
        return [WATCHDOG_NEEDS_THREE]
    members = session.backend.client().change_files(None, trial=True).members
    return [each.text for each in check_fencing_watchdogs(document, members)]


def _short_waits(daemons: list[SbdDaemon], headers: Headers) -> dict[str, int]:
    """Return the required msgwait of each disk on which it is too short."""
    crashdump_s = max(crashdump_timeout(each.settings) for each in daemons)
    needed = {disk: shortest_msgwait(found["watchdog"], crashdump_s) for disk, found in headers.items() if found}
    return {disk: wait for disk, wait in needed.items() if headers[disk]["msgwait"] < wait}


def _fix(session: ShellSession, daemons: list[SbdDaemon]) -> None:
    nodes, disks = [each.node for each in daemons], configured_disks(daemons)
    if any(set(each.disks) != set(disks) for each in daemons):
        raise CommandError("the nodes list different disks: select the disks with 'crm sbd configure device=DISK'")
    headers = read_timeouts(reader_of(nodes), disks)
    if short := _short_waits(daemons, headers):
        watchdog_s = max(found.get("watchdog", 0) for found in headers.values())
        timeouts = {"watchdog": watchdog_s, "msgwait": max(longest_wait(headers), *short.values())}
        sbd_changes.change(session, daemons, Request(disks, timeouts))
    for text in edit(session.backend, lambda copy: sbd_fence_devices.raise_timeouts(copy, longest_wait(headers))):
        session.info(text)
    if _dumps_without_watchdog(read_copy(session.backend), daemons):
        edit(session.backend, lambda copy: sbd_fence_devices.set_on_all(copy, "crashdump", ""))
        session.info("the crashdump parameter was removed from the SBD fence devices")
    sbd_timing.shorten_delays(session, daemons)
    sbd_timing.update(session)


def _dumps_without_watchdog(copy: WorkingCopy, daemons: list[SbdDaemon]) -> bool:
    values = (
        get_parameter(find_resource(copy, name), "instance_attributes", "crashdump") for name in sbd_devices(copy)
    )
    dumps = any((value or "").lower() in ("1", "yes", "on", "true") for value in values)
    return dumps and not all(crashdump_timeout(each.settings) for each in daemons)


def _gaps(session: ShellSession, daemons: list[SbdDaemon], headers: Headers) -> Iterator[str]:
    """Yield the problems that `crm sbd status` tolerates, because they also occur during a manual setup."""
    copy, reached = read_copy(session.backend), [each for each in daemons if not each.problem]
    nodes = [each.node for each in reached]
    yield from (f"{each.node} could not be checked: {each.problem}" for each in daemons if each.problem)
    for name in (*SHARED, START_DELAY):
        if len({each.settings.get(name, "") for each in reached}) > 1:
            values = ", ".join(f"'{each.settings.get(name, '')}' on {each.node}" for each in reached)
            yield f"{name} differs between the nodes ({values}): correct {SETTINGS}"
    for disk, found in headers.items():
        if not found or len(set(read_uuids(nodes, disk).values())) > 1:
            yield f"the nodes do not all read the same SBD header from {disk}: check their access to the disk"
    if not cluster_options(copy.document).stonith_enabled:
        yield _DISABLED
    if all(is_stopped(copy, name) for name in sbd_devices(copy)):
        yield "no SBD fence device is enabled"
    if sbd_fence_devices.is_fencing_timeout_short(copy, longest_wait(headers)):
        yield f"fencing times out before an SBD message counts as delivered: {FIX}"
    if _dumps_without_watchdog(copy, reached):
        yield f"fencing requests a crash dump, but crashdump-watchdog-timeout is not set: {FIX}"
    yield from sbd_timing.missing_settings(session, daemons, longest_wait(headers))


def warn_about_settings(session: ShellSession, daemons: list[SbdDaemon]) -> None:
    """Print the problems of the SBD settings as warnings, which do not affect the exit status."""
    if disks := configured_disks(daemons):
        headers = read_timeouts(reader_of([each.node for each in daemons]), disks)
        try:
            for text in chain(_msgwait_problems(daemons, headers), _gaps(session, daemons, headers)):
                session.warning(text)
            sbd_timing.warn_about_delays(session, daemons, longest_wait(headers))
        except Failure as error:
            session.warning(f"the SBD settings could not be checked: {error.text}")


def _msgwait_problems(daemons: list[SbdDaemon], headers: Headers) -> list[str]:
    return [
        f"msgwait on {disk} is {headers[disk]['msgwait']} s, but a node may take {needed} s to reset: {FIX}"
        for disk, needed in _short_waits(daemons, headers).items()
    ]


def report_problems(session: ShellSession, daemons: list[SbdDaemon], headers: Headers) -> bool:
    """Report problems with the SBD setup. Return False if fencing would fail or would falsely report success."""
    short = _msgwait_problems(daemons, headers)
    for text in short:
        session.error(text)
    return _check_fence_devices(session, daemons, headers) and not short


def _check_fence_devices(
    session: ShellSession, watchers: list[SbdDaemon], timeouts: Mapping[str, Mapping[str, int]]
) -> bool:
    """Report problems with the fence devices. Return False if fencing would fail or would falsely report success."""
    copy = read_copy(session.backend)
    fencing, safe = sbd_devices(copy), True
    if not timeouts:
        session.info("sbd has no disk: run 'crm sbd device add DISK' to add one")
    for name, written in fencing.items():
        blind = {
            watcher.node: ", ".join(unread)
            for watcher in watchers
            if not watcher.problem and (unread := [disk for disk in written if disk not in watcher.watched])
        }
        if is_stopped(copy, name):
            if not blind:
                session.info(f"'{name}' is stopped but ready for use: run 'crm resource start {name}'")
            continue
        for node, unseen in blind.items():
            safe = False
            session.error(
                f"sbd on {node} does not watch {unseen}, so fence device '{name}' would report the node "
                f"as fenced while the node keeps running; run 'crm resource stop {name}' until this is "
                "fixed"
            )
        more = [disk for disk in timeouts if disk not in written and all(disk in w.watched for w in watchers)]
        if more:
            value = ",".join([*written, *more])
            session.info(
                f"to use {', '.join(more)} for fencing, run 'crm resource param {name} set devices "
                f"{shlex.quote(value)}'"
            )
    disks = [disk for disk in timeouts if all(disk in watcher.watched for watcher in watchers)]
    if disks and not fencing:
        session.info(
            f"no fence device uses the disks yet: run 'crm script run sbd devices={shlex.quote(','.join(disks))}'"
        )
    wait = longest_wait(timeouts)
    for name in [name for name in fencing if not is_stopped(copy, name)]:
        given = power_timeout(copy, name, POWER_TIMEOUT_S)
        if 0 < given < power_timeout_for(wait):
            remedy = f"run 'crm resource param {name} set power_timeout {power_timeout_for(wait)}'"
            if not power_timeout(copy, name, 0):
                session.warning(
                    f"on nodes with an earlier Pacekeeper version, fence device '{name}' times out after "
                    f"only {given} s: {remedy}"
                )
            elif given <= wait:
                safe = False
                text = f"'{name}' times out after {given} s, but msgwait is {wait} s, so fencing always fails"
                session.error(f"{text}; {remedy}")
            else:
                session.warning(f"'{name}' times out after {given} s, which is barely longer than msgwait: {remedy}")
    if sbd_fence_devices.is_fencing_timeout_short(copy, wait):
        session.warning(
            f"stonith-timeout is too short, because SBD fencing takes {wait} s: run 'crm configure "
            f"property stonith-timeout={power_timeout_for(wait)}s'"
        )
    return safe
