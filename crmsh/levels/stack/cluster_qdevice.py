"""`crm cluster init qdevice` and `crm cluster remove --qdevice`: manage the Corosync quorum device."""

from __future__ import annotations

from functools import partial

from msgspec.structs import replace

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.setup.setup_options import converted
from heartbeat.config.ha_cf_values import BadValue, whole_number
from manage.common.option_parser import REQUIRED, Option, Parsed
from manage.nodes.remote_execution.ssh_logins import SshLogins, parse_login
from manage.stack.corosync import local_corosync, quorum_device
from manage.stack.corosync.quorum_device import Device
from manage.stack.procedures import qdevice_setup

STAGE = "qdevice"
_HOST, _PORT, _TIE_BREAKER = "--qnetd-hostname", "--qnetd-port", "--qdevice-tie-breaker"
_HEURISTICS, _MODE = "--qdevice-heuristics", "--qdevice-heuristics-mode"
_CHOICES = {
    "--qdevice-algo": ("algorithm", "ffsplit", "lms"),
    "--qdevice-tls": ("tls", "on", "off", "required"),
    _MODE: ("heuristics_mode", "sync", "on", "off"),
}
_OLD_PORT = "--qdevice-port"
OPTIONS = tuple(
    Option(name, (name,), value=REQUIRED) for name in (_HOST, _PORT, _OLD_PORT, _TIE_BREAKER, _HEURISTICS, *_CHOICES)
)


def check(session: ShellSession, options: Parsed, logins: SshLogins) -> None:
    """Check the options, the nodes and the qnetd server without changing them."""
    qdevice_setup.check(session, _parse_options(options), logins)


def set_up(session: ShellSession, options: Parsed, logins: SshLogins) -> None:
    """Add a quorum device to a running cluster."""
    qdevice_setup.set_up(session, _parse_options(options), logins)


def _parse_options(options: Parsed) -> qdevice_setup.QdeviceSetup:
    if not options.has(_HOST):
        raise CommandError(f"init qdevice: specify the qnetd server with {_HOST} HOST")
    if options.has(_MODE) and not options.has(_HEURISTICS):
        raise CommandError(f"init qdevice: {_MODE} requires {_HEURISTICS}")
    if options.has(_PORT) and options.has(_OLD_PORT):
        raise CommandError(f"init qdevice: {_OLD_PORT} is another name for {_PORT}: use only one of them")
    login = converted(_HOST, options.get(_HOST), parse_login)
    device = Device(login.host, port=0)
    for option in OPTIONS[1:]:
        for value in options.all(option.key):
            device = converted(option.key, value, partial(_with_option, device, option.key))
    with local_corosync.conf_errors_as_failure():
        quorum_device.with_device("", device)  # Rejects values that corosync.conf cannot hold.
    return qdevice_setup.QdeviceSetup(device, login, not options.words, options.get("name"))


def _with_option(device: Device, option: str, value: str) -> Device:
    if option == _HEURISTICS:
        commands = tuple(filter(None, map(str.strip, value.split(";"))))
        if not commands or not all(qdevice_setup.program_of(each).startswith("/") for each in commands):
            raise BadValue(value, "commands with absolute paths and balanced quotes, separated by ';'")
        return replace(device, heuristics=device.heuristics + commands)
    if option in (_PORT, _OLD_PORT):
        return replace(device, port=whole_number(value, 1, 65535))
    if option == _TIE_BREAKER:
        if value not in ("lowest", "highest") and not (value.isascii() and value.isdecimal()):
            raise BadValue(value, "lowest, highest or the id of a node")
        return replace(device, tie_breaker=value)
    name, *choices = _CHOICES[option]
    if value not in choices:
        raise BadValue(value, " or ".join(choices))
    return replace(device, **{name: value})
