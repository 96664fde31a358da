"""`crm cluster init qdevice` and `crm cluster remove --qdevice`: manage the Corosync quorum device."""

from __future__ import annotations

import time
from collections.abc import Sequence

from msgspec.structs import replace

from crmsh.levels.cluster_on_corosync import warn_offline_nodes
from crmsh.levels.command_framework import CommandError, ShellSession
from crmsh.levels.confirmations import can_prompt
from heartbeat.config.ha_cf_values import BadValue, host, whole_number
from host.corosync import local_corosync, node_list, quorum_device
from host.corosync.config_rollout import Rollout
from host.corosync.quorum_device import Device
from ipc.system.linux_distribution import this_family
from manage.actions.run_on_nodes import command_error_text, run_on

STAGE = "qdevice"
_HOST, _PORT, _TIE_BREAKER = "--qnetd-hostname", "--qdevice-port", "--qdevice-tie-breaker"
_CHOICES = {"--qdevice-algo": ("algorithm", "ffsplit", "lms"), "--qdevice-tls": ("tls", "on", "off", "required")}
OPTIONS = (_HOST, _PORT, _TIE_BREAKER, *_CHOICES)
_START_S, _VOTES_S, _POLL_S = 120.0, 60.0, 0.3
_START = ("crm", "cluster", "start")
"""On a running node, this command starts or stops corosync-qdevice to match corosync.conf."""


def set_up(session: ShellSession, arguments: list[str]) -> None:
    """Add a quorum device to a running cluster."""
    device = _parse_arguments(arguments)
    rollout = _whole_cluster(session)
    members = list(rollout.rings)
    if rollout.root.below("quorum.device") and quorum_device.with_device(rollout.text, device) != rollout.text:
        raise CommandError("the cluster has a different quorum device: run 'crm cluster remove --qdevice' first")
    rollout.change(lambda text: quorum_device.with_device(text, device), trial=True)
    if reason := quorum_device.why_unreachable(device):
        way = f"  on that host, run '{this_family().install('corosync-qnetd')}' and open TCP port {device.port}"
        raise CommandError(f"{device.host} does not respond on port {device.port}: {reason}", (way,))
    install = this_family().install("corosync-qdevice")
    missing = f"command -v corosync-qdevice >/dev/null || {{ echo {install} >&2; exit 1; }}"
    _on_all(members, ("sh", "-c", missing), "corosync-qdevice is not available on every node; nothing was changed")
    if session.dry_run:
        session.info(f"{', '.join(members)} would count the vote of {device.host}")
        return
    if device.tls != "off":
        if session.force or not quorum_device.has_certificate():
            session.info(f"asking {device.host} to sign the cluster's certificate")
            quorum_device.fetch_certificate(device.host, rollout.root.get("totem.cluster_name"))
        quorum_device.share_certificate(members)
    rollout.change(lambda text: quorum_device.with_device(text, device))
    _on_all(
        members,
        _START,
        "the quorum device was added to corosync.conf, but corosync-qdevice did not start on every node",
    )
    _wait_for_votes(session, device)
    session.info(f"{device.host} votes for {', '.join(members)}")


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
    if not local_corosync.is_engine():
        text = "a quorum device requires the Corosync stack: with the native stack, use 'arbiter' in ha.cf"
        raise CommandError(text, ("  see 'crm help manual quorum'",))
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


def _parse_arguments(arguments: list[str]) -> Device:
    device, words = Device(""), iter(arguments)
    for word in words:
        option, equals, value = word.partition("=")
        if option not in OPTIONS:
            raise CommandError(f"init qdevice: unknown option '{word}': expected {', '.join(OPTIONS)}")
        value = value if equals else next(words, "")
        try:
            device = _with_option(device, option, value)
        except BadValue as error:
            raise CommandError(f"init qdevice: {option} '{value}': expected {error.expected}") from None
    if not device.host:
        raise CommandError(f"init qdevice: specify the qnetd server with {_HOST} HOST")
    return device


def _with_option(device: Device, option: str, value: str) -> Device:
    if option == _HOST:
        return replace(device, host=host(value))
    if option == _PORT:
        return replace(device, port=whole_number(value, 1, 65535))
    if option == _TIE_BREAKER:
        if value not in ("lowest", "highest") and not (value.isascii() and value.isdecimal()):
            raise BadValue(value, "lowest, highest or the id of a node")
        return replace(device, tie_breaker=value)
    name, *choices = _CHOICES[option]
    if value not in choices:
        raise BadValue(value, " or ".join(choices))
    return replace(device, **{name: value})
