"""The `sbd` level: fencing through messages on shared disks.

fence_sbd writes a message to a disk and reports success after a timeout, whether or not the target read it. Fencing is
therefore safe only if every node watches every disk that the agent writes to. `status` checks this invariant, and the
other commands order their steps to preserve it.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from functools import partial

from msgspec import UNSET, Struct, UnsetType

from crmsh.levels.command_framework import Command, CommandError, Completion, Level, ShellSession, commands
from crmsh.levels.confirmations import can_prompt
from crmsh.shell.completion_sources import source
from heartbeat.config.cluster_stack import recorded_engine
from heartbeat.messages import Engine
from host.install import sbd_unit
from ipc.files.node_directories import NodeDirectories
from manage.actions.edit_configuration import edit, read_copy
from manage.actions.editing_node_files import change_file
from manage.actions.resource_parameters import find_resource, get_parameter, set_parameter
from manage.actions.run_on_nodes import command_error_text, is_local_node, known_nodes, put_file, run_on
from manage.actions.sbd import (
    DEFAULTS,
    POWER_TIMEOUT_S,
    SbdDaemon,
    Slot,
    longest_wait,
    power_timeout_for,
    query_sbd_daemons,
    read_slots,
    read_timeouts,
    write_disk,
)
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.durations import seconds
from manage.configuration.properties import property_value
from manage.configuration.working_copy import WorkingCopy
from stonith.sbd import SETTINGS, with_settings

DISKS_MAX = 3
"""The maximum number of disks that sbd supports."""
_SERVICE_S_MAX = 60.0
_AGENT = "fence_sbd"
_PARTS = {
    "disk_metadata": "timeouts on the disks",
    "sysconfig": SETTINGS,
    "property": "fencing properties of the cluster",
}
_PROPERTIES = ("stonith-enabled", "stonith-timeout")
_TIMEOUT, _WATCHDOG, _DISK = "-timeout", "watchdog-device", "device"
_HELP = {
    "watchdog-timeout": "seconds without disk access after which a node resets itself",
    "msgwait-timeout": "seconds until an SBD fencing message is considered delivered (at least twice watchdog-timeout)",
    "allocate-timeout": "seconds to wait while a message slot is allocated for a node on an SBD disk",
    "loop-timeout": "seconds between reads of an SBD disk",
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


def _engine() -> Engine:
    """Return the name of this node's cluster stack.

    This is also the name of the systemd unit that sbd is started and stopped with.
    """
    return recorded_engine(NodeDirectories.from_environment().state)


def _restart() -> str:
    return f"run 'systemctl restart {_engine()}' on one node at a time"


def _nodes(session: ShellSession) -> list[str]:
    nodes = known_nodes(session.backend)
    if not nodes:
        raise CommandError("the configuration has no nodes yet")
    return nodes


def _reader(nodes: list[str]) -> str:
    """Return the node from which to access the shared disks, preferring the local node."""
    return next(filter(is_local_node, nodes), nodes[0])


def _fencing(copy: WorkingCopy) -> dict[str, list[str]]:
    """Return the disks of each fence_sbd resource, keyed by resource id."""
    found = {}
    for element in copy.objects():
        if element.get("class") == "stonith" and element.get("type") == _AGENT:
            value = get_parameter(element, "instance_attributes", "devices") or ""
            found[element.get("id", "")] = [disk.strip() for disk in value.split(",") if disk.strip()]
    return found


# --- read-only commands


def status(session: ShellSession, arguments: list[str]) -> None:
    """Print each node's SBD disks and the message slots on those disks, and check that SBD fencing is reliable."""
    nodes = _nodes(session)
    watchers = query_sbd_daemons(nodes)
    lines = []
    for watcher in watchers:
        watched = f"watches {', '.join(watcher.watched)}" if watcher.watched else "does not watch any disk"
        lines.append(f"{watcher.node}: {watcher.problem or watched}")
    session.report(SbdStatus(nodes=watchers), "\n".join(lines))
    reader = _reader(nodes)
    disks = list(dict.fromkeys(disk for watcher in watchers for disk in watcher.disks))
    timeouts = read_timeouts(reader, disks)
    slots, lines = {disk: read_slots(reader, disk) for disk in disks}, []
    for disk in disks:
        lines.append(f"{disk}: {_format_timeouts(timeouts[disk])}")
        lines += [
            f"  {slot.node}: {slot.message}{f' from {slot.sender}' if slot.sender else ''}" for slot in slots[disk]
        ]
    session.report(SbdStatus(timeouts=timeouts, slots=slots), "\n".join(lines))
    if not _report_problems(session, watchers, timeouts):
        raise CommandError("SBD fencing is not reliable: see the errors above")


def _format_timeouts(timeouts: Mapping[str, int]) -> str:
    return ", ".join(f"{name} {value} s" for name, value in timeouts.items()) or "not initialised for sbd"


def _report_problems(
    session: ShellSession, watchers: list[SbdDaemon], timeouts: Mapping[str, Mapping[str, int]]
) -> bool:
    """Report problems with the SBD setup. Return False if fencing would fail or would falsely report success."""
    copy = read_copy(session.backend)
    fencing, safe = _fencing(copy), True
    if not timeouts:
        session.info("sbd has no disk: run 'crm sbd device add DISK' to add one")
    for name, written in fencing.items():
        blind = {
            watcher.node: ", ".join(unread)
            for watcher in watchers
            if not watcher.problem and (unread := [disk for disk in written if disk not in watcher.watched])
        }
        if _is_stopped(copy, name):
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
    for name in [name for name in fencing if not _is_stopped(copy, name)]:
        given = _power_timeout(copy, name, POWER_TIMEOUT_S)
        if 0 < given < power_timeout_for(wait):
            remedy = f"run 'crm resource param {name} set power_timeout {power_timeout_for(wait)}'"
            if not _power_timeout(copy, name, 0):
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
    if fencing and seconds(property_value(copy, "stonith-timeout") or "", "stonith-timeout") <= wait:
        session.warning(
            f"stonith-timeout is too short, because SBD fencing takes {wait} s: run 'crm configure "
            f"property stonith-timeout={wait * 6 // 5}s'"
        )
    return safe


def _is_stopped(copy: WorkingCopy, name: str) -> bool:
    return (get_parameter(find_resource(copy, name), "meta_attributes", "target-role") or "").lower() == "stopped"


def _power_timeout(copy: WorkingCopy, name: str, default: float) -> float:
    """Return a fence_sbd resource's power_timeout in seconds, or `default` if it is not set.

    A value of 0 means that only the cluster's fencing timeout applies.
    """
    given = get_parameter(find_resource(copy, name), "instance_attributes", "power_timeout")
    return seconds(given, f"power_timeout of {name}") if given else default


def _show(session: ShellSession, parts: list[str]) -> None:
    for part in parts:
        if part not in _PARTS:
            raise CommandError(f"configure show: unknown part '{part}'{did_you_mean(part, list(_PARTS))}")
    nodes = _nodes(session)
    watchers = query_sbd_daemons(nodes)
    for part in parts or _PARTS:
        if part == "disk_metadata":
            found = read_timeouts(_reader(nodes), dict.fromkeys(disk for w in watchers for disk in w.disks))
            session.report(
                SbdStatus(timeouts=found),
                "\n".join(f"{disk}: {_format_timeouts(timeouts)}" for disk, timeouts in found.items()),
            )
        elif part == "sysconfig":
            for watcher in watchers:
                lines = [f"{watcher.node}: {name}={value}" for name, value in watcher.settings.items()]
                session.report(
                    SbdStatus(nodes=[watcher]), "\n".join(lines) or f"{watcher.node}: {watcher.problem}", append=True
                )
        else:
            copy = read_copy(session.backend)
            values = {name: property_value(copy, name) for name in _PROPERTIES}
            session.report(SbdStatus(properties=values), "\n".join(f"{name}={value}" for name, value in values.items()))


# --- commands that make changes


def device(session: ShellSession, arguments: list[str]) -> None:
    """Add or remove SBD disks."""
    verb, *named = arguments
    if verb not in ("add", "remove"):
        raise CommandError(f"device: unknown action '{verb}': expected add or remove")
    watchers = _query_all_nodes(session)
    disks = _configured(watchers)
    if verb == "add":
        if known := [disk for disk in named if disk in disks]:
            raise CommandError(f"{', '.join(known)} is used already")
        _apply_settings(session, watchers, [*disks, *named], {})
        return
    if unknown := [disk for disk in named if disk not in disks]:
        raise CommandError(f"{', '.join(unknown)} is not used; sbd uses {', '.join(disks) or 'no disk'}")
    if set(named) == set(disks):
        raise CommandError("cannot remove the last disk: run 'crm sbd purge' to disable SBD fencing")
    _apply_settings(session, watchers, [disk for disk in disks if disk not in named], {})


def configure(session: ShellSession, arguments: list[str]) -> None:
    """Show or change the disks, their timeouts and the watchdog."""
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
            watchdog = _path(value)
        elif value.isascii() and value.isdigit() and 0 < int(value[:6]) < 100_000:
            timeouts[name.removesuffix(_TIMEOUT)] = int(value[:6])
        else:
            raise CommandError(f"configure: {name}: '{value}' is not a number of seconds above 0")
    if "watchdog" in timeouts:
        timeouts.setdefault("msgwait", 2 * timeouts["watchdog"])
    watchers = _query_all_nodes(session)
    _apply_settings(session, watchers, disks or _configured(watchers), timeouts, watchdog)


def _path(text: str) -> str:
    if not re.fullmatch(r"/[\w./:+@=-]+", text):
        raise CommandError(f"'{text}' is not an absolute device path, such as /dev/disk/by-id/…")
    return text


def _query_all_nodes(session: ShellSession) -> list[SbdDaemon]:
    """Return the state of sbd on all nodes, in preparation for changing their SBD settings.

    Raise CommandError if a node cannot be queried, because that node would be left with the old settings.
    """
    watchers = query_sbd_daemons(_nodes(session))
    for watcher in watchers:
        if watcher.problem:
            session.error(f"{watcher.node}: {watcher.problem}")
    if any(watcher.problem for watcher in watchers):
        raise CommandError("nothing was changed: every node must be reachable and have sbd installed")
    return watchers


def _configured(watchers: list[SbdDaemon]) -> list[str]:
    return list(dict.fromkeys(disk for watcher in watchers for disk in watcher.disks))


def _apply_settings(
    session: ShellSession, watchers: list[SbdDaemon], disks: list[str], timeouts: dict[str, int], watchdog: str = ""
) -> None:
    """Write the SBD disks and timeouts to every node's sbd configuration, keeping the other settings.

    The change takes effect when a node is next started.
    """
    nodes, before = [watcher.node for watcher in watchers], _configured(watchers)
    _check_disks(nodes, before, disks)
    if not session.force:
        _check_watchdogs(watchers, watchdog)
    there = read_timeouts(_reader(nodes), dict.fromkeys([*before, *disks]))
    wanted = {**next(filter(None, there.values()), DEFAULTS), **timeouts}
    if wanted["msgwait"] < 2 * wanted["watchdog"]:
        text = f"a node may take {2 * wanted['watchdog']} s, twice its watchdog-timeout, to reset"
        raise CommandError(f"msgwait-timeout={wanted['msgwait']} is too short: {text}")
    fresh = [disk for disk in disks if not there[disk] or not wanted.items() <= there[disk].items()]
    _confirm_initialisation(session, watchers, fresh)
    if session.dry_run:
        session.out(f"sbd would use {', '.join(disks)}")
        return
    if not set(before) <= set(disks):
        _restrict_fence_devices(session, disks)
    _raise_power_timeouts(session, wanted["msgwait"])
    for disk in fresh:
        if problem := write_disk(_reader(nodes), disk, wanted):
            raise CommandError(f"{disk} could not be written: {problem}")
    values = {"SBD_DEVICE": ";".join(disks), "SBD_PACEMAKER": "no", "SBD_SYNC_RESOURCE_STARTUP": "no"}
    values |= {"SBD_WATCHDOG_DEV": watchdog} if watchdog else {}
    problems = change_file(nodes, SETTINGS, partial(with_settings, values=values))
    _report_failures(session, problems, f"{SETTINGS} could not be updated")
    for ran in put_file(nodes, str(sbd_unit.DROP_IN), sbd_unit.TEXTS[_engine()].encode(), 0o644, _SERVICE_S_MAX):
        if ran.code:
            session.warning(f"{ran.node}: {sbd_unit.DROP_IN} could not be written: {command_error_text(ran)}")
    _run_systemctl(session, nodes, sbd_unit.REQUIRED)
    session.info(f"sbd will use {', '.join(disks)} after each node is restarted: {_restart()}")
    session.info("after the restarts, run 'crm sbd status' to check the result and see the next step")
    if len(disks) == 1:
        # Only with Pacemaker does sbd check the cluster's health before it resets a node that lost its disks.
        session.warning(f"if {disks[0]} fails, all nodes reset themselves: use three disks to tolerate the loss of one")


def _check_disks(nodes: list[str], before: list[str], disks: list[str]) -> None:
    """Check a new list of SBD disks.

    Raise CommandError if a disk is unusable, or if the list would replace all current disks at once.
    """
    if not 0 < len(disks) <= DISKS_MAX:
        raise CommandError(f"sbd requires 1 to {DISKS_MAX} disks: run 'crm sbd device add DISK' to add one")
    if before and not set(before) & set(disks):
        text = "add the new disk, restart every node, then remove the old disk"
        raise CommandError(
            f"at least one of the current disks ({', '.join(before)}) must remain, or no node could be "
            f"fenced during the change: {text}"
        )
    for disk in disks:
        if missing := [ran.node for ran in run_on(nodes, ["test", "-b", _path(disk)], _SERVICE_S_MAX) if ran.code]:
            raise CommandError(f"{disk} is not a disk on {', '.join(missing)}: it needs the same name on every node")


def _check_watchdogs(watchers: list[SbdDaemon], wanted: str) -> None:
    """Raise CommandError if a node has no watchdog device. sbd cannot start without one, and the cluster service on
    that node depends on sbd.
    """
    for watcher in watchers:
        path = wanted or watcher.settings.get("SBD_WATCHDOG_DEV") or "/dev/watchdog"
        if path != "/dev/null" and run_on([watcher.node], ["test", "-c", path], _SERVICE_S_MAX)[0].code:
            text = (
                "if the machine has no hardware watchdog, run 'modprobe softdog' and list the module in "
                "/etc/modules-load.d"
            )
            raise CommandError(f"there is no watchdog {path} on {watcher.node}: {text}")


def _confirm_initialisation(session: ShellSession, watchers: list[SbdDaemon], fresh: list[str]) -> None:
    """Ask before initialising disks. Raise CommandError if they are in use or the user declines."""
    if used := [watcher.node for watcher in watchers if set(watcher.watched) & set(fresh)]:
        text = f"sbd watches {', '.join(fresh)} on {', '.join(used)}, and may reset a node if the disk is reinitialised"
        raise CommandError(f"{text}: stop all nodes first with 'systemctl stop {_engine()}'")
    question = f"All data on {', '.join(fresh)} will be lost. Continue?"
    can_prompt(session)
    if fresh and not session.dry_run and not session.confirm(question):
        raise CommandError(
            f"nothing was changed: all data on {', '.join(fresh)} would be lost; confirm at the prompt, or use -y"
        )


def _raise_power_timeouts(session: ShellSession, wait: int) -> None:
    """Increase the power_timeout of the fence_sbd resources, so that the agent does not time out before SBD's msgwait
    has elapsed.
    """
    copy = read_copy(session.backend)
    hasty = [
        name for name in _fencing(copy) if 0 < _power_timeout(copy, name, POWER_TIMEOUT_S) < power_timeout_for(wait)
    ]

    def change(copy: WorkingCopy) -> None:
        for name in hasty:
            value = str(power_timeout_for(wait))
            set_parameter(copy, find_resource(copy, name), "instance_attributes", "power_timeout", value, join=True)

    if hasty:
        edit(session.backend, change, session.force)
        session.info(f"power_timeout of {', '.join(hasty)} was raised to {power_timeout_for(wait)} s")


def _restrict_fence_devices(session: ShellSession, disks: list[str]) -> None:
    """Restrict the fence_sbd resources to `disks`. Raise CommandError if a resource would have no disk left."""

    def change(copy: WorkingCopy) -> None:
        for name, written in _fencing(copy).items():
            kept = [disk for disk in written if disk in disks]
            if not kept:
                # The nodes may not watch the new disks yet, so a message written there would reset no node.
                text = f"run 'crm sbd status' to see when and how to add {', '.join(disks)} to the fence device"
                raise CommandError(f"fence device '{name}' would have no disk left: {text}")
            copy.set_value(f"{name}.devices", ",".join(kept))

    edit(session.backend, change, session.force)


def _run_systemctl(session: ShellSession, nodes: list[str], words: list[str]) -> None:
    """Run systemctl on the nodes to enable or disable starting sbd with the cluster."""
    for ran in run_on(nodes, ["systemctl", *words], _SERVICE_S_MAX):
        if ran.code:
            session.warning(f"{ran.node}: 'systemctl {' '.join(words)}' failed there: {command_error_text(ran)}")


def _report_failures(session: ShellSession, problems: dict[str, str], text: str) -> None:
    for node, problem in problems.items():
        session.error(f"{node}: {problem}")
    if problems:
        raise CommandError(f"{text} on {', '.join(problems)}: fix the problem and repeat the command")


def purge(session: ShellSession, arguments: list[str]) -> None:
    """Disable SBD fencing on all nodes."""
    nodes, fencing = _nodes(session), list(_fencing(read_copy(session.backend)))
    if session.dry_run:
        session.out(
            f"{', '.join(fencing) or 'no resource'} would be deleted, and all disks would be removed from "
            "the sbd configuration"
        )
        return
    can_prompt(session)
    if not session.confirm("Disable SBD fencing on all nodes?"):
        raise CommandError("nothing was changed: confirm at the prompt, or use -y")
    # Delete the fence devices before the nodes stop watching the disks.
    edit(session.backend, lambda copy: copy.delete(fencing, force=True) if fencing else None, session.force)
    if fencing:
        session.info(
            f"deleted: {', '.join(fencing)}; without another fence device, the resources of a failed node "
            "cannot fail over"
        )
    problems = change_file(nodes, SETTINGS, partial(with_settings, values={"SBD_DEVICE": ""}))
    _report_failures(session, problems, f"{SETTINGS} still lists disks")
    _run_systemctl(session, nodes, ["disable", "sbd.service"])
    session.info(f"sbd keeps running until each node is stopped: {_restart()}")


# --- completion


def _complete_device(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    if not before:
        return [Completion("add", "add a disk"), Completion("remove", "remove a disk")]
    if before[0] == "remove":
        return [Completion(disk) for disk in _configured(query_sbd_daemons(_nodes(session))) if disk not in before]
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
        Command("device", device, "device {add|remove} DISK…", "add or remove SBD disks", minimum=2, changes=True,
                complete=_complete_device, example="device add /dev/disk/by-id/scsi-1-part1"),
        Command("configure", configure, "configure show [PART…] | NAME=VALUE…",
                "show or set the disks, timeouts and watchdog", minimum=1, changes=True, complete=_complete_configure,
                example="configure watchdog-timeout=15 msgwait-timeout=30"),
        Command("purge", purge, "purge", "disable SBD fencing", maximum=0, changes=True),
    ),
)  # fmt: skip
