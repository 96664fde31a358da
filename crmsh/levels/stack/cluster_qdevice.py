"""`crm cluster init qdevice` and `crm cluster remove --qdevice`: manage the Corosync quorum device."""

from __future__ import annotations

import shlex
import time
from collections.abc import Sequence
from contextlib import nullcontext
from functools import partial

from msgspec.structs import replace

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import can_prompt
from crmsh.levels.operation import single_node_restart
from crmsh.levels.setup.setup_options import converted
from heartbeat.config.ha_cf_values import BadValue, whole_number
from host.corosync import local_corosync, node_list, quorum_device
from host.corosync.config_rollout import Rollout
from host.corosync.qnetd_server import PORT_DEFAULT, QnetdServer
from host.corosync.quorum_device import Device
from host.joining.host_facts import is_this_machine
from host.joining.machine_setup import has_cluster
from host.joining.setup_steps import warn_offline_nodes
from ipc.system.linux_distribution import this_family
from ipc.system.node_name import local_node_name
from manage.actions.run_on_nodes import command_error_text, run_on
from manage.actions.ssh_logins import Login, SshLogins, parse_login
from manage.common.option_parser import REQUIRED, Option, Parsed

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
_START_S, _VOTES_S, _POLL_S = 120.0, 60.0, 0.3
_START = ("crm", "cluster", "start")
"""On a running node, this command starts or stops corosync-qdevice to match corosync.conf."""


def check(session: ShellSession, options: Parsed, logins: SshLogins) -> tuple[Device, QnetdServer | None]:
    """Check the options, the nodes and the qnetd server without changing them.

    Return the device's settings, and the server if ssh can log in to it.
    """
    device, login = _parse_options(options)
    if options.words:
        rollout = _whole_cluster(session)
        members, cluster = list(rollout.rings), rollout.root.get("totem.cluster_name")
        is_configured = bool(rollout.root.below("quorum.device"))
    else:
        members, cluster, is_configured = [local_node_name()], node_list.ring_name(options.get("name")), False
    if is_this_machine(device.host) or device.host in members:
        raise CommandError(f"{_HOST} '{device.host}': expected a machine outside the cluster")
    _check_programs(members, device)
    server, needs_certificate = QnetdServer(logins, login), _needs_certificate(session, options, device)
    assumed = replace(device, port=device.port or PORT_DEFAULT)
    responds = not quorum_device.why_unreachable(assumed)
    if reason := server.why_no_login(prompt=needs_certificate or not responds):
        problem = f"{device.host} is not reachable over ssh: {reason}"
        _require_response(assumed, f"  {problem}")
        if needs_certificate:
            raise CommandError(problem, ("  To set up the certificate manually, see 'crm help manual corosync'.",))
        return assumed, None
    device = assumed if responds else replace(device, port=server.port(device.port))
    if not is_configured:
        server.require_unused(cluster)
    return device, server


def set_up(session: ShellSession, options: Parsed, logins: SshLogins) -> None:
    """Add a quorum device to a running cluster."""
    device, server = check(session, options, logins)
    rollout = _whole_cluster(session)
    members, is_configured = list(rollout.rings), bool(rollout.root.below("quorum.device"))
    with local_corosync.conf_errors_as_failure():
        text = quorum_device.with_device(rollout.text, device)
    if is_configured and text != rollout.text:
        raise CommandError("the cluster has a different quorum device: run 'crm cluster remove --qdevice' first")
    # After a reload, a single node would have no quorum until the device votes.
    needs_restart = len(members) == 1 and not is_configured
    if needs_restart:
        single_node_restart.check(session, rollout, text)
    else:
        rollout.change(lambda _: text, trial=True)
    if not options.words:  # The other nodes have joined since the check.
        _check_programs(members, device)
    if session.dry_run:
        session.info(f"{', '.join(members)} would count the vote of {device.host}")
        return
    cluster = rollout.root.get("totem.cluster_name")
    with nullcontext() if server is None or is_configured else server.reserving(cluster):
        if server is not None:
            _start_server(session, server, device)
            if _needs_certificate(session, options, device):
                session.info(f"asking {device.host} to sign the cluster's certificate")
                quorum_device.fetch_certificate(server, cluster)
        if device.tls != "off":
            quorum_device.share_certificate(members)
        if needs_restart:
            single_node_restart.apply(session, text)
        else:
            rollout.change(lambda _: text)
            session.info(f"starting corosync-qdevice on {', '.join(members)}")
            problem = "the quorum device was added to corosync.conf, but corosync-qdevice did not start on every node"
            _on_all(members, _START, problem)
        _wait_for_votes(session, device)
    session.info(f"{device.host} votes for {', '.join(members)}")


def _needs_certificate(session: ShellSession, options: Parsed, device: Device) -> bool:
    """Return whether a certificate must be signed. A new cluster cannot use one that an earlier cluster left."""
    return device.tls != "off" and (session.force or not options.words or not quorum_device.has_certificate())


def _check_programs(members: Sequence[str], device: Device) -> None:
    install = this_family().install("corosync-qdevice")
    missing = f"command -v corosync-qdevice >/dev/null || {{ echo {install} >&2; exit 1; }}"
    _on_all(members, ("sh", "-c", missing), "corosync-qdevice is not available on every node; nothing was changed")
    for program in map(_program, device.heuristics):
        _on_all(members, ("test", "-x", program), f"{_HEURISTICS}: {program} is not an executable file on every node")


def _start_server(session: ShellSession, server: QnetdServer, device: Device) -> None:
    if quorum_device.why_unreachable(device):
        session.info(f"starting corosync-qnetd on {device.host}")
        server.start(device.port)
        if quorum_device.why_unreachable(device) and server.open_port(device.port):
            session.info(f"opened TCP port {device.port} in firewalld on {device.host}")
        _require_response(device)


def _require_response(device: Device, *details: str) -> None:
    if reason := quorum_device.why_unreachable(device):
        way = f"  on that host, install and start corosync-qnetd, and open TCP port {device.port}"
        raise CommandError(f"{device.host} does not respond on port {device.port}: {reason}", (way, *details))


def remove(session: ShellSession, *, agreed: bool) -> None:
    """Remove the quorum device from a running cluster."""
    rollout = _whole_cluster(session, allow_offline=session.force)
    if not rollout.root.below("quorum.device"):
        raise CommandError("the cluster has no quorum device")
    can_prompt(session)
    if not (session.dry_run or agreed or session.confirm("Remove the quorum device?")):
        raise CommandError("nothing was removed: confirm at the prompt, or use -y")

    def edited(text: str) -> str:
        # A higher config_version keeps an offline node from joining with its old votes.
        return quorum_device.without_device(node_list.with_next_version(text) if rollout.off else text)

    rollout.change(edited, trial=session.dry_run)
    if not session.dry_run:
        _on_all(
            list(rollout.rings),
            _START,
            "the quorum device was removed from corosync.conf, but corosync-qdevice is still running",
        )
        session.info("the quorum device was removed")
        warn_offline_nodes(session, rollout.off)


def _whole_cluster(session: ShellSession, *, allow_offline: bool = False) -> Rollout:
    if not has_cluster():
        raise CommandError("this machine does not belong to a cluster: run 'crm cluster init' first")
    if not local_corosync.is_engine():
        text = "a quorum device requires the Corosync stack: with the native stack, use 'arbiter' in ha.cf"
        raise CommandError(text, ("  see 'crm help manual quorum', or switch with 'crm cluster engine corosync'",))
    rollout = Rollout(session.backend.client(), force=session.force)
    if rollout.off and not allow_offline:
        raise CommandError(
            f"offline nodes ({', '.join(rollout.off)}) would count votes differently: start all nodes first"
        )
    return rollout


def _on_all(members: Sequence[str], command: Sequence[str], otherwise: str) -> None:
    if failed := [f"  {ran.node}: {command_error_text(ran)}" for ran in run_on(members, command, _START_S) if ran.code]:
        raise CommandError(otherwise, tuple(failed))


def _wait_for_votes(session: ShellSession, device: Device) -> None:
    until = time.monotonic() + _VOTES_S
    while without := [node for node, ring in Rollout(session.backend.client()).rings.items() if ring.device != "votes"]:
        if time.monotonic() > until:
            ways = (
                "  run 'journalctl -u corosync-qdevice' for the reason; to create a new certificate, "
                "repeat this command with -F",
                "  until the device votes, losing a node may stop all resources; to undo, run 'crm "
                "cluster remove --qdevice'",
            )
            raise CommandError(f"{device.host} does not vote for {', '.join(without)}", ways)
        time.sleep(_POLL_S)


def _parse_options(options: Parsed) -> tuple[Device, Login]:
    """Return the device, whose port is 0 unless one was given, and the login for its server."""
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
    return device, login


def _program(command: str) -> str:
    """Return the program of a heuristics command, or an empty string if its quotes are unbalanced."""
    try:
        return shlex.split(command)[0]
    except ValueError:
        return ""


def _with_option(device: Device, option: str, value: str) -> Device:
    if option == _HEURISTICS:
        commands = tuple(filter(None, map(str.strip, value.split(";"))))
        if not commands or not all(_program(each).startswith("/") for each in commands):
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
