"""Sets up SBD fencing, or watchdog fencing in place of diskless SBD."""

from __future__ import annotations

from msgspec import Struct

from ipc.system.linux_distribution import this_family
from ipc.system.node_name import local_node_name
from manage.configuration.checks.fencing_check import watchdog_nodes
from manage.fencing.sbd.inspection import sbd_profile, watchdog_devices
from manage.fencing.sbd.inspection.disks_and_daemons import PACKAGES, query_sbd_daemons
from manage.fencing.sbd.inspection.watchdog_fencing import WATCHDOG_NEEDS_THREE
from manage.fencing.sbd.setup import changes, diskless, preconditions, timing
from manage.nodes.joining import node_service_control
from manage.nodes.remote_execution.run_on_nodes import run_everywhere
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    settle,
)
from stonith.sbd import AGENT


class SbdSetup(Struct, frozen=True):
    """The wanted setup. An empty watchdog device or driver keeps each node's setting."""

    disks: list[str]
    watchdog: str = ""
    driver: str = ""
    is_new_cluster: bool = False
    """Whether the cluster is created between `check` and `set_up`."""

    @property
    def is_diskless(self) -> bool:
        """Whether the setup is for watchdog fencing."""
        return not self.disks


def check(context: ProcedureContext, wanted: SbdSetup) -> None:
    """Raise Failure if the cluster or its machines do not allow the setup."""
    if not wanted.is_new_cluster:
        _check_cluster(context, wanted)
        return
    _check_machines(context, wanted, [local_node_name()])
    if not node_service_control.has_unit():
        raise ProcedureError("init: -s and -S require the systemd unit heartbeat.service: run 'pacekeeper install'")


def _check_cluster(context: ProcedureContext, wanted: SbdSetup) -> None:
    if problem := preconditions.obstacle(context):
        raise ProcedureError(f"cannot set up SBD, because {problem}")
    nodes = changes.cluster_nodes(context)
    daemons = query_sbd_daemons(nodes)
    shares_watchdog = wanted.disks and changes.sharing_watchdog(daemons, wanted.watchdog)
    if not context.force:
        if any(each.watched for each in daemons) or (wanted.is_diskless and changes.is_set_up(context, daemons)):
            raise ProcedureError("SBD is already set up: change it with 'crm sbd', or use -F to replace it")
        if shares_watchdog:
            raise ProcedureError(
                "ha.cf already uses the watchdog: use -F to hand it over to SBD, or -w for another one"
            )
    _check_machines(context, wanted, nodes)
    if shares_watchdog or wanted.is_diskless:
        diskless.check_restart(context, nodes)


def set_up(context: ProcedureContext, wanted: SbdSetup) -> None:
    """Set up fencing on all nodes of the running cluster. Call `check` first."""
    if context.dry_run:
        disks = ", ".join(wanted.disks)
        context.info(f"sbd would use {disks}" if disks else "watchdog fencing would be enabled")
        return
    settle(context)
    nodes = changes.cluster_nodes(context)
    if wanted.is_new_cluster and len(nodes) > 1:
        _check_machines(context, wanted, nodes)
    if wanted.driver:
        watchdog_devices.load_driver(nodes, wanted.driver)
    (_set_up_diskless if wanted.is_diskless else _set_up_disks)(context, wanted, nodes)


def _request(wanted: SbdSetup) -> changes.Request:
    return changes.Request(wanted.disks, watchdog=wanted.watchdog, initial_timeouts=sbd_profile.initial_timeouts())


def _diskless_devices(wanted: SbdSetup, nodes: list[str]) -> dict[str, str]:
    configured = diskless.configured_watchdogs(nodes)
    return {node: wanted.watchdog or configured[node] or watchdog_devices.DEFAULT for node in nodes}


def _check_machines(context: ProcedureContext, wanted: SbdSetup, nodes: list[str]) -> None:
    if wanted.is_diskless:
        devices = _diskless_devices(wanted, nodes)
    else:
        run_everywhere(
            nodes, [AGENT, "-o", "metadata"], f"cannot run {AGENT}: run '{this_family().install(*PACKAGES)}'"
        )
        daemons = changes.query_all(nodes)
        changes.plan(context, daemons, _request(wanted))
        devices = {each.node: wanted.watchdog or each.watchdog for each in daemons}
    if wanted.driver:
        watchdog_devices.require_driver(nodes, wanted.driver)
        return
    for node, path in devices.items():
        watchdog_devices.require_watchdog([node], path)


def _set_up_disks(context: ProcedureContext, wanted: SbdSetup, nodes: list[str]) -> None:
    daemons, request = changes.query_all(nodes), _request(wanted)
    plan = changes.plan(context, daemons, request)
    changes.confirm(context, plan)
    if sharing := changes.sharing_watchdog(daemons, request.watchdog):
        diskless.disable(context, sharing)
    changes.apply_now(context, plan, enables_fencing=True)
    timing.enable_automatic_delays(context, daemons)
    settle(context)


def _set_up_diskless(context: ProcedureContext, wanted: SbdSetup, nodes: list[str]) -> None:
    if changes.is_set_up(context, query_sbd_daemons(nodes)):
        changes.remove(context, nodes, stops_daemons=True)
    diskless.use_watchdogs(context, _diskless_devices(wanted, nodes))
    diskless.enable(context, nodes)
    context.info("watchdog fencing is enabled. It is built in, so the sbd service does not run")
    if not watchdog_nodes(context.backend.parsed()):
        context.warning(WATCHDOG_NEEDS_THREE)
