"""Corrects the timeouts of SBD, finishes an interrupted change, and names the next steps of a manual setup."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from cib.configuration import cluster_options
from manage.cib_backend import read_cib
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.fencing.sbd.inspection import sbd_checks, sbd_fence_devices
from manage.fencing.sbd.inspection.disks_and_daemons import (
    SbdDaemon,
    configured_disks,
    longest_wait,
    query_sbd_daemons,
)
from manage.fencing.sbd.inspection.sbd_fence_devices import is_stopped, sbd_devices
from manage.fencing.sbd.inspection.sbd_inspection import SbdNode, read_disks
from manage.fencing.sbd.setup import changes, diskless, preconditions, timing
from manage.fencing.sbd.setup.changes import Request, cluster_nodes, query_all
from manage.procedures.cluster_lock import require_change_allowed
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    exclusive,
    settle,
)


def uses_disks(context: ProcedureContext, daemons: list[SbdDaemon]) -> bool:
    """Return whether the cluster is configured for SBD with disks, as opposed to watchdog fencing."""
    return bool(configured_disks(daemons) or sbd_devices(read_copy(context.backend)))


def fix(context: ProcedureContext) -> None:
    """Correct the settings of SBD, or enable watchdog fencing if only its property is missing. Raises Failure."""
    with exclusive(context, "the repair of SBD", idempotent=True):
        nodes, options = cluster_nodes(context), cluster_options(context.backend.parsed())
        if uses_disks(context, query_sbd_daemons(nodes)):
            _fix_disks(context, query_all(nodes))
        elif (
            options.stonith_enabled
            and not options.watchdog_timeout_ms
            and any(diskless.configured_watchdogs(nodes).values())
        ):
            require_change_allowed()
            diskless.enable(context, nodes)
            context.info(f"watchdog fencing was enabled with {diskless.PROPERTY}=-1")
            settle(context)


def _fix_disks(context: ProcedureContext, daemons: list[SbdDaemon]) -> None:
    disks = configured_disks(daemons)
    if any(set(each.disks) != set(disks) for each in daemons):
        raise ProcedureError("the nodes list different disks: select the disks with 'crm sbd configure device=DISK'")
    is_unfinished = bool(changes.paused_devices(read_cib(context.backend)))
    if is_unfinished and (obstacle := preconditions.obstacle(context)):
        raise ProcedureError(f"cannot finish the interrupted SBD change, because {obstacle}")
    nodes = read_disks(context.backend.parsed(), daemons)
    headers, short = sbd_checks.headers_of(nodes), sbd_checks.short_waits(nodes)
    msgwait_s = max([longest_wait(headers), *short.values()])
    if short:
        timeouts = {"watchdog": max(header["watchdog"] for header in headers.values()), "msgwait": msgwait_s}
        changes.change(context, daemons, Request(disks, timeouts))
    elif is_unfinished:
        changes.change(context, daemons, Request(disks))
    for text in edit(context.backend, lambda copy: sbd_fence_devices.raise_timeouts(copy, msgwait_s)):
        context.info(text)
    if sbd_checks.dumps_without_watchdog(context.backend.parsed(), nodes):
        edit(context.backend, lambda copy: sbd_fence_devices.set_on_all(copy, "crashdump", ""))
        context.info("the crashdump parameter was removed from the SBD fence devices")
    timing.shorten_delays(context, daemons)
    timing.update(context)
    timing.shorten_timeout(context, daemons, msgwait_s)


def next_steps(copy: WorkingCopy, nodes: list[SbdNode]) -> Iterator[str]:
    """Yield the steps that remain in a setup or change that proceeds one node at a time."""
    daemons, devices = [each.daemon for each in nodes], sbd_devices(copy)
    ready = [disk for disk in configured_disks(daemons) if all(disk in each.watched for each in daemons)]
    if not configured_disks(daemons):
        yield "sbd has no disk: run 'crm sbd device add DISK' to add one"
    if ready and not devices:
        yield f"no fence device uses the disks yet: run 'crm script run sbd devices={shlex.quote(','.join(ready))}'"
    for name, written in devices.items():
        if any(each.missing(written, each.daemon.watched) for each in nodes if not each.daemon.problem):
            continue
        if is_stopped(copy, name):
            yield f"'{name}' is stopped but ready for use: run 'crm resource start {name}'"
        elif more := nodes[0].missing(ready, written):
            command = f"crm resource param {name} set devices {shlex.quote(','.join([*written, *more]))}"
            yield f"to use {', '.join(more)} for fencing, run '{command}'"
