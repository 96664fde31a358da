"""`crm cluster init -s` and `-S`: set up SBD fencing, or watchdog fencing in place of diskless SBD."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from ipc.system.node_name import local_node_name
from manage.common.option_parser import REQUIRED, Option, Parsed
from manage.fencing.sbd.inspection import watchdog_devices
from manage.fencing.sbd.inspection.disks_and_daemons import query_sbd_daemons
from manage.fencing.sbd.inspection.shared_disks import device_path, split_disks
from manage.fencing.sbd.setup import setup

STAGE = "sbd"
OPTIONS = (
    Option("sbd_device", ("-s", "--sbd-device"), value=REQUIRED),
    Option("diskless", ("-S", "--enable-sbd")),
    Option("watchdog", ("-w", "--watchdog"), value=REQUIRED),
)


def check(session: ShellSession, options: Parsed) -> None:
    """Raise Failure if the options or the machines do not allow the setup."""
    setup.check(session, _parse(options))


def set_up(session: ShellSession, options: Parsed) -> None:
    """Set up fencing on all nodes of the running cluster."""
    setup.set_up(session, _parse(options))


def _parse(options: Parsed) -> setup.SbdSetup:
    if options.has("sbd_device") == options.has("diskless"):
        raise CommandError("init: expected either -s DISK for SBD with a shared disk, or -S for watchdog fencing")
    word = options.get("watchdog")
    device, driver = (device_path(word), "") if "/" in word else (word and watchdog_devices.DEFAULT, word)
    return setup.SbdSetup(split_disks(options.all("sbd_device")), device, driver, is_new_cluster=not options.words)


def print_hint(session: ShellSession) -> None:
    """Point out SBD settings that a new cluster inherits from this machine. crmsh would discard them."""
    if disks := query_sbd_daemons([local_node_name()])[0].disks:
        session.info(f"sbd is still configured to watch {', '.join(disks)}: run 'crm sbd purge' to disable it")
