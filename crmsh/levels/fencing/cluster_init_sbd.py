"""`crm cluster init -s` and `-S`: set up SBD fencing, or watchdog fencing in place of diskless SBD."""

from __future__ import annotations

from crmsh.levels.fencing import sbd_changes, sbd_diskless, sbd_live, sbd_timing
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from host.joining import node_service_control
from ipc.system.linux_distribution import this_family
from ipc.system.node_name import local_node_name
from manage.actions import sbd_fence_devices, sbd_profile, watchdog_devices
from manage.actions.edit_configuration import read_copy
from manage.actions.sbd import PACKAGES, SbdDaemon, query_sbd_daemons
from manage.actions.shared_disks import device_path, outputs, split_disks
from manage.actions.watchdog_fencing import WATCHDOG_NEEDS_THREE
from manage.common.option_parser import REQUIRED, Option, Parsed
from manage.configuration.fencing_check import watchdog_nodes
from stonith.sbd import AGENT

STAGE = "sbd"
OPTIONS = (
    Option("sbd_device", ("-s", "--sbd-device"), value=REQUIRED),
    Option("diskless", ("-S", "--enable-sbd")),
    Option("watchdog", ("-w", "--watchdog"), value=REQUIRED),
)


def check(session: ShellSession, options: Parsed) -> None:
    """Raise Failure if the options or the machines do not allow the setup."""
    if options.has("sbd_device") == options.has("diskless"):
        raise CommandError("init: expected either -s DISK for SBD with a shared disk, or -S for watchdog fencing")
    if options.words:
        _check_cluster(session, options)
    else:
        _check_machines(session, options, [local_node_name()])
        if not node_service_control.has_unit():
            raise CommandError("init: -s and -S require the systemd unit heartbeat.service: run 'pacekeeper install'")


def _watchdog(options: Parsed) -> tuple[str, str]:
    """Return the device and the driver that -w selects. Either may be empty."""
    word = options.get("watchdog")
    return (device_path(word), "") if "/" in word else (word and watchdog_devices.DEFAULT, word)


def _request(options: Parsed) -> sbd_changes.Request:
    disks, watchdog = split_disks(options.all("sbd_device")), _watchdog(options)[0]
    return sbd_changes.Request(disks, watchdog=watchdog, initial_timeouts=sbd_profile.initial_timeouts())


def _diskless_devices(options: Parsed, nodes: list[str]) -> dict[str, str]:
    configured = sbd_diskless.configured_watchdogs(nodes)
    return {node: _watchdog(options)[0] or configured[node] or watchdog_devices.DEFAULT for node in nodes}


def _check_machines(session: ShellSession, options: Parsed, nodes: list[str]) -> None:
    device, driver = _watchdog(options)
    if options.has("diskless"):
        devices = _diskless_devices(options, nodes)
    else:
        outputs(nodes, [AGENT, "-o", "metadata"], f"run {AGENT}: run '{this_family().install(*PACKAGES)}'")
        daemons = sbd_changes.query_all(session, nodes)
        sbd_changes.plan(session, daemons, _request(options))
        devices = {each.node: device or each.watchdog for each in daemons}
    if driver:
        watchdog_devices.require_driver(nodes, driver)
        return
    for node, path in devices.items():
        watchdog_devices.require_watchdog([node], path)


def _uses_disks(session: ShellSession, daemons: list[SbdDaemon]) -> bool:
    has_device = bool(sbd_fence_devices.sbd_devices(read_copy(session.backend)))
    return has_device or any(each.disks or each.watched for each in daemons)


def _check_cluster(session: ShellSession, options: Parsed) -> None:
    if problem := sbd_live.obstacle(session):
        raise CommandError(f"cannot set up SBD, because {problem}")
    nodes = sbd_changes.cluster_nodes(session)
    daemons = query_sbd_daemons(nodes)
    shares_watchdog = options.has("sbd_device") and sbd_changes.sharing_watchdog(daemons, _watchdog(options)[0])
    if not session.force:
        if any(each.watched for each in daemons) or (options.has("diskless") and _uses_disks(session, daemons)):
            raise CommandError("SBD is already set up: change it with 'crm sbd', or use -F to replace it")
        if shares_watchdog:
            raise CommandError("ha.cf already uses the watchdog: use -F to hand it over to SBD, or -w for another one")
    _check_machines(session, options, nodes)
    if shares_watchdog or options.has("diskless"):
        sbd_diskless.check_restart(session, nodes)


def set_up(session: ShellSession, options: Parsed) -> None:
    """Set up fencing on all nodes of the running cluster."""
    if session.dry_run:
        disks = ", ".join(_request(options).disks)
        session.info(f"sbd would use {disks}" if disks else "watchdog fencing would be enabled")
        return
    wait_until_idle(session)
    nodes = sbd_changes.cluster_nodes(session)
    if not options.words and len(nodes) > 1:
        _check_machines(session, options, nodes)
    if driver := _watchdog(options)[1]:
        watchdog_devices.load_driver(nodes, driver)
    (_set_up_diskless if options.has("diskless") else _set_up_disks)(session, options, nodes)


def _set_up_disks(session: ShellSession, options: Parsed, nodes: list[str]) -> None:
    daemons, request = sbd_changes.query_all(session, nodes), _request(options)
    plan = sbd_changes.plan(session, daemons, request)
    sbd_changes.confirm(session, plan)
    if sharing := sbd_changes.sharing_watchdog(daemons, request.watchdog):
        sbd_diskless.disable(session, sharing)
    sbd_changes.apply_now(session, plan, enables_fencing=True)
    sbd_timing.enable(session, daemons)
    wait_until_idle(session)


def _set_up_diskless(session: ShellSession, options: Parsed, nodes: list[str]) -> None:
    if _uses_disks(session, query_sbd_daemons(nodes)):
        sbd_changes.remove(session, nodes, stops_daemons=True)
    sbd_diskless.use_watchdogs(session, _diskless_devices(options, nodes))
    sbd_diskless.enable(session, nodes)
    session.info("watchdog fencing is enabled. It is built in, so the sbd service does not run")
    if not watchdog_nodes(session.backend.parsed()):
        session.warning(WATCHDOG_NEEDS_THREE)


def print_hint(session: ShellSession) -> None:
    """Point out SBD settings that a new cluster inherits from this machine. crmsh would discard them."""
    if disks := query_sbd_daemons([local_node_name()])[0].disks:
        session.info(f"sbd is still configured to watch {', '.join(disks)}: run 'crm sbd purge' to disable it")
