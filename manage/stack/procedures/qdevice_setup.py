"""Adds and removes the Corosync quorum device. The caller holds the cluster-wide lock."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from contextlib import nullcontext

from msgspec import Struct
from msgspec.structs import replace

from heartbeat.config.corosync_conf import Section
from ipc.system.linux_distribution import this_family
from ipc.system.node_name import local_node_name
from ipc.system.waiting import wait_for
from manage.nodes.joining.host_facts import is_this_machine
from manage.nodes.joining.machine_setup import has_cluster
from manage.nodes.joining.setup_steps import warn_offline_nodes
from manage.nodes.remote_execution.run_on_nodes import STEP_S, NodeResult, run_everywhere, run_on
from manage.nodes.remote_execution.ssh_logins import Login, SshLogins
from manage.procedures.cluster_lock import require_change_allowed
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    runs_exclusively,
)
from manage.stack.corosync import local_corosync, node_list, quorum_device
from manage.stack.corosync.config_rollout import Rollout
from manage.stack.corosync.qnetd_server import PORT_DEFAULT, QnetdServer
from manage.stack.corosync.quorum_device import Device
from manage.stack.procedures import single_node_restart

_VOTES_S = 60.0
_START = ("crm", "cluster", "start")
"""On a running node, this command starts or stops corosync-qdevice to match corosync.conf."""


class QdeviceSetup(Struct, frozen=True):
    """The wanted quorum device, whose port is 0 unless one was given, and the login for its server."""

    device: Device
    login: Login
    is_new_cluster: bool = False
    """Whether the cluster, named `cluster_name`, is created between `check` and `set_up`."""
    cluster_name: str = ""


def check(context: ProcedureContext, wanted: QdeviceSetup, logins: SshLogins) -> tuple[Device, QnetdServer | None]:
    """Check the nodes and the qnetd server without changing them.

    Return the device's settings, and the server if ssh can log in to it.
    """
    device, login = wanted.device, wanted.login
    if not wanted.is_new_cluster:
        rollout = _whole_cluster(context)
        members, cluster = list(rollout.rings), rollout.root.get("totem.cluster_name")
        is_configured = bool(rollout.root.below("quorum.device"))
    else:
        members, cluster, is_configured = [local_node_name()], node_list.ring_name(wanted.cluster_name), False
    if is_this_machine(device.host) or device.host in members:
        raise ProcedureError(f"--qnetd-hostname '{device.host}': expected a machine outside the cluster")
    _check_programs(members, device)
    server, needs_certificate = QnetdServer(logins, login), _needs_certificate(context, wanted, device)
    assumed = replace(device, port=device.port or PORT_DEFAULT)
    responds = not quorum_device.why_unreachable(assumed)
    if reason := server.why_no_login(prompt=needs_certificate or not responds):
        problem = f"{device.host} is not reachable over ssh: {reason}"
        _require_response(assumed, f"  {problem}")
        if needs_certificate:
            raise ProcedureError(problem, ("  To set up the certificate manually, see 'crm help manual corosync'.",))
        return assumed, None
    device = assumed if responds else replace(device, port=server.port(device.port))
    if not is_configured:
        server.require_unused(cluster)
    return device, server


def set_up(context: ProcedureContext, wanted: QdeviceSetup, logins: SshLogins) -> None:
    """Add a quorum device to a running cluster."""
    device, server = check(context, wanted, logins)
    rollout = _whole_cluster(context)
    members, is_configured = list(rollout.rings), bool(rollout.root.below("quorum.device"))
    with local_corosync.conf_errors_as_failure():
        text = quorum_device.with_device(rollout.text, device)
    if is_configured and text != rollout.text:
        raise ProcedureError("the cluster has a different quorum device: run 'crm cluster remove --qdevice' first")
    if not is_configured or _needs_certificate(context, wanted, device):
        require_change_allowed()
    # After a reload, a single node would have no quorum until the device votes.
    needs_restart = len(members) == 1 and not is_configured
    if needs_restart:
        single_node_restart.check(context, rollout, text)
    else:
        rollout.change(lambda _: text, trial=True)
    if wanted.is_new_cluster:  # The other nodes have joined since the check.
        _check_programs(members, device)
    if context.dry_run:
        context.info(f"{', '.join(members)} would count the vote of {device.host}")
        return
    cluster = rollout.root.get("totem.cluster_name")
    with nullcontext() if server is None or is_configured else server.reserving(cluster):
        if server is not None:
            _start_server(context, server, device)
            if _needs_certificate(context, wanted, device):
                context.info(f"asking {device.host} to sign the cluster's certificate")
                quorum_device.fetch_certificate(server, cluster)
        if device.tls != "off":
            quorum_device.share_certificate(members)
        if needs_restart:
            single_node_restart.apply(context, text)
        else:
            rollout.change(lambda _: text)
            context.info(f"starting corosync-qdevice on {', '.join(members)}")
            problem = "the quorum device was added to corosync.conf, but corosync-qdevice did not start on every node"
            run_everywhere(members, _START, problem)
        _wait_for_votes(context, device)
    single_node_restart.end_own_maintenance(context)
    context.info(f"{device.host} votes for {', '.join(members)}")


def _needs_certificate(context: ProcedureContext, wanted: QdeviceSetup, device: Device) -> bool:
    """Return whether a certificate must be signed. A new cluster cannot use one that an earlier cluster left."""
    return device.tls != "off" and (context.force or wanted.is_new_cluster or not quorum_device.has_certificate())


def _check_programs(members: Sequence[str], device: Device) -> None:
    install = this_family().install("corosync-qdevice")
    missing = f"command -v corosync-qdevice >/dev/null || {{ echo {install} >&2; exit 1; }}"
    run_everywhere(
        members, ("sh", "-c", missing), "corosync-qdevice is not available on every node; nothing was changed"
    )
    for program in map(program_of, device.heuristics):
        run_everywhere(
            members, ("test", "-x", program), f"--qdevice-heuristics: {program} is not an executable file on every node"
        )


def _start_server(context: ProcedureContext, server: QnetdServer, device: Device) -> None:
    if quorum_device.why_unreachable(device):
        context.info(f"starting corosync-qnetd on {device.host}")
        server.start(device.port)
        if quorum_device.why_unreachable(device) and server.open_port(device.port):
            context.info(f"opened TCP port {device.port} in firewalld on {device.host}")
        _require_response(device)


def _require_response(device: Device, *details: str) -> None:
    if reason := quorum_device.why_unreachable(device):
        way = f"  on that host, install and start corosync-qnetd, and open TCP port {device.port}"
        raise ProcedureError(f"{device.host} does not respond on port {device.port}: {reason}", (way, *details))


@runs_exclusively("'crm cluster remove'")
def remove(context: ProcedureContext, *, agreed: bool) -> None:
    """Remove the quorum device from a running cluster."""
    rollout = _whole_cluster(context, allow_offline=context.force)
    if not rollout.root.below("quorum.device"):
        raise ProcedureError("the cluster has no quorum device")
    if not (context.dry_run or agreed or context.approves("Remove the quorum device?")):
        raise ProcedureError("nothing was removed: confirm at the prompt, or use -y")

    def edited(text: str) -> str:
        # A higher config_version keeps an offline node from joining with its old votes.
        return quorum_device.without_device(node_list.with_next_version(text) if rollout.off else text)

    rollout.change(edited, trial=context.dry_run)
    if not context.dry_run:
        run_everywhere(
            list(rollout.rings),
            _START,
            "the quorum device was removed from corosync.conf, but corosync-qdevice is still running",
        )
        single_node_restart.end_own_maintenance(context)
        context.info("the quorum device was removed")
        warn_offline_nodes(context, rollout.off)


def _whole_cluster(context: ProcedureContext, *, allow_offline: bool = False) -> Rollout:
    if not has_cluster():
        raise ProcedureError("this machine does not belong to a cluster: run 'crm cluster init' first")
    if not local_corosync.is_engine():
        text = "a quorum device requires the Corosync stack: with the native stack, use 'arbiter' in ha.cf"
        raise ProcedureError(text, ("  see 'crm help manual quorum', or switch with 'crm cluster engine corosync'",))
    rollout = Rollout(context.backend.client(), force=context.force)
    if rollout.off and not allow_offline:
        raise ProcedureError(
            f"offline nodes ({', '.join(rollout.off)}) would count votes differently: start all nodes first"
        )
    return rollout


def _wait_for_votes(context: ProcedureContext, device: Device) -> None:
    def without_vote() -> list[str]:
        return [node for node, ring in Rollout(context.backend.client()).rings.items() if ring.device != "votes"]

    if not wait_for(lambda: not without_vote(), _VOTES_S, 0.3) and (without := without_vote()):
        ways = (
            "  run 'journalctl -u corosync-qdevice' for the reason; to create a new certificate, "
            "repeat this command with -F",
            "  until the device votes, losing a node may stop all resources; to undo, run 'crm "
            "cluster remove --qdevice'",
        )
        raise ProcedureError(f"{device.host} does not vote for {', '.join(without)}", ways)


def program_of(command: str) -> str:
    """Return the program of a heuristics command, or an empty string if its quotes are unbalanced."""
    try:
        return shlex.split(command)[0]
    except ValueError:
        return ""


def server_status(root: Section) -> NodeResult:
    """Ask the qnetd server of a parsed corosync.conf for the state of this cluster."""
    command = ["corosync-qnetd-tool", "-lv", "-c", root.get("totem.cluster_name")]
    (ran,) = run_on([root.get("quorum.device.net.host")], command, STEP_S, by_ssh=True)
    return ran
