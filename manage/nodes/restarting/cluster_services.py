"""Starts, stops, restarts, enables and disables the cluster software on nodes."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

from msgspec import Struct

from crmd.client_errors import ClientError
from ipc import entry_points
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.system.programs import run_program
from manage.cib_backend import BackendError
from manage.common.ssh_policy import ssh_refusal
from manage.nodes.joining import machine_setup, remoted_control
from manage.nodes.joining.node_service_control import UNIT
from manage.nodes.remote_execution.run_on_nodes import (
    NodeResult,
    is_local_node,
    known_nodes,
    require_success,
    run_on,
    systemctl,
)
from manage.nodes.restarting import preflight
from manage.nodes.restarting.node_restart import restart_and_wait
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
)
from manage.stack.corosync import local_corosync, service_control

COMMAND_TIMEOUT_S = 300
_LOGIN_TIMEOUT_S = 60


def all_nodes(context: ProcedureContext) -> list[str]:
    """Return all cluster nodes. Remote nodes are excluded, because they must not receive the members' files."""
    try:
        return known_nodes(context.backend)
    except BackendError:
        # A stopped node may have no CIB yet.
        if context.backend.live and machine_setup.has_cluster() and (nodes := machine_setup.nodes_of_stack()):
            return nodes
        raise


def _require_ssh_to_members(context: ProcedureContext, nodes: list[str]) -> None:
    """Raise Failure if several nodes are to stop together, but ssh cannot reach one that is a member.

    Stopping only the others would cause a failover instead of a shutdown. Offline nodes do not prevent the stop.
    """
    if len(nodes) < 2 or context.force or ssh_refusal():
        return
    try:
        members = context.backend.client().state().members
    except BackendError, ClientError:
        return  # A stopped node does not know the membership.
    logins = run_on([node for node in nodes if node in members], ["true"], _LOGIN_TIMEOUT_S, by_ssh=True)
    require_success(
        "no node was stopped, because ssh failed. Run 'crm cluster init ssh' to install root's keys, "
        "or use 'crm -F' to act on the reachable nodes only",
        logins,
    )


class ClusterServices(Struct, frozen=True):
    """Controls the cluster software on the given nodes, or on this machine if the list is empty. Methods raise Failure.

    No method takes the cluster-wide lock, because drills and rolling restarts use them while they hold it.
    """

    context: ProcedureContext
    show_results: Callable[[list[NodeResult]], None]
    """Receives the results of each command that ran on named nodes."""
    show_local: Callable[[str], None]
    """Receives the output of each step on this machine."""
    caller: Path
    """The path of the running program."""

    def start_or_stop(self, action: str, nodes: list[str]) -> None:
        """Perform the action `start` or `stop`. Unless it is forced, a stop must leave the other nodes their quorum."""
        if action == "stop":
            if not (self.context.force or machine_setup.runs_on_remote_node()):
                preflight.check_quorum_after_stop(nodes)
            _require_ssh_to_members(self.context, nodes)
        if local_corosync.is_engine():
            self._with_corosync(action, nodes)
        elif nodes:
            self._run_by_node_type(nodes, ["heartbeat", action], action)
        elif machine_setup.runs_on_remote_node():
            self._control_remoted(action)
        else:
            self._heartbeat(action)

    def set_boot(self, action: str, nodes: list[str]) -> None:
        """Perform the action `enable` or `disable`."""
        if not nodes and machine_setup.runs_on_remote_node():
            self._control_remoted(action)
        elif members := self._run_on_remotes(nodes or [local_node_name()], action):
            self._report(f"systemctl {action} {UNIT}", systemctl(members, action, UNIT, check=False))

    def restart(self, nodes: list[str]) -> None:
        """Restart nodes unless membership, quorum or fencing would be lost, and wait for the former members.

        A forced restart does not wait, because the nodes may be unable to rejoin.
        """
        context, is_remote = self.context, machine_setup.runs_on_remote_node()
        if is_remote and not nodes:
            self._control_remoted("restart")
            return
        is_checked = not (context.force or is_remote) and preflight.check(context, nodes)
        _require_ssh_to_members(context, nodes)
        restart = partial(self._restart, nodes, is_approved=is_checked or context.force)
        names = {local_node_name() if is_local_node(name) else name for name in nodes or ["localhost"]}
        if is_checked and (members := sorted(names.intersection(context.backend.client().state().members))):
            restart_and_wait(context.backend, members, restart)
        else:
            restart()

    def run(self, nodes: list[str], command: list[str], *, by_ssh: bool = True) -> None:
        """Run a command that must succeed on all the nodes."""
        results = run_on(nodes, command, COMMAND_TIMEOUT_S, by_ssh=by_ssh)
        if by_ssh and not ssh_refusal() and not all(ran.reached for ran in results):
            self.context.info("if root's ssh keys are missing, run 'crm cluster init ssh' while all nodes are online")
        self._report(" ".join(command), results)

    def _report(self, command: str, results: list[NodeResult]) -> None:
        self.show_results(results)
        if failed := [ran.node for ran in results if ran.code]:
            raise ProcedureError(f"'{command}' failed on {', '.join(failed)}")

    def _restart(self, nodes: list[str], *, is_approved: bool) -> None:
        if local_corosync.is_engine():
            if is_approved or len(nodes) != 1:
                self._with_corosync("restart", nodes)
            else:
                self.run(nodes, ["crm", "cluster", "restart"])
        elif nodes:
            # Approved nodes must not check again: each would see the others stopping, and refuse.
            self._run_by_node_type(nodes, ["heartbeat", "restart", *(["--force"] if is_approved else [])], "restart")
        else:
            self._heartbeat("restart", *(["--force"] if is_approved else []))

    def _with_corosync(self, action: str, nodes: list[str]) -> None:
        """Start, stop or restart both Pacekeeper and Corosync.

        Corosync is stopped only after Pacekeeper has stopped on all the nodes, because a node that is still stopping
        may need the other nodes' votes for quorum.
        """
        if action != "start" and not self.context.force:
            preflight.check_corosync_stop(nodes)
        members = self._run_on_remotes(nodes, action) if nodes else []
        if action != "start" and len(members) > 1:
            self.run(members, ["heartbeat", "stop"])
        for step in ("stop", "start") if action == "restart" else (action,):
            if members:
                force = ["-F"] if self.context.force and step == "stop" else []
                self.run(members, ["crm", *force, "cluster", step])
            elif not nodes:
                self._heartbeat(step)
                (service_control.stop if step == "stop" else service_control.sync_qdevice)()

    def _run_by_node_type(self, nodes: list[str], command: list[str], action: str) -> None:
        if members := self._run_on_remotes(nodes, action):
            self.run(members, command)

    def _run_on_remotes(self, nodes: list[str], action: str) -> list[str]:
        """Run `crm cluster ACTION` on the remote nodes among `nodes`, and return the other nodes."""
        if remotes := machine_setup.filter_remote_nodes(self.context, nodes):
            self.run(remotes, ["crm", "cluster", action])
        return [node for node in nodes if node not in remotes]

    def _control_remoted(self, action: str) -> None:
        directories = NodeDirectories.from_environment()
        if action in ("stop", "restart"):
            remoted_control.stop(directories)
            self.show_local("this remote node is stopped")
        if action in ("start", "restart"):
            remoted_control.start(directories)
            self.show_local("this remote node is running and waiting for the cluster to connect")
        if action in ("enable", "disable") and not remoted_control.enable(action == "enable"):
            text = "cannot change whether this remote node starts at boot"
            raise ProcedureError(f"{text}: systemd is not running or has no unit for it")

    def _heartbeat(self, *arguments: str) -> None:
        """Run the `heartbeat` command, preferring the one installed next to this program over the one in PATH."""
        beside = self.caller.absolute().with_name("heartbeat")
        program = str(beside) if beside.is_file() else shutil.which("heartbeat")
        command = (
            [program, *arguments] if program else [sys.executable, "-m", entry_points.HEARTBEAT_COMMAND, *arguments]
        )
        done = run_program(command, check=False, timeout_s=COMMAND_TIMEOUT_S)
        self.show_local(done.output)
        if done.code:
            raise ProcedureError(f"'heartbeat {' '.join(arguments)}' failed", tuple(done.errors.splitlines()))
