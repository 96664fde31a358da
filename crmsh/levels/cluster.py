"""The `cluster` level: set up, start, stop and check the cluster."""

from __future__ import annotations

import shutil
import subprocess
import sys
import time
from contextlib import nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from msgspec import Struct

from crmd.client_errors import ClientError
from crmsh.levels.framework.command_framework import Command, CommandError, Level, Run, ShellSession, commands
from crmsh.levels.framework.command_progress import wait_until_idle
from crmsh.levels.framework.confirmations import with_confirmation_flags
from heartbeat.cluster_queries import FORCE_VARIABLE
from ipc import entry_points
from ipc.files.atomic_write import read_whole
from ipc.lazy_import import on_demand
from ipc.system.node_name import local_node_name
from ipc.text.integer_parsing import is_number
from manage.actions.run_on_nodes import NodeResult, is_local_node, known_nodes, require_success, run_on
from manage.cib_backend import BackendError
from manage.common.ssh_policy import ssh_refusal
from manage.text_diff import differences

if TYPE_CHECKING:
    from crmsh.levels.fencing import cluster_fence_test, fencing_wizard, sbd_timing
    from crmsh.levels.operation import (
        cluster_backup,
        cluster_check,
        cluster_drill,
        cluster_health,
        cluster_info,
        cluster_restart,
        cluster_rolling_restart,
    )
    from crmsh.levels.setup import (
        cluster_geo,
        cluster_init,
        cluster_init_options,
        cluster_join,
        cluster_leave,
        cluster_lock,
        cluster_remote_nodes,
        cluster_rename,
        node_removal,
    )
    from crmsh.levels.stack import cluster_adopt, cluster_engine, cluster_timing, key_rotation
    from crmsh.shell import value_completion
    from host.corosync import local_corosync as corosync_here
    from host.corosync import service_control as corosync_processes
    from host.joining import machine_setup
    from manage.actions import copy_to_nodes
else:
    cluster_adopt = on_demand("crmsh.levels.stack.cluster_adopt")
    cluster_backup = on_demand("crmsh.levels.operation.cluster_backup")
    cluster_check = on_demand("crmsh.levels.operation.cluster_check")
    cluster_drill = on_demand("crmsh.levels.operation.cluster_drill")
    cluster_engine = on_demand("crmsh.levels.stack.cluster_engine")
    cluster_geo = on_demand("crmsh.levels.setup.cluster_geo")
    cluster_health = on_demand("crmsh.levels.operation.cluster_health")
    cluster_info = on_demand("crmsh.levels.operation.cluster_info")
    cluster_init = on_demand("crmsh.levels.setup.cluster_init")
    cluster_init_options = on_demand("crmsh.levels.setup.cluster_init_options")
    cluster_join = on_demand("crmsh.levels.setup.cluster_join")
    cluster_leave = on_demand("crmsh.levels.setup.cluster_leave")
    cluster_lock = on_demand("crmsh.levels.setup.cluster_lock")
    cluster_remote_nodes = on_demand("crmsh.levels.setup.cluster_remote_nodes")
    cluster_rename = on_demand("crmsh.levels.setup.cluster_rename")
    cluster_restart = on_demand("crmsh.levels.operation.cluster_restart")
    cluster_rolling_restart = on_demand("crmsh.levels.operation.cluster_rolling_restart")
    cluster_timing = on_demand("crmsh.levels.stack.cluster_timing")
    cluster_fence_test = on_demand("crmsh.levels.fencing.cluster_fence_test")
    copy_to_nodes = on_demand("manage.actions.copy_to_nodes")
    corosync_here = on_demand("host.corosync.local_corosync")
    corosync_processes = on_demand("host.corosync.service_control")
    fencing_wizard = on_demand("crmsh.levels.fencing.fencing_wizard")
    key_rotation = on_demand("crmsh.levels.stack.key_rotation")
    machine_setup = on_demand("host.joining.machine_setup")
    node_removal = on_demand("crmsh.levels.setup.node_removal")
    sbd_timing = on_demand("crmsh.levels.fencing.sbd_timing")
    value_completion = on_demand("crmsh.shell.value_completion")

COMMAND_TIMEOUT_S = 300
_LOGIN_TIMEOUT_S = 60
_ABSENT = 66
_SHOW = f'[ -e "$1" ] || [ -e "${{1%/*}}/" -a ! -x "${{1%/*}}/" ] || exit {_ABSENT}; exec cat "$1"'


class Membership(Struct, frozen=True):
    """The membership and quorum as this node sees them."""

    node: str
    controller_state: str
    """For example `S_IDLE` or `S_NOT_DC`."""
    membership: int
    """The membership number, or 0 if this node is not a member."""
    members: tuple[str, ...]
    quorate: bool
    quorum_basis: str
    dc: str | None
    notes: tuple[str, ...]


class NodeResults(Struct, frozen=True):
    """The results of the commands that ran on the nodes."""

    nodes: list[NodeResult]


class FileComparison(Struct, frozen=True):
    """The comparison of a local file with its copy on another node."""

    node: str
    state: Literal["identical", "differs", "missing", "unreadable"]
    diff: str = ""
    """Empty with `--checksum`."""


class FileComparisons(Struct, frozen=True):
    """The comparisons with all selected nodes."""

    nodes: list[FileComparison]


def _heartbeat(session: ShellSession, *arguments: str) -> None:
    """Run the `heartbeat` command, preferring the one installed next to this program over the one in PATH."""
    beside = Path(sys.argv[0]).absolute().with_name("heartbeat")
    program = str(beside) if beside.is_file() else shutil.which("heartbeat")
    command = [program, *arguments] if program else [sys.executable, "-m", entry_points.HEARTBEAT_COMMAND, *arguments]
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise CommandError(f"'heartbeat {' '.join(arguments)}' could not be run: {error}") from None
    session.out(done.stdout)
    if done.returncode:
        raise CommandError(f"'heartbeat {' '.join(arguments)}' failed", tuple(done.stderr.splitlines()))


def _service(action: str) -> Run:
    def run(session: ShellSession, arguments: list[str]) -> None:
        nodes = _nodes(session, arguments)
        if action == "stop":
            _require_ssh_to_members(session, nodes)
        if corosync_here.is_engine():
            _with_corosync(session, action, nodes)
        elif arguments:
            _run_by_node_type(session, nodes, ["heartbeat", action], action, by_ssh=True)
        elif machine_setup.runs_on_remote_node():
            cluster_remote_nodes.control_service(session, action)
        else:
            _heartbeat(session, action)

    return run


def _require_ssh_to_members(session: ShellSession, nodes: list[str]) -> None:
    """Raise Failure if several nodes are to stop together, but ssh cannot reach one that is a member.

    Stopping only the others would cause a failover instead of a shutdown. Offline nodes do not prevent the stop.
    """
    if len(nodes) < 2 or session.force or ssh_refusal():
        return
    try:
        members = session.backend.client().state().members
    except (BackendError, ClientError):
        return  # A stopped node does not know the membership.
    logins = run_on([node for node in nodes if node in members], ["true"], _LOGIN_TIMEOUT_S, by_ssh=True)
    require_success(
        "no node was stopped, because ssh failed. Run 'crm cluster init ssh' to install root's keys, "
        "or use 'crm -F' to act on the reachable nodes only",
        logins,
    )


@with_confirmation_flags
def restart(session: ShellSession, arguments: list[str]) -> None:
    """Restart the cluster services on nodes, unless a check finds that membership, quorum or fencing would be lost."""
    nodes, is_remote = _nodes(session, arguments), machine_setup.runs_on_remote_node()
    if is_remote and not nodes:
        cluster_remote_nodes.control_service(session, "restart")
        return
    is_approved = session.force or (not is_remote and cluster_restart.check(session, nodes))
    _require_ssh_to_members(session, nodes)
    if corosync_here.is_engine():
        if is_approved or len(nodes) != 1:
            _with_corosync(session, "restart", nodes)
        else:
            _run_on_nodes(session, nodes, ["crm", "cluster", "restart"], by_ssh=True)
    elif nodes:
        # Approved nodes must not check again: each would see the others stopping, and refuse.
        prefix = ["env", f"{FORCE_VARIABLE}=1"] if is_approved else []
        _run_by_node_type(session, nodes, [*prefix, "heartbeat", "restart"], "restart", by_ssh=True)
    else:
        _heartbeat(session, "restart", *(["--force"] if is_approved else []))


def _with_corosync(session: ShellSession, action: str, nodes: list[str]) -> None:
    """Start, stop or restart both Pacekeeper and Corosync on `nodes`.

    Corosync is stopped only after Pacekeeper has stopped on all of them, because a node that is still stopping may need
    the other nodes' votes for quorum.
    """
    if action != "start" and not session.force:
        cluster_restart.check_corosync_stop(nodes)
    remotes = machine_setup.filter_remote_nodes(session, nodes) if nodes else []
    members = [node for node in nodes if node not in remotes]
    if remotes:
        _run_on_nodes(session, remotes, ["crm", "cluster", action], by_ssh=True)
    if action != "start" and len(members) > 1:
        _run_on_nodes(session, members, ["heartbeat", "stop"], by_ssh=True)
    for step in ("stop", "start") if action == "restart" else (action,):
        if members:
            force = ["-F"] if session.force and step == "stop" else []
            _run_on_nodes(session, members, ["crm", *force, "cluster", step], by_ssh=True)
        elif not nodes:
            _heartbeat(session, step)
            (corosync_processes.stop if step == "stop" else corosync_processes.sync_qdevice)()


def _serialized(name: str, command: Run, only_with: str = "") -> Run:
    """Wrap a command so that it holds the cluster's membership lock while it runs.

    This keeps it from changing configuration files while a node is being added. If `only_with` is set, the lock is
    taken only when the command's arguments include that word.
    """

    def run(session: ShellSession, arguments: list[str]) -> None:
        with cluster_lock.locked(session, name) if not only_with or only_with in arguments else nullcontext():
            command(session, arguments)

    return run


def _with_sbd_timing(command: Run) -> Run:
    """Wrap a command that may change the nodes, the tiebreaker or the deadtime, so that the SBD delays follow."""

    def run(session: ShellSession, arguments: list[str]) -> None:
        with sbd_timing.updating(session):
            command(session, arguments)

    return run


def _boot(action: str) -> Run:
    """Return a command that enables or disables starting the cluster at boot."""

    def run(session: ShellSession, arguments: list[str]) -> None:
        if not arguments and machine_setup.runs_on_remote_node():
            cluster_remote_nodes.control_service(session, action)
        else:
            nodes = _nodes(session, arguments or [local_node_name()])
            _run_by_node_type(session, nodes, ["systemctl", action, "heartbeat"], action)

    return run


def _run_by_node_type(
    session: ShellSession, nodes: list[str], command: list[str], action: str, *, by_ssh: bool = False
) -> None:
    """Run `command` on the cluster nodes in `nodes`, and `crm cluster ACTION` on the remote nodes."""
    remotes = machine_setup.filter_remote_nodes(session, nodes)
    if remotes:
        _run_on_nodes(session, remotes, ["crm", "cluster", action], by_ssh=True)
    if members := [node for node in nodes if node not in remotes]:
        _run_on_nodes(session, members, command, by_ssh=by_ssh)


def _nodes(session: ShellSession, arguments: list[str]) -> list[str]:
    """Return the named nodes, or all cluster nodes for `--all`.

    `--all` excludes remote nodes, which must not receive the cluster nodes' files.
    """
    if arguments != ["--all"]:
        return arguments
    try:
        return known_nodes(session.backend)
    except BackendError:
        # A stopped node may have no CIB yet.
        if session.backend.live and machine_setup.has_cluster() and (nodes := machine_setup.nodes_of_stack()):
            return nodes
        raise


def _run_on_nodes(session: ShellSession, nodes: list[str], command: list[str], *, by_ssh: bool = False) -> None:
    """Run a command on nodes and print their output. Raise CommandError if it fails on any node."""
    failed = []
    results = run_on(nodes, command, COMMAND_TIMEOUT_S, by_ssh=by_ssh)
    for ran in results:
        session.report(
            NodeResults([ran]), "\n".join(f"{ran.node}: {line}" for line in ran.out.splitlines()), append=True
        )
        if ran.code:
            failed.append(ran.node)
            why = ran.err.strip() or f"exit code {ran.code}"
            session.error(f"{ran.node}: {why if ran.reached else f'unreachable: {why}'}")
        elif not ran.out.strip():
            session.out(f"{ran.node}: done")
    if by_ssh and not ssh_refusal() and not all(ran.reached for ran in results):
        session.info("if root's ssh keys are missing, run 'crm cluster init ssh' while all nodes are online")
    if failed:
        raise CommandError(f"'{' '.join(command)}' failed on {', '.join(failed)}")


def run_command(session: ShellSession, arguments: list[str]) -> None:
    """Run a command line on nodes."""
    by_ssh = arguments[0] == "--ssh" and len(arguments) > 1
    line, *nodes = arguments[by_ssh:]
    _run_on_nodes(session, _nodes(session, nodes or ["--all"]), ["sh", "-c", line], by_ssh=by_ssh)


def copy_file(session: ShellSession, arguments: list[str]) -> None:
    """Copy a local file or directory to other nodes."""
    if not arguments[0]:  # An empty path would resolve to the current directory.
        raise CommandError("copy: the path is empty: expected a file or directory")
    name = str(Path(arguments[0]).absolute())
    nodes = [node for node in _nodes(session, arguments[1:] or ["--all"]) if not is_local_node(node)]
    refused = []
    results = copy_to_nodes.copy_path(nodes, Path(name), COMMAND_TIMEOUT_S)
    session.report(NodeResults(results))
    for ran in results:
        if ran.code:
            refused.append(ran.node)
            session.error(f"{ran.node}: {ran.err.strip() or f'exit code {ran.code}'}")
        else:
            session.out(f"{ran.node}: {name} was copied")
    if refused:
        raise CommandError(f"{name} was not copied to {', '.join(refused)}")


def compare_file(session: ShellSession, arguments: list[str]) -> None:
    """Compare a local file with its copies on other nodes."""
    brief = "--checksum" in arguments
    name, *named = [word for word in arguments if word != "--checksum"]
    name = str(Path(name).absolute())
    try:
        ours = read_whole(name)
    except OSError as error:
        raise CommandError(f"cannot read {name}: {error.strerror}") from None
    nodes = [node for node in _nodes(session, named or ["--all"]) if not is_local_node(node)]
    found, lines = [], []
    for ran in run_on(nodes, ["sh", "-c", _SHOW, "sh", name], COMMAND_TIMEOUT_S):
        if ran.code == _ABSENT:
            found.append(FileComparison(ran.node, "missing"))
            lines.append(f"{ran.node}: there is no such file")
        elif ran.code:
            found.append(FileComparison(ran.node, "unreadable"))
            session.error(f"{ran.node}: {ran.err.strip() or f'exit code {ran.code}'}")
        elif ran.out == ours.decode(errors="replace"):
            found.append(FileComparison(ran.node, "identical"))
            lines.append(f"{ran.node}: identical")
        else:
            diff = "\n".join(differences(ours.decode(errors="replace"), ran.out, ("here", ran.node), context=1))
            found.append(FileComparison(ran.node, "differs", "" if brief else diff))
            lines.append(f"{ran.node}: differs" if brief else diff)
    session.report(FileComparisons(found), "\n".join(lines))
    different = [each.node for each in found if each.state in ("missing", "differs")]
    unseen = [each.node for each in found if each.state == "unreadable"]
    verdicts = (("differs", different), ("could not be read", unseen))
    if said := [f"{verdict} on {', '.join(nodes)}" for verdict, nodes in verdicts if nodes]:
        raise CommandError(f"{name} {', and '.join(said)}")


def status(session: ShellSession, arguments: list[str]) -> None:
    """Print the controller state, membership, quorum and DC."""
    try:
        state = session.backend.client().state()
    except (BackendError, ClientError) as error:
        session.out(f"the cluster is not running on this node: {error.text}")
        raise CommandError("not connected", rc=error.rc) from None
    lines = [
        f"node {state.node}: {state.fsa_state}, membership {state.view}",
        f"members: {', '.join(state.members)}",
        f"quorum: {'yes' if state.quorate else 'no'} ({state.quorum_basis})",
        f"coordinator: {state.dc or 'none'}",
        *(f"note: {sentence}" for sentence in state.advice),
    ]
    document = Membership(
        state.node,
        state.fsa_state,
        state.view,
        state.members,
        state.quorate,
        state.quorum_basis,
        state.dc or None,
        state.advice,
    )
    session.report(document, "\n".join(lines))


def wait(session: ShellSession, arguments: list[str]) -> None:
    """Wait until the controller is reachable and the cluster is idle."""
    if arguments and not is_number(arguments[0]):
        raise CommandError(f"wait_for_startup: '{arguments[0]}' is not a number of seconds")
    limit_s = int(arguments[0]) if arguments else 60
    deadline = time.monotonic() + limit_s
    while True:
        # A controller that is still starting has no socket yet, so poll.
        try:
            session.backend.client()
            break
        except BackendError:
            if time.monotonic() > deadline or not session.backend.live:
                raise
            time.sleep(0.1)
    wait_until_idle(session, max(1000, int((deadline - time.monotonic()) * 1000)))
    if not session.backend.client().state().quorate:
        session.warning("this node is running, but has no quorum; run 'heartbeat status' to see why")


LEVEL = Level(
    name="cluster",
    summary="set up, start, stop and check the cluster",
    commands=commands(
        Command("init", _with_sbd_timing(cluster_init.init),
                "init [-y] [-F] [-n NAME] [-i NETWORK]… [-N HOST]… [OPTION…] [STAGE]",
                "create a new cluster on this machine", complete=cluster_init_options.complete,
                example="init -y -n shop -i eth0"),
        Command("add", cluster_join.add, "add [--remote|--guest] [NODE] [--valid MINUTES] [--withdraw]",
                "invite a new node and print its join command", arguments=("--remote|--guest|--valid|--withdraw",),
                repeat=True, example="add n3"),
        Command("join", _with_sbd_timing(cluster_join.join),
                "join [-y] [OPTION…] {ADDRESS TOKEN|--token-file FILE|-c HOST}",
                "join this machine to an existing cluster", example='join 10.0.0.1 "$TOKEN"'),
        Command("info", cluster_info.info, "info", "show which cluster this machine belongs to", maximum=0,
                example="info"),
        Command("start", _service("start"), "start [--all|NODE…]",
                "start the cluster services on this node or on other nodes", arguments=("node",), repeat=True,
                example="start --all"),
        Command("stop", _service("stop"), "stop [--all|NODE…]", "move resources away and stop the cluster services",
                arguments=("node",), repeat=True, example="stop n2"),
        Command("restart", restart, "restart [-F] [--all|NODE…]", "restart the cluster services", arguments=("node",),
                repeat=True, example="restart n2"),
        Command("rolling-restart", cluster_rolling_restart.rolling_restart,
                "rolling-restart [--reboot] [--update COMMAND] [--dry-run] [-y] [NODE…]",
                "update and restart or reboot the nodes, one at a time",
                arguments=("--reboot|--update|--timeout|--detach|--dry-run|--status|--follow|--resume|--abort", "node"),
                repeat=True, example="rolling-restart --reboot --dry-run"),
        Command("enable", _boot("enable"), "enable [--all|NODE…]", "start the cluster services at boot",
                arguments=("node",), repeat=True, example="enable --all"),
        Command("disable", _boot("disable"), "disable [--all|NODE…]", "do not start the cluster services at boot",
                arguments=("node",), repeat=True, example="disable n2"),
        Command("remove", _with_sbd_timing(_serialized("remove", node_removal.remove)),
                "remove [-F] [-y] {[--if-needed] [--powered-off] NODE…|--qdevice}",
                "stop nodes and remove them from the cluster permanently", minimum=1, arguments=("node",), repeat=True,
                changes=True, example="remove n3"),
        Command("leave", _serialized("leave", cluster_leave.leave), "leave [-y] [-F]",
                "remove this node from the cluster permanently", arguments=("-y|-F",), example="leave"),
        Command("address", _serialized("address", cluster_leave.address), "address OLD NEW",
                "update a node's IP address on all nodes", minimum=2, maximum=2, example="address 10.0.0.2 10.0.0.12"),
        Command("adopt", cluster_adopt.adopt, "adopt [--keep-corosync | --back] [-y]",
                "migrate a running cluster from Pacemaker or Heartbeat", maximum=1,
                arguments=("--keep-corosync|--back",), changes=True, example="adopt"),
        Command("engine", _with_sbd_timing(cluster_engine.engine),
                "engine [heartbeat|corosync] [-y]", "show or change the cluster stack",
                arguments=("heartbeat|corosync",), changes=True, example="engine corosync"),
        Command("backup", cluster_backup.backup, "backup FILE", "back up the cluster's configuration and keys",
                arguments=("file",), example="backup /root/cluster.tar.gz"),
        Command("restore", cluster_backup.restore, "restore [-y] FILE [OLD=NEW…]", "restore this node from a backup",
                arguments=("file", ""), example="restore /root/cluster.tar.gz"),
        Command("rename", cluster_rename.rename, "rename NAME", "rename the cluster", minimum=1, maximum=1,
                changes=True, example="rename shop"),
        Command("rotate-key", _serialized("rotate-key", key_rotation.rotate), "rotate-key [--remote]",
                "replace the cluster's authentication key without downtime", maximum=1, changes=True,
                arguments=("--remote",), example="rotate-key"),
        Command("timing", _with_sbd_timing(_serialized("timing", cluster_timing.timing, "set")),
                "timing [set [DEADTIME] | off]",
                "measure a safe deadtime, or set it on all nodes", maximum=2, changes=True, example="timing set 500ms"),
        Command("check", cluster_check.check, "check", "check the nodes, their files and the network", maximum=0,
                example="check"),
        Command("health", cluster_health.health, "health [--quiet] [--json] | sbd [--fix] | knet [--local | --fix]",
                "report problems and risks, with their remedies", arguments=("--quiet|--json|sbd|knet|--fix|--local",),
                repeat=True, example="health --quiet"),
        Command("drill", cluster_drill.drill,
                "drill [--pairs] [--json] [--random HOURS] [--move|--stop|--reset] [NODE…]",
                "predict or test the loss of a node, link or fence device", complete=value_completion.drill,
                example="drill"),
        Command("fence-setup", fencing_wizard.set_up, "fence-setup [AGENT [[NODE:]NAME=VALUE…]]",
                "detect, test and configure a fence device, and enable fencing", changes=True,
                complete=value_completion.fencing_parameter, example="fence-setup"),
        Command("fence-test", cluster_fence_test.fence_test, "fence-test [--reset NODE]",
                "test every fence device from every node", maximum=2, arguments=("--reset", "node"), changes=True,
                example="fence-test"),
        Command("geo_init", cluster_geo.init, "geo_init -s SITES [-a HOST] [-t TICKETS] [-F]",
                "make this cluster the first site of a geo cluster", aliases=("geo-init",),
                example="geo_init -s a=10.1.0.9,b=10.2.0.9 -a 10.3.0.1 -t data"),
        Command("geo_join", cluster_geo.join, "geo_join -c HOST -s SITES [-F]", "add this cluster to a geo cluster",
                aliases=("geo-join",), example="geo_join -c n1 -s a=10.1.0.9,b=10.2.0.9"),
        Command("geo_init_arbitrator", cluster_geo.init_arbitrator, "geo_init_arbitrator -c HOST [-F]",
                "make this machine a geo cluster's arbitrator", aliases=("geo-init-arbitrator",),
                example="geo_init_arbitrator -c n1"),
        Command("run", run_command, "run [--ssh] COMMAND [NODE…]", "run a shell command on all nodes", minimum=1,
                arguments=("", "node"), repeat=True, example="run 'uptime'"),
        Command("copy", copy_file, "copy PATH [NODE…]", "copy a file or directory to other nodes", minimum=1,
                arguments=("file", "node"), repeat=True, example="copy /etc/ha.d/ha.cf"),
        Command("diff", compare_file, "diff FILE [--checksum] [NODE…]", "compare a file with its copies on other nodes",
                minimum=1, arguments=("file", "node"), repeat=True, example="diff /etc/ha.d/ha.cf"),
        Command("status", status, "status", "show the controller state, membership, quorum and DC", maximum=0),
        Command("wait_for_startup", wait, "wait_for_startup [SECONDS]", "wait until the cluster is idle", maximum=1,
                example="wait_for_startup 60"),
    ),
    below={"remote": "crmsh.levels.setup.remote_administration"},
)  # fmt: skip
