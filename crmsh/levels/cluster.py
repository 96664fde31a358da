"""The `cluster` level: set up, start, stop and check the cluster."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from msgspec import Struct

from crmd.client_errors import ClientError
from crmsh.levels.framework.command_framework import Command, CommandError, Level, Run, ShellSession, commands
from crmsh.levels.framework.command_progress import wait_until_idle
from ipc.lazy_import import on_demand
from ipc.text.control_characters import join_lines
from ipc.text.integer_parsing import is_number
from manage.cib_backend import BackendError
from manage.procedures.wait_for_controller import wait_for_controller

if TYPE_CHECKING:
    from crmsh.levels.fencing import cluster_fence_test, fencing_wizard
    from crmsh.levels.operation import (
        cluster_backup,
        cluster_check,
        cluster_drill,
        cluster_files,
        cluster_health,
        cluster_info,
        cluster_rolling_restart,
        cluster_services,
        cluster_upgrade_check,
    )
    from crmsh.levels.setup import (
        cluster_geo,
        cluster_init,
        cluster_init_options,
        cluster_join,
        cluster_leave,
        cluster_rename,
        node_removal,
    )
    from crmsh.levels.stack import cluster_adopt, cluster_engine, cluster_timing, key_rotation
    from crmsh.shell import value_completion
    from manage.fencing.sbd.setup import timing as sbd_timing
else:
    cluster_adopt = on_demand("crmsh.levels.stack.cluster_adopt")
    cluster_backup = on_demand("crmsh.levels.operation.cluster_backup")
    cluster_check = on_demand("crmsh.levels.operation.cluster_check")
    cluster_drill = on_demand("crmsh.levels.operation.cluster_drill")
    cluster_engine = on_demand("crmsh.levels.stack.cluster_engine")
    cluster_files = on_demand("crmsh.levels.operation.cluster_files")
    cluster_geo = on_demand("crmsh.levels.setup.cluster_geo")
    cluster_health = on_demand("crmsh.levels.operation.cluster_health")
    cluster_info = on_demand("crmsh.levels.operation.cluster_info")
    cluster_init = on_demand("crmsh.levels.setup.cluster_init")
    cluster_init_options = on_demand("crmsh.levels.setup.cluster_init_options")
    cluster_join = on_demand("crmsh.levels.setup.cluster_join")
    cluster_leave = on_demand("crmsh.levels.setup.cluster_leave")
    cluster_rename = on_demand("crmsh.levels.setup.cluster_rename")
    cluster_upgrade_check = on_demand("crmsh.levels.operation.cluster_upgrade_check")
    cluster_rolling_restart = on_demand("crmsh.levels.operation.cluster_rolling_restart")
    cluster_services = on_demand("crmsh.levels.operation.cluster_services")
    cluster_timing = on_demand("crmsh.levels.stack.cluster_timing")
    cluster_fence_test = on_demand("crmsh.levels.fencing.cluster_fence_test")
    fencing_wizard = on_demand("crmsh.levels.fencing.fencing_wizard")
    key_rotation = on_demand("crmsh.levels.stack.key_rotation")
    node_removal = on_demand("crmsh.levels.setup.node_removal")
    sbd_timing = on_demand("manage.fencing.sbd.setup.timing")
    value_completion = on_demand("crmsh.shell.value_completion")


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


def _with_sbd_timing(command: Run) -> Run:
    """Wrap a command that may change the nodes, the tiebreaker or the deadtime, so that the SBD delays follow."""

    def run(session: ShellSession, arguments: list[str]) -> None:
        with sbd_timing.updating_delays(session):
            command(session, arguments)

    return run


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
    session.report(document, join_lines(lines))


def wait(session: ShellSession, arguments: list[str]) -> None:
    """Wait until the controller is reachable and the cluster is idle."""
    if arguments and not is_number(arguments[0]):
        raise CommandError(f"wait_for_startup: '{arguments[0]}' is not a number of seconds")
    limit_s = int(arguments[0]) if arguments else 60
    deadline = time.monotonic() + limit_s
    wait_for_controller(session.backend, limit_s)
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
        Command("start", cluster_services.start, "start [--all|NODE…]",
                "start the cluster services on this node or on other nodes", arguments=("node",), repeat=True,
                example="start --all"),
        Command("stop", cluster_services.stop, "stop [-F] [--all|NODE…]",
                "move resources away and stop the cluster services", arguments=("node",), repeat=True,
                example="stop n2"),
        Command("restart", cluster_services.restart, "restart [-F] [--all|NODE…]", "restart the cluster services",
                arguments=("node",), repeat=True, example="restart n2"),
        Command("rolling-restart", cluster_rolling_restart.rolling_restart,
                "rolling-restart [--reboot|--no-downtime] [--update COMMAND] [-y] [NODE…]",
                "update and restart or reboot the nodes, one at a time",
                arguments=("--reboot|--no-downtime|--update|--timeout|--detach|--dry-run|--status|--follow|--resume"
                           "|--abort", "node"),
                repeat=True, example="rolling-restart --reboot --dry-run"),
        Command("enable", cluster_services.enable, "enable [--all|NODE…]", "start the cluster services at boot",
                arguments=("node",), repeat=True, example="enable --all"),
        Command("disable", cluster_services.disable, "disable [--all|NODE…]",
                "do not start the cluster services at boot", arguments=("node",), repeat=True, example="disable n2"),
        Command("remove", _with_sbd_timing(node_removal.remove),
                "remove [-F] [-y] {[--if-needed] [--powered-off] NODE…|--qdevice}",
                "stop nodes and remove them from the cluster permanently", minimum=1, arguments=("node",), repeat=True,
                changes=True, example="remove n3"),
        Command("leave", cluster_leave.leave, "leave [-y] [-F]",
                "remove this node from the cluster permanently", arguments=("-y|-F",), example="leave"),
        Command("address", cluster_leave.address, "address OLD NEW",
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
        Command("rotate-key", key_rotation.rotate, "rotate-key [--remote]",
                "replace the cluster's authentication key without downtime", maximum=1, changes=True,
                arguments=("--remote",), example="rotate-key"),
        Command("timing", _with_sbd_timing(cluster_timing.timing),
                "timing [set [DEADTIME] | off]",
                "measure a safe deadtime, or set it on all nodes", maximum=2, changes=True, example="timing set 500ms"),
        Command("check", cluster_check.check, "check", "check the nodes, their files and the network", maximum=0,
                example="check"),
        Command("upgrade-check", cluster_upgrade_check.upgrade_check, "upgrade-check",
                "list what an upgrade would stop, move or reject", maximum=0, example="upgrade-check"),
        Command("health", cluster_health.health, "health [--all|--quiet] [--json] | sbd [--fix] | knet [--local|--fix]",
                "report problems and risks, with their remedies",
                arguments=("--all|--quiet|--json|sbd|knet|--fix|--local",), repeat=True, example="health --quiet"),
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
        Command("run", cluster_services.run_command, "run [--ssh] COMMAND [NODE…]", "run a shell command on all nodes",
                minimum=1, arguments=("", "node"), repeat=True, example="run 'uptime'"),
        Command("copy", cluster_files.copy_file, "copy PATH [NODE…]", "copy a file or directory to other nodes",
                minimum=1, arguments=("file", "node"), repeat=True, example="copy /etc/ha.d/ha.cf"),
        Command("diff", cluster_files.compare_file, "diff FILE [--checksum] [NODE…]",
                "compare a file with its copies on other nodes",
                minimum=1, arguments=("file", "node"), repeat=True, example="diff /etc/ha.d/ha.cf"),
        Command("status", status, "status", "show the controller state, membership, quorum and DC", maximum=0),
        Command("wait_for_startup", wait, "wait_for_startup [SECONDS]", "wait until the cluster is idle", maximum=1,
                example="wait_for_startup 60"),
    ),
    below={"remote": "crmsh.levels.setup.remote_administration"},
)  # fmt: skip
