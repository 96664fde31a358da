"""The `sbd` level: fencing through messages on shared disks."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import nullcontext

from msgspec import UNSET, Struct, UnsetType

from cib.configuration import cluster_options
from crmsh.levels.fencing import sbd_health
from crmsh.levels.framework.command_framework import (
    Command,
    CommandError,
    Completion,
    Level,
    Run,
    ShellSession,
    commands,
)
from crmsh.levels.framework.confirmations import with_confirmation_flags
from crmsh.shell.completion_sources import source
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.editing.properties import property_value
from manage.fencing.sbd.inspection.disks_and_daemons import (
    SbdDaemon,
    Slot,
    configured_disks,
    query_sbd_daemons,
    read_slots,
    read_timeouts,
    reader_of,
)
from manage.fencing.sbd.inspection.sbd_fence_devices import sbd_devices
from manage.fencing.sbd.inspection.shared_disks import device_path, split_disks
from manage.fencing.sbd.setup import changes
from manage.fencing.sbd.setup.changes import Request, cluster_nodes, query_all
from manage.procedures.procedure import exclusive
from stonith.sbd import (
    SETTINGS,
)

_PARTS = {
    "disk_metadata": "timeouts on the disks",
    "sysconfig": SETTINGS,
    "property": "fencing properties of the cluster",
}
_PROPERTIES = ("stonith-enabled", "stonith-timeout", "stonith-watchdog-timeout")
_TIMEOUT, _WATCHDOG, _DISK = "-timeout", "watchdog-device", "device"
_HELP = {
    "watchdog-timeout": "seconds without disk access after which a node resets itself",
    "msgwait-timeout": "seconds until an SBD fencing message is considered delivered (at least twice watchdog-timeout)",
    "allocate-timeout": "seconds to wait while a message slot is allocated for a node on an SBD disk",
    "loop-timeout": "seconds between reads of an SBD disk",
    "crashdump-watchdog-timeout": "seconds that a fenced node may spend on a crash dump",
    _DISK: "a shared disk; repeat for each disk",
    _WATCHDOG: "the watchdog that sbd uses, such as /dev/watchdog",
}


class SbdStatus(Struct):
    """The state and settings of SBD. The command and its arguments select the keys."""

    nodes: list[SbdDaemon] | UnsetType = UNSET
    timeouts: dict[str, dict[str, int]] | UnsetType = UNSET
    """The timeouts in each disk's header, in seconds."""
    slots: dict[str, list[Slot]] | UnsetType = UNSET
    """The node slots on each disk."""
    properties: dict[str, str | None] | UnsetType = UNSET
    """The cluster properties that affect SBD."""


# --- read-only commands


def status(session: ShellSession, arguments: list[str]) -> None:
    """Print each node's SBD disks and the message slots on those disks, and check that SBD fencing is reliable."""
    nodes = cluster_nodes(session)
    watchers = query_sbd_daemons(nodes)
    lines = []
    for watcher in watchers:
        watched = f"watches {', '.join(watcher.watched)}" if watcher.watched else "does not watch any disk"
        lines.append(f"{watcher.node}: {watcher.problem or watched}")
    session.report(SbdStatus(nodes=watchers), "\n".join(lines))
    reader = reader_of(nodes)
    disks = list(dict.fromkeys(disk for watcher in watchers for disk in watcher.disks))
    timeouts = read_timeouts(reader, disks)
    slots, lines = {disk: read_slots(reader, disk) for disk in disks}, []
    for disk in disks:
        lines.append(f"{disk}: {_format_timeouts(timeouts[disk])}")
        lines += [
            f"  {slot.node}: {slot.message}{f' from {slot.sender}' if slot.sender else ''}" for slot in slots[disk]
        ]
    session.report(SbdStatus(timeouts=timeouts, slots=slots), "\n".join(lines))
    if not sbd_health.report_problems(session, watchers):
        raise CommandError("SBD fencing is not reliable: see the errors above")


def _format_timeouts(timeouts: Mapping[str, int]) -> str:
    return ", ".join(f"{name} {value} s" for name, value in timeouts.items()) or "not initialised for sbd"


def _as_in_file(value: str) -> str:
    return f'"{value}"' if re.search(r"[;\s]", value) else value


def _show(session: ShellSession, parts: list[str]) -> None:
    for part in parts:
        if part not in _PARTS:
            raise CommandError(f"configure show: unknown part '{part}'{did_you_mean(part, list(_PARTS))}")
    nodes = cluster_nodes(session)
    watchers = query_sbd_daemons(nodes)
    for part in parts or _PARTS:
        if part == "disk_metadata":
            found = read_timeouts(reader_of(nodes), dict.fromkeys(disk for w in watchers for disk in w.disks))
            session.report(
                SbdStatus(timeouts=found),
                "\n".join(f"{disk}: {_format_timeouts(timeouts)}" for disk, timeouts in found.items()),
            )
        elif part == "sysconfig":
            for watcher in watchers:
                lines = [f"{watcher.node}: {name}={_as_in_file(value)}" for name, value in watcher.settings.items()]
                session.report(
                    SbdStatus(nodes=[watcher]), "\n".join(lines) or f"{watcher.node}: {watcher.problem}", append=True
                )
        else:
            copy = read_copy(session.backend)
            values = {name: property_value(copy, name) for name in _PROPERTIES}
            session.report(SbdStatus(properties=values), "\n".join(f"{name}={value}" for name, value in values.items()))
    sbd_health.warn_about_settings(session, watchers)


# --- commands that make changes


def device(session: ShellSession, arguments: list[str]) -> None:
    """Add or remove SBD disks."""
    if len(arguments) < 2:
        raise CommandError("device: expected add or remove, and a disk")
    verb, *words = arguments
    if verb not in ("add", "remove"):
        raise CommandError(f"device: unknown action '{verb}': expected add or remove")
    named = split_disks(words)
    watchers = query_all(cluster_nodes(session))
    select = changes.with_disks if verb == "add" else changes.without_disks
    _change(session, watchers, select(configured_disks(watchers), named))


def _change(session: ShellSession, daemons: list[SbdDaemon], request: Request) -> None:
    outcome = changes.change(session, daemons, request)
    if outcome is changes.Outcome.CHECKED:
        session.out(f"sbd would use {', '.join(request.disks)}")
    elif outcome is changes.Outcome.UNCHANGED:
        session.out("No change in SBD configuration")


def configure(session: ShellSession, arguments: list[str]) -> None:
    """Show or change the disks, their timeouts and the watchdog."""
    if not arguments:
        raise CommandError("configure: expected show or NAME=VALUE")
    if arguments[0] == "show":
        _show(session, arguments[1:])
        return
    timeouts: dict[str, int] = {}
    disks, watchdog = [], ""
    for word in arguments:
        name, _, value = word.partition("=")
        if name not in _HELP or not value:
            raise CommandError(f"configure: '{word}': expected show, or {'=… '.join(_HELP)}=…")
        if name == _DISK:
            disks.append(value)
        elif name == _WATCHDOG:
            watchdog = device_path(value)
        elif value.isascii() and value.isdigit() and 0 < int(value[:6]) < 100_000:
            timeouts[name.removesuffix(_TIMEOUT)] = int(value[:6])
        else:
            raise CommandError(f"configure: {name}: '{value}' is not a number of seconds above 0")
    crashdump_s = timeouts.pop("crashdump-watchdog", None)
    watchers = query_all(cluster_nodes(session))
    disks = disks or configured_disks(watchers)
    if not disks and cluster_options(session.backend.parsed()).watchdog_timeout_ms:
        raise CommandError(
            "watchdog fencing has no SBD settings: its timeout follows the deadtime. See 'crm help manual sbd'"
        )
    _change(session, watchers, Request(disks, timeouts, watchdog, crashdump_s))
    if crashdump_s:
        session.info("crash dumps also require kdump on every node")


def _purge_crashdump(session: ShellSession, word: str) -> None:
    if word != "crashdump":
        raise CommandError(f"purge: unknown argument '{word}': expected crashdump")
    watchers = query_all(cluster_nodes(session))
    _change(session, watchers, Request(configured_disks(watchers), crashdump_s=0))


def purge(session: ShellSession, arguments: list[str]) -> None:
    """Disable SBD fencing on all nodes, or only its crash dumps."""
    if arguments:
        _purge_crashdump(session, " ".join(arguments))
        return
    nodes, fencing = cluster_nodes(session), list(sbd_devices(read_copy(session.backend)))
    if session.dry_run:
        session.out(
            f"{', '.join(fencing) or 'no resource'} would be deleted, and all disks would be removed from "
            "the sbd configuration"
        )
        return
    changes.purge(session, nodes)


def _serialised(run: Run) -> Run:
    """Wrap a command so that no node joins with the old settings while it runs."""

    @with_confirmation_flags
    def serialised(session: ShellSession, arguments: list[str]) -> None:
        with nullcontext() if arguments[:1] == ["show"] else exclusive(session, "'crm sbd'", idempotent=True):
            run(session, arguments)

    return serialised


# --- completion


def _complete_device(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    if not before:
        return [Completion("add", "add a disk"), Completion("remove", "remove a disk")]
    if before[0] == "remove":
        return [
            Completion(disk)
            for disk in configured_disks(query_sbd_daemons(cluster_nodes(session)))
            if disk not in before
        ]
    return source(session, "file")


def _complete_configure(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    if before[:1] == ["show"]:
        return [Completion(part, about) for part, about in _PARTS.items() if part not in before]
    given = {word.partition("=")[0] for word in before} - {_DISK}
    found = [Completion(f"{name}=", about, is_begun=True) for name, about in _HELP.items() if name not in given]
    return found if before else [Completion("show", "show the SBD configuration"), *found]


LEVEL = Level(
    name="sbd",
    summary="manage SBD (fencing through shared disks)",
    commands=commands(
        Command("status", status, "status", "show the SBD disks and check that fencing is reliable", maximum=0),
        Command("device", _serialised(device), "device {add|remove} DISK…", "add or remove SBD disks", minimum=2,
                changes=True, complete=_complete_device, example="device add /dev/disk/by-id/scsi-1-part1"),
        Command("configure", _serialised(configure), "configure show [PART…] | NAME=VALUE…",
                "show or set the disks, timeouts and watchdog", minimum=1, changes=True, complete=_complete_configure,
                example="configure watchdog-timeout=15 msgwait-timeout=30"),
        Command("purge", _serialised(purge), "purge [crashdump]", "disable SBD fencing", maximum=2, changes=True,
                arguments=("crashdump",)),
    ),
)  # fmt: skip
