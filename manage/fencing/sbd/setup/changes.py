"""Plans and applies changes to the SBD disks and settings of all nodes.

fence_sbd writes a message to a disk and reports success after a timeout, whether or not the target read it. Fencing is
therefore safe only if every node watches every disk that the agent writes to. A change preserves this invariant
in one of two ways. `apply_now` disables the fence devices while it restarts sbd. Otherwise, the change takes effect at
each node's next start, and fencing uses only the disks that are common to the old and new settings.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from enum import Enum, auto
from functools import partial

from msgspec import Struct

from cib.configuration import cluster_options
from cib.tree.xml import Element
from heartbeat.config.cluster_stack import recorded_engine
from heartbeat.messages import Engine
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.cib_backend import BackendError, read_cib
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.fencing.sbd.inspection import sbd_fence_devices, shared_disks, watchdog_devices
from manage.fencing.sbd.inspection.disks_and_daemons import (
    DEFAULTS,
    SbdDaemon,
    configured_disks,
    longest_wait,
    query_sbd_daemons,
    read_slots,
    read_timeouts,
    read_uuids,
    reader_of,
    start_daemons,
    stop_daemons,
    write_disk,
)
from manage.fencing.sbd.inspection.multipath import read_multipath_timeouts
from manage.fencing.sbd.inspection.sbd_checks import storage_outage_risks
from manage.fencing.sbd.inspection.sbd_fence_devices import is_stopped, sbd_devices
from manage.fencing.sbd.setup import diskless, preconditions, timing
from manage.installation.system import sbd_unit
from manage.nodes.file_transfer.editing_node_files import change_everywhere
from manage.nodes.remote_execution.run_on_nodes import (
    command_error_text,
    known_nodes,
    put_file,
    run_everywhere,
    systemctl,
)
from manage.procedures.cluster_lock import require_change_allowed
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    require_approval,
    settle,
)
from manage.procedures.temporary_stops import end_temporary_stops, stop_temporarily, temporary_stops
from stonith.sbd import (
    AGENT,
    SETTINGS,
    crashdump_timeout,
    shortest_msgwait,
    with_crashdump_timeout,
    with_settings,
)

DISKS_MAX = 3
"""The maximum number of disks that sbd supports."""


class Outcome(Enum):
    """The result of a change."""

    CHECKED = auto()
    """A dry run has passed the checks."""
    UNCHANGED = auto()
    APPLIED = auto()
    DEFERRED = auto()
    """The change takes effect at each node's next start."""


class Request(Struct, frozen=True):
    """The wanted SBD setup. A setting that is omitted keeps its value."""

    disks: list[str]
    timeouts: dict[str, int] = {}
    watchdog: str = ""
    crashdump_s: int | None = None
    """The watchdog timeout during a crash dump, or 0 to reset without a dump."""
    initial_timeouts: dict[str, int] = {}
    """The timeouts to use instead of sbd's defaults if no disk has a header yet."""


class Plan(Struct, frozen=True):
    """A checked request, with the nodes' state before the change."""

    request: Request
    daemons: list[SbdDaemon]
    timeouts: dict[str, int]
    to_write: list[str]
    """The disks that need a new header."""
    to_erase: list[str]
    """The disks in `to_write` that are not yet SBD disks of this cluster."""
    previous_msgwait_s: int

    @property
    def nodes(self) -> list[str]:
        """The names of all nodes."""
        return [each.node for each in self.daemons]


def _engine() -> Engine:
    """Return the name of this node's cluster stack.

    This is also the name of the systemd unit that sbd is started and stopped with.
    """
    return recorded_engine(NodeDirectories.from_environment().state)


def _restart() -> str:
    return f"run 'systemctl restart {_engine()}' on one node at a time"


def cluster_nodes(context: ProcedureContext) -> list[str]:
    """Return the names of the cluster nodes. Raise ProcedureError if there are none."""
    nodes = known_nodes(context.backend)
    if not nodes:
        raise ProcedureError("the configuration has no nodes yet")
    return nodes


def query_all(nodes: list[str]) -> list[SbdDaemon]:
    """Return the state of sbd on all nodes, in preparation for changing their SBD settings.

    Raise ProcedureError if a node cannot be queried, because that node would be left with the old settings.
    """
    watchers = query_sbd_daemons(nodes)
    if problems := tuple(f"  {each.node}: {each.problem}" for each in watchers if each.problem):
        raise ProcedureError("nothing was changed: every node must be reachable and have sbd installed", problems)
    return watchers


def sharing_watchdog(daemons: list[SbdDaemon], wanted: str) -> list[str]:
    """Return the nodes whose ha.cf uses the watchdog that sbd would use. Only one process can open a watchdog."""
    used = diskless.configured_watchdogs([each.node for each in daemons])
    return [
        each.node for each in daemons if watchdog_devices.is_same_watchdog(used[each.node], wanted or each.watchdog)
    ]


def with_disks(disks: list[str], added: list[str]) -> Request:
    """Return the request that adds disks to the current `disks`. Raises ProcedureError."""
    if known := [disk for disk in added if disk in disks]:
        raise ProcedureError(f"{', '.join(known)} is used already")
    return Request([*disks, *added])


def without_disks(disks: list[str], removed: list[str]) -> Request:
    """Return the request that removes some of the current `disks`. Raises ProcedureError."""
    if unknown := [disk for disk in removed if disk not in disks]:
        raise ProcedureError(f"{', '.join(unknown)} is not used; sbd uses {', '.join(disks) or 'no disk'}")
    if set(removed) == set(disks):
        raise ProcedureError("cannot remove the last disk: run 'crm sbd purge' to disable SBD fencing")
    return Request([disk for disk in disks if disk not in removed])


def plan(context: ProcedureContext, daemons: list[SbdDaemon], request: Request) -> Plan:
    """Check a request and determine which disks must be written. Raises Failure, and changes nothing."""
    nodes, before, disks = [each.node for each in daemons], configured_disks(daemons), request.disks
    if not 0 < len(disks) <= DISKS_MAX:
        advice = f"the command would result in {len(disks)}" if disks else "run 'crm sbd device add DISK' to add one"
        raise ProcedureError(f"sbd requires 1 to {DISKS_MAX} disks: {advice}")
    shared_disks.require_disks(nodes, disks)
    headers = read_timeouts(reader_of(nodes), dict.fromkeys([*before, *disks]))
    timeouts = _timeouts(request, daemons, next(filter(None, headers.values()), request.initial_timeouts or DEFAULTS))
    to_write = [disk for disk in disks if not timeouts.items() <= headers[disk].items()]
    new = [disk for disk in disks if disk not in before or not headers[disk]]
    for disk in new:
        shared_disks.require_unused(nodes, disk)
        shared_disks.require_blank(nodes, disk, only_signatures=disk not in to_write)
    for disk in () if context.force else to_write:
        if others := sorted({slot.node for slot in read_slots(reader_of(nodes), disk)} - set(nodes)):
            text = f"{disk} has slots for {', '.join(others)}, so rewriting it could reset the nodes of another cluster"
            raise ProcedureError(f"{text}: use -F if those nodes no longer use the disk")
    if request.crashdump_s:
        _require_crashdump_support(nodes)
    return Plan(request, daemons, timeouts, to_write, [disk for disk in new if disk in to_write], longest_wait(headers))


def _timeouts(request: Request, daemons: list[SbdDaemon], current: Mapping[str, int]) -> dict[str, int]:
    before_s = max(crashdump_timeout(each.settings) for each in daemons)
    crashdump_s = before_s if request.crashdump_s is None else request.crashdump_s
    timeouts = {**current, **request.timeouts}
    needed = shortest_msgwait(timeouts["watchdog"], crashdump_s)
    if "msgwait" not in request.timeouts:
        if "watchdog" in request.timeouts:
            timeouts["msgwait"] = needed
        elif crashdump_s != before_s:
            timeouts["msgwait"] = max(needed, current["msgwait"] + crashdump_s - before_s)
    # Fencing is reported as successful after msgwait, so the target's watchdog must have reset it by then.
    if timeouts["msgwait"] < needed:
        dump = " plus the crash dump" if crashdump_s else ""
        text = f"a node may take {needed} s, twice its watchdog-timeout{dump}, to reset"
        raise ProcedureError(f"msgwait-timeout={timeouts['msgwait']} is too short: {text}")
    return timeouts


def _require_crashdump_support(nodes: list[str]) -> None:
    metadata = run_everywhere(nodes, [AGENT, "-o", "metadata"], f"cannot run {AGENT}")
    if unable := [node for node, text in metadata.items() if 'name="crashdump"' not in text]:
        text = f"{AGENT} on {', '.join(unable)} has no crashdump parameter"
        raise ProcedureError(f"{text}: upgrade the fence agents, or see 'crm script show kdump'")


def confirm(context: ProcedureContext, planned: Plan) -> None:
    """Ask before initialising new disks. Raise ProcedureError if the user declines."""
    if disks := ", ".join(planned.to_erase):
        refusal = f"all data on {disks} would be lost, so SBD was not changed"
        require_approval(context, f"All data on {disks} will be lost. Continue?", refusal)


def change(context: ProcedureContext, daemons: list[SbdDaemon], request: Request) -> Outcome:
    """Apply a request at once if sbd can be restarted now, and otherwise at each node's next start.

    The caller must have held the cluster-wide lock since it queried `daemons`.
    """
    planned = plan(context, daemons, request)
    is_resumed = not _is_cluster_stopped(context) and bool(paused_devices(read_cib(context.backend)))
    if context.force or is_resumed or not _is_in_effect(planned):
        require_change_allowed()
    is_in_use = is_resumed or all(each.watched for each in daemons)
    obstacle = preconditions.obstacle(context) if is_in_use else "it is not running on all nodes"
    if not (context.force and obstacle):
        for each in daemons:
            watchdog_devices.require_watchdog([each.node], request.watchdog or each.watchdog)
        if sharing := sharing_watchdog(daemons, request.watchdog):
            text = f"ha.cf on {', '.join(sharing)} uses the watchdog that sbd needs"
            raise ProcedureError(f"{text}: remove that line, or run 'crm -F cluster init sbd -s DISK' to switch to SBD")
    if obstacle:
        _check_deferral(planned, obstacle)
    if context.dry_run:
        return Outcome.CHECKED
    confirm(context, planned)
    if obstacle:
        _apply_at_next_start(context, planned)
        outcome = Outcome.DEFERRED
    elif _is_in_effect(planned) and not (context.force or is_resumed):
        _write_settings(context, planned)
        outcome = Outcome.UNCHANGED
    else:
        apply_now(context, planned)
        outcome = Outcome.APPLIED
    if not _is_cluster_stopped(context):
        timing.update(context, planned.previous_msgwait_s)
    return outcome


def paused_devices(cib: Element) -> list[str]:
    """Return the fence devices in a CIB that an unfinished change has disabled."""
    return [each.resource for each in temporary_stops(cib, ["sbd"])]


def _is_in_effect(planned: Plan) -> bool:
    request = planned.request
    return not planned.to_write and all(
        set(each.watched) == set(request.disks)
        and _values(request).items() <= each.settings.items()
        and request.crashdump_s in (None, crashdump_timeout(each.settings))
        for each in planned.daemons
    )


def _check_deferral(planned: Plan, obstacle: str) -> None:
    before, details = configured_disks(planned.daemons), (f"  sbd cannot be restarted now, because {obstacle}.",)
    if before and not set(before) & set(planned.request.disks):
        raise ProcedureError(
            f"at least one of the current disks ({', '.join(before)}) must remain, or no node could be "
            "fenced during the change: add the new disk, restart every node, then remove the old disk",
            details,
        )
    if used := [each.node for each in planned.daemons if set(each.watched) & set(planned.to_write)]:
        text = f"sbd watches {', '.join(planned.to_write)} on {', '.join(used)}, and may reset a node"
        raise ProcedureError(
            f"{text} if the disk is reinitialised: stop all nodes first with 'systemctl stop {_engine()}'", details
        )


def _apply_at_next_start(context: ProcedureContext, planned: Plan) -> None:
    disks = planned.request.disks
    # Restrict the fence devices first. Once the settings are written, any restart makes a node stop watching the
    # removed disks.
    if not set(configured_disks(planned.daemons)) <= set(disks):
        _restrict_fence_devices(context, disks)
    if _is_cluster_stopped(context):
        context.warning("the fence devices were not adjusted: start the cluster and run 'crm cluster health sbd --fix'")
    else:
        for text in edit(context.backend, partial(_adjust_devices, planned), context.force):
            context.info(text)
    _write_disks(planned, disks)
    _write_settings(context, planned)
    context.info(f"sbd will use {', '.join(disks)} after each node is restarted: {_restart()}")
    context.info("after the restarts, run 'crm sbd status' to check the result and see the next step")
    _warn_about_storage_outages(context, planned)


def _is_cluster_stopped(context: ProcedureContext) -> bool:
    try:
        context.backend.read()
    except BackendError:
        return True
    return False


def apply_now(context: ProcedureContext, planned: Plan, *, enables_fencing: bool = False) -> None:
    """Apply a plan and restart sbd on all nodes. The caller must have checked `preconditions.obstacle`.

    After a failure or an interruption, the fence devices stay disabled until a later run succeeds.
    """
    disks, current = planned.request.disks, read_copy(context.backend)
    enabled = [name for name in sbd_devices(current) if not is_stopped(current, name)]

    def pause(copy: WorkingCopy) -> None:
        for name in enabled:
            stop_temporarily(copy, name, "sbd")

    def resume(copy: WorkingCopy) -> list[str]:
        end_temporary_stops(copy, paused_devices(copy.cib), ["sbd"])
        if enables_fencing:
            sbd_fence_devices.enable_fencing(copy)
        sbd_fence_devices.set_on_all(copy, "devices", ",".join(disks))
        return _adjust_devices(planned, copy)

    # A new disk that turns out not to be shared must not interrupt fencing.
    watched = [disk for each in planned.daemons for disk in (*each.watched, *each.disks)]
    reader = reader_of(planned.nodes)
    busy = shared_disks.with_partitions(reader, watched)
    idle = [disk for disk in disks if busy.isdisjoint(shared_disks.with_partitions(reader, [disk]))]
    _write_disks(planned, idle)
    if enabled:
        context.info(f"disabling {', '.join(enabled)} while sbd restarts")
    edit(context.backend, pause, context.force)
    try:
        preconditions.wait_until_unused(context)
        stop_daemons(planned.nodes)
        # The other disks are written only now, because sbd may reset a node if a watched disk is reinitialised.
        _write_disks(planned, [disk for disk in disks if disk not in idle])
        _write_settings(context, planned, is_unit_required=True)
        start_daemons(planned.nodes, disks)
        # Not in a `finally`: while sbd is down on a node, fence_sbd would report success without resetting it.
        changes = edit(context.backend, resume, context.force)
    except Failure as error:
        retry = shlex.join(["crm", "-F", "cluster", "init", "sbd", "-s", ";".join(disks)])
        advice = f"  SBD fencing is disabled. Fix the cause and run: {retry}"
        raise ProcedureError(error.text, (*error.details, advice), error.rc) from None
    settle(context)
    for text in (*changes, f"sbd watches {', '.join(disks)} on {', '.join(planned.nodes)}"):
        context.info(text)
    if not (enabled or paused_devices(current.cib) or enables_fencing):
        context.warning("no SBD fence device is enabled: run 'crm sbd status' to see the next step")
    _warn_about_storage_outages(context, planned)


def _adjust_devices(planned: Plan, copy: WorkingCopy) -> list[str]:
    if planned.request.crashdump_s is not None:
        sbd_fence_devices.set_on_all(copy, "crashdump", "1" if planned.request.crashdump_s else "")
    return sbd_fence_devices.raise_timeouts(copy, planned.timeouts["msgwait"])


def _write_disks(planned: Plan, disks: list[str]) -> None:
    """Write the planned headers of `disks`, and check that all nodes read the same header from each."""
    for disk in disks:
        if disk in planned.to_write and (problem := write_disk(reader_of(planned.nodes), disk, planned.timeouts)):
            raise ProcedureError(f"{disk} could not be written: {problem}")
        # If the path names another disk on some node, that node would never read the message that fences it.
        if len(set(read_uuids(planned.nodes, disk).values())) > 1:
            raise ProcedureError(f"{disk} is not the same disk on all nodes: use its name in /dev/disk/by-id")


def _values(request: Request) -> dict[str, str]:
    # sbd must monitor only its disks. If it monitored Pacemaker, which does not run here, it could reset the node.
    values = {"SBD_DEVICE": ";".join(request.disks), "SBD_PACEMAKER": "no", "SBD_SYNC_RESOURCE_STARTUP": "no"}
    if request.watchdog:
        values["SBD_WATCHDOG_DEV"] = request.watchdog
    if request.crashdump_s is not None:
        values["SBD_TIMEOUT_ACTION"] = "flush,crashdump" if request.crashdump_s else "flush,reboot"
    return values


def _write_settings(context: ProcedureContext, planned: Plan, *, is_unit_required: bool = False) -> None:
    request, nodes = planned.request, planned.nodes

    def edited(text: str) -> str:
        text = with_settings(text, _values(request))
        return text if request.crashdump_s is None else with_crashdump_timeout(text, request.crashdump_s)

    change_everywhere(nodes, SETTINGS, edited)
    for ran in put_file(nodes, str(sbd_unit.DROP_IN), sbd_unit.TEXTS[_engine()].encode(), 0o644):
        if ran.code:
            context.warning(f"{ran.node}: {sbd_unit.DROP_IN} could not be written: {command_error_text(ran)}")
    if is_unit_required:
        systemctl(nodes, *sbd_unit.REQUIRED)
    else:
        _run_systemctl(context, nodes, sbd_unit.REQUIRED)


def _warn_about_storage_outages(context: ProcedureContext, planned: Plan) -> None:
    disks = planned.request.disks
    multipath = {node: read_multipath_timeouts(node, disks) for node in planned.nodes}
    for risk in storage_outage_risks(len(disks), planned.timeouts["watchdog"], multipath):
        context.warning(risk.remedy.after(risk.text) if risk.remedy else risk.text)


def _restrict_fence_devices(context: ProcedureContext, disks: list[str]) -> None:
    """Restrict the fence_sbd resources to `disks`. Raise ProcedureError if a resource would have no disk left."""

    def restrict(copy: WorkingCopy) -> None:
        for name, written in sbd_devices(copy).items():
            kept = [disk for disk in written if disk in disks]
            if not kept:
                # The nodes may not watch the new disks yet, so a message written there would reset no node.
                text = f"run 'crm sbd status' to see when and how to add {', '.join(disks)} to the fence device"
                raise ProcedureError(f"fence device '{name}' would have no disk left: {text}")
            copy.set_value(f"{name}.devices", ",".join(kept))

    edit(context.backend, restrict, context.force)


def _run_systemctl(context: ProcedureContext, nodes: list[str], words: list[str]) -> None:
    """Run systemctl on the nodes to enable or disable starting sbd with the cluster."""
    for ran in systemctl(nodes, *words, check=False):
        if ran.code:
            context.warning(f"{ran.node}: 'systemctl {' '.join(words)}' failed there: {command_error_text(ran)}")


def is_set_up(context: ProcedureContext, daemons: list[SbdDaemon]) -> bool:
    """Return whether an SBD fence device exists, or a node lists or watches a disk."""
    return bool(sbd_devices(read_copy(context.backend))) or any(each.disks or each.watched for each in daemons)


def purge(context: ProcedureContext, nodes: list[str]) -> None:
    """Disable SBD fencing after a confirmation, and stop sbd if that is safe now."""
    if is_set_up(context, query_sbd_daemons(nodes)):
        require_change_allowed()
    if not context.approves("Disable SBD fencing on all nodes?"):
        obstacle = preconditions.obstacle(context)
        details = (f"  sbd would keep running until each node is stopped, because {obstacle}.",) if obstacle else ()
        raise ProcedureError("nothing was changed: confirm at the prompt, or use -y", details)
    remove(context, nodes, stops_daemons=not preconditions.obstacle(context))
    if cluster_options(context.backend.parsed()).watchdog_timeout_ms:
        context.info(
            f"watchdog fencing stays enabled: to disable it, run 'crm configure property {diskless.PROPERTY}=0'"
        )


def remove(context: ProcedureContext, nodes: list[str], *, stops_daemons: bool) -> None:
    """Delete the SBD fence devices, and remove the disks from every node's settings."""
    fencing = list(sbd_devices(read_copy(context.backend)))
    timing.remove_automatic_delays(context, nodes)
    # Delete the fence devices before the nodes stop watching the disks.
    edit(context.backend, lambda copy: copy.delete(fencing, force=True) if fencing else None, context.force)
    if fencing:
        context.info(
            f"deleted: {', '.join(fencing)}; without another fence device, the resources of a failed node "
            "cannot fail over"
        )
    change_everywhere(nodes, SETTINGS, partial(with_settings, values={"SBD_DEVICE": ""}))
    _run_systemctl(context, nodes, ["disable", "sbd.service"])
    if stops_daemons:
        preconditions.wait_until_unused(context)
        stop_daemons(nodes)
    else:
        context.info(f"sbd keeps running until each node is stopped: {_restart()}")
