"""The `heartbeat` command, which starts, stops, reloads and queries the local node. Exit codes follow LSB."""

import argparse
import contextlib
import os
import select
import shutil
import signal
import subprocess
import sys
import textwrap
import time
from collections.abc import Callable
from pathlib import Path
from typing import TextIO

import msgspec

from heartbeat import arbiter_command, systemd_unit
from heartbeat.cluster_queries import QueryFailed, restart_risks
from heartbeat.config.ha_cf import read_ha_cf
from heartbeat.config.reload_diff import describe_reload
from heartbeat.file_changes import ReloadResult, TakeFiles
from heartbeat.messages import LinkStatus, Quorum, Status, StatusQuery, StopNode, Stopped
from heartbeat.preflight_checks import check_all, check_node_options
from heartbeat.realtime_scheduling import starved_ms
from ipc import entry_points, node_options
from ipc.access.permission_denied_reply import NotPermitted
from ipc.files.descriptors import closing_descriptor, redirect_to_null
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.files.start_problem import clear_start_problem, record_start_failure, start_problem
from ipc.module_command import module_command
from ipc.system import syscalls
from ipc.system.node_name import local_node_name
from ipc.system.programs import systemctl
from ipc.system.waiting import FOREVER, wait_for
from ipc.text.integer_parsing import is_number
from ipc.transport.blocking_client import BlockingConnection, DaemonUnreachable
lazy from heartbeat.corosync import network_wait, runtime_config, service_control
lazy from heartbeat.daemon import crash_cleanup

OK, FAILED, INVALID_ARGUMENT, NOT_RUNNING, NO_PERMISSION, NOT_CONFIGURED = 0, 1, 2, 3, 4, 6
NOTHING_TO_RELOAD = 7
"""The LSB exit code for "program is not running", for all actions except `status`."""
INTERRUPTED = 130
START_S_MAX = 30.0
"""The startup timeout, excluding time that the daemon spends waiting for a CPU."""
RELOAD_S_MAX = 120.0
"""The reload timeout, which allows for slow resolution of the host names in ha.cf."""
STOP_S_MAX = 45 * 60.0
"""The stop timeout, which is longer than the supervisor's own timeouts."""
SHARE_OF_NODE = 27 / 28
"""The fraction of systemd's shutdown timeout that is available for stopping resources. The rest is for exiting."""

PROGRESS_INTERVAL_S = 5.0
CONFIGURATION = ("ha.cf", "authkeys", "haresources")
BIND_VARIABLE = "PACEKEEPER_BIND"
FORCE_VARIABLE = "HEARTBEAT_FORCE"
"""Setting this variable to 1 is equivalent to `-F`. The tools of release 1.2 set it on other nodes."""
KEEP_VARIABLE = "PACEKEEPER_KEEP"
"""The variable that lists, separated by spaces, additional environment variables to pass on to agents."""
KEPT_VARIABLES = ("PATH", "LANG", "LC_ALL", "TZ", "HOME", "USER", "LOGNAME", "OCF_ROOT", "NOTIFY_SOCKET")
"""The variables that the daemon inherits besides PACEKEEPER_* and the node options.

Resources must not depend on the caller's shell.
"""

ACTION_HELP = {
    "start": "Validate the configuration, start the cluster daemons and join the cluster. "
    "Corosync is started too if ha.cf selects it.",
    "stop": "Move this node's resources to other nodes, leave the cluster and stop the daemons. "
    "Unmanaged resources keep running.",
    "restart": "Stop and start the node. Nothing is stopped if the configuration is invalid or the restart is unsafe.",
    "reload": "Apply changes to ha.cf and authkeys without a restart, and list the changes that require one.",
    "force-reload": "The same as restart, for compatibility with init scripts.",
    "try-restart": "Restart the node only if it is running.",
    "status": "Show the membership (view), quorum, the peers reachable on each link, and the state of the daemons.",
    "check": "Validate ha.cf, authkeys and haresources without changing anything. "
    "On a running node, also compare ha.cf with the other nodes.",
    "arbiter": "Run the tiebreaker for a two-node cluster. Use a third machine that has a copy of authkeys.",
    "after-exit": "Stop any resources left running after all cluster processes were killed. systemd runs this action.",
}
EXIT_HELP = {
    str(OK): "Success.",
    str(FAILED): "The action failed.",
    str(INVALID_ARGUMENT): "An argument is invalid.",
    str(NOT_RUNNING): "The node is not running (status).",
    str(NO_PERMISSION): "Permission denied.",
    str(NOT_CONFIGURED): "The configuration is invalid, or the reload was rejected.",
    str(NOTHING_TO_RELOAD): "The node is not running (reload).",
}
BASES = {
    "majority": "majority",
    "two_node": "two-node rule",
    "alone": "started alone",
    "votequorum": "decided by Corosync",
    "none": "no basis",
}

_errors: list[str] = []
"""The messages on standard error, which are stored if a start fails."""


class _NotPermitted(Exception):
    """The daemon denied this user's request. The message gives the reason."""


def main(arguments: list[str] | None = None) -> int:
    """Run the `heartbeat` command and return its exit code."""
    options = _parser().parse_args(arguments)
    directories = _directories(options)
    actions: dict[str, Callable[[argparse.Namespace, NodeDirectories], int]] = {
        "start": _start,
        "stop": _stop,
        "restart": _restart,
        "force-reload": _restart,
        "try-restart": _try_restart,
        "reload": _reload,
        "status": _status,
        "check": _check,
        "arbiter": _arbiter,
        "after-exit": _after_exit,
    }
    try:
        asks_here = options.node and options.action not in ("stop", "check", "arbiter")
        if asks_here and _names_another_node(options, _query_status(directories)):
            return INVALID_ARGUMENT
        return actions[options.action](options, directories)
    except _NotPermitted as refused:
        _print_error(f"heartbeat: permission denied: {refused}")
        return NO_PERMISSION
    except KeyboardInterrupt:
        _print_error("heartbeat: interrupted; the requested action continues. Run 'heartbeat status' to check it")
        return INTERRUPTED


def _names_another_node(options: argparse.Namespace, running: Status | None) -> bool:
    """Print an error and return True if `--node` differs from the name of the running local node."""
    if running is None or not options.node or running.node.lower() == options.node.lower():
        return False
    _print_error(
        f"heartbeat: --node {options.node}: the local node is {running.node}, so nothing was done; to "
        "control another node, use 'crm cluster start', 'crm cluster stop' or 'crm cluster restart' "
        "with its name"
    )
    return True


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="heartbeat",
        usage="heartbeat ACTION [OPTION...]",
        description="Start, stop or query the cluster software on this node.\n\nactions:\n" + _help_table(ACTION_HELP),
        epilog=f"exit status:\n{_help_table(EXIT_HELP)}\n\nFor the configuration file, see 'crm help manual ha-cf'.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    parser.add_argument("action", choices=tuple(ACTION_HELP), metavar="ACTION", help="one of the actions listed above")
    parser.add_argument("--foreground", action="store_true", help="with start: run the daemon in the foreground")
    parser.add_argument(
        "-F",
        "--force",
        action="store_true",
        default=os.environ.get(FORCE_VARIABLE) == "1",
        help="with reload or restart: proceed even if this could disconnect a node, lose quorum or cause "
        f"fencing (same as {FORCE_VARIABLE}=1)",
    )
    parser.add_argument(
        "--config",
        type=Path,
        metavar="DIR",
        help="directory containing ha.cf, authkeys and haresources (default: /etc/ha.d)",
    )
    parser.add_argument(
        "--state",
        type=Path,
        metavar="DIR",
        help="directory for the CIB and other persistent state (default: /var/lib/pacekeeper)",
    )
    parser.add_argument(
        "--run", type=Path, metavar="DIR", help="directory for sockets and lock files (default: /run/pacekeeper)"
    )
    parser.add_argument(
        "--log", type=Path, metavar="DIR", help="directory for log files (default: /var/log/pacekeeper)"
    )
    parser.add_argument(
        "--node", metavar="NAME", help="name of the local node (default: the stored name, or the host name)"
    )
    parser.add_argument(
        "--bind",
        metavar="ADDRESS",
        default=os.environ.get(BIND_VARIABLE),
        help="local address for ucast links or the arbiter, needed if several nodes share a machine "
        f"(default: ${BIND_VARIABLE})",
    )
    parser.add_argument(
        "--enable",
        action="store_true",
        help="with the 'arbiter' action: install a systemd unit that starts the arbiter now and at boot",
    )
    parser.add_argument(
        "--port",
        type=_port,
        metavar="PORT",
        help="with arbiter: UDP port to listen on; must match udpport in the cluster's ha.cf (default: 694)",
    )
    return parser


def _help_table(rows: dict[str, str]) -> str:
    width = max(map(len, rows)) + 4
    return "\n".join(
        textwrap.fill(text, 79, initial_indent=f"  {name}".ljust(width), subsequent_indent=" " * width)
        for name, text in rows.items()
    )


def _port(word: str) -> int:
    if not is_number(word) or not 1 <= int(word) <= 65535:
        raise argparse.ArgumentTypeError(f"{word!r} is not a valid port: expected a number from 1 to 65535")
    return int(word)


def _arbiter(options: argparse.Namespace, directories: NodeDirectories) -> int:
    if options.enable:
        given = {name: getattr(options, name) for name in ("config", "state", "run", "node", "bind", "port")}
        words = [word for name, value in given.items() if value for word in (f"--{name}", str(value))]
        program = shutil.which(sys.argv[0]) or sys.argv[0]  # a launcher may pass only the program name
        return arbiter_command.enable(directories, [str(Path(program).absolute()), "arbiter", *words])
    return arbiter_command.run(directories, _node(options), options.port, options.bind)


def _after_exit(_options: argparse.Namespace, directories: NodeDirectories) -> int:
    return crash_cleanup.run(directories)


def _directories(options: argparse.Namespace) -> NodeDirectories:
    usual = NodeDirectories.from_environment()
    return NodeDirectories(
        config=(options.config or usual.config).absolute(),
        state=(options.state or usual.state).absolute(),
        run=(options.run or usual.run).absolute(),
        log=(options.log or usual.log).absolute(),
    )


def _node(options: argparse.Namespace) -> str:
    return str(options.node or local_node_name(_directories(options)))


def _print(text: str) -> None:
    _write(sys.stdout, text + "\n")


def _print_error(text: str) -> None:
    _errors.append(text)
    _write(sys.stderr, text + "\n")


def _write(stream: TextIO | None, text: str) -> None:
    """Write text to a stream, ignoring write errors.

    A closed pipe, as in `heartbeat status | head -1`, must not abort the command or change its exit code.
    """
    if stream is None:  # the process was started with this stream closed
        return
    try:
        stream.write(text)
        stream.flush()
    except OSError as error:
        redirect_to_null(stream.fileno())  # discard later output, including the interpreter's final flush
        if stream is sys.stdout and not isinstance(error, BrokenPipeError):
            _print_error(f"heartbeat: cannot write to standard output: {error.strerror}")


# start


def _start(options: argparse.Namespace, directories: NodeDirectories) -> int:
    running = _query_status(directories)
    if running is not None:
        _print(f"heartbeat is already running on {running.node} (pid {running.pid})")
        return OK
    _errors.clear()
    earlier = start_problem(directories.run)
    result = _start_stopped_node(options, directories)
    if result != OK and start_problem(directories.run) in ("", earlier):  # the daemon's own record is more precise
        record_start_failure(directories.run, "\n".join(_errors))
    return result


def _start_stopped_node(options: argparse.Namespace, directories: NodeDirectories) -> int:
    result = _check(options, directories, for_start=True)
    if result != OK:
        _print_error("heartbeat: nothing was started")
        return result
    try:
        for directory, mode in ((directories.state, 0o750), (directories.run, 0o755), (directories.log, 0o755)):
            make_directory(directory, mode)
    except OSError as error:
        _print_error(f"heartbeat: cannot create {error.filename}: {error.strerror}")
        return NO_PERMISSION if isinstance(error, PermissionError) else FAILED
    if (ended := _start_corosync(options, directories)) is not None:
        return ended
    clear_start_problem(directories.run)
    command, environment = _daemon(options, directories)
    if options.foreground:
        os.chdir("/")
        os.execve(command[0], command, environment)
    if systemd_unit.manages_node(directories, otherwise=bool(options.node or options.bind)):
        return _start_by_systemd(directories)
    return _start_in_background(command, environment, directories)


def _start_corosync(options: argparse.Namespace, directories: NodeDirectories) -> int | None:
    """Start Corosync if ha.cf selects it. Return an exit code if this command must not go on to start the daemon."""
    config = read_ha_cf(directories.config / "ha.cf", _node(options)).config
    if config is None or config.engine != "corosync":
        return None
    try:
        if not service_control.is_running():
            if options.foreground:
                network_wait.wait_for_network(directories.run, _node(options))
            elif reason := network_wait.missing_prerequisite(_node(options)):
                _print(network_wait.waiting_message(reason))
                return _start_later(options, directories)
        service_control.start_for(_node(options))
    except (OSError, runtime_config.RingUnusable) as error:
        _print_error(f"heartbeat: {error}\nheartbeat: nothing was started")
        return NOT_CONFIGURED if isinstance(error, runtime_config.RingUnusable) else FAILED
    return None


def _start_later(options: argparse.Namespace, directories: NodeDirectories) -> int:
    """Leave a start that has to wait for the network to systemd, or else to a background process."""
    if systemd_unit.manages_node(directories, otherwise=bool(options.node or options.bind)):
        if reason := systemctl("--no-block", "start", systemd_unit.UNIT, check=False).problem:
            _print_error(f"heartbeat: {reason}")
            return FAILED
    elif not network_wait.waiting_process(directories.run):
        command, environment = _daemon(options, directories, entry_points.HEARTBEAT_COMMAND)
        null = subprocess.DEVNULL
        command += ["start", "--foreground"]
        process = subprocess.Popen(
            command, env=environment, cwd="/", stdin=null, stdout=null, stderr=null, start_new_session=True
        )
        process.returncode = 0  # the process outlives this command, so Popen must not wait for it
    # Return only when `heartbeat stop` is able to find the start.
    wait_for(lambda: network_wait.waiting_process(directories.run) or _query_status(directories), START_S_MAX, 0.05)
    return OK


def _cancel_waiting_start(directories: NodeDirectories) -> int:
    """Cancel a start that is waiting for the network, if there is one. Return an exit code."""
    if not (pid := network_wait.waiting_process(directories.run)):
        return OK
    reason = ""
    if pid in (systemd_unit.query_unit().main_pid, systemd_unit.query_unit(service_control.UNIT).control_pid):
        reason = systemctl("stop", systemd_unit.UNIT, service_control.UNIT, check=False).problem
    else:
        try:
            os.kill(pid, signal.SIGTERM)
            _wait_for_exit(pid)
        except OSError as error:
            reason = str(error.strerror)
    if reason:
        _print_error(f"heartbeat: cannot cancel the start that is waiting for the network: {reason}")
        return FAILED
    _print("cancelled the start that was waiting for the network")
    return OK


def _start_by_systemd(directories: NodeDirectories) -> int:
    if reason := systemctl("start", systemd_unit.UNIT, check=False).problem:
        _print_error(f"heartbeat: {reason}")
        return FAILED
    running = _query_status(directories)
    _print(f"heartbeat is started on {running.node} (pid {running.pid})" if running else "heartbeat is started")
    return OK


def _check(options: argparse.Namespace, directories: NodeDirectories, *, for_start: bool = False) -> int:
    """Validate the configuration files, print errors and warnings, and return an exit code."""
    checked = check_all(directories, _node(options), for_start=for_start)
    for line in checked.lines:
        _print_error(line)
    if checked.config is None:
        files = [*(directories.config / name for name in CONFIGURATION), directories.cib / "cib.xml"]
        hidden = [path for path in files if _read_denied(path)]
        return NO_PERMISSION if hidden else NOT_CONFIGURED
    if not _check_node_options(directories):
        return NOT_CONFIGURED
    if not for_start:
        whose = (
            "for engine corosync" if checked.config.engine == "corosync" else f"of {len(checked.config.nodes)} nodes"
        )
        _print(f"{directories.config}: the configuration {whose} is valid")
    return OK


def _check_node_options(directories: NodeDirectories) -> bool:
    """Print the problems of the node options, and return whether the node may start."""
    warnings, errors = check_node_options(directories)
    for warning in warnings:
        _print_error(warning)
    for error in errors:
        _print_error(f"heartbeat: {error}")
    return not errors


def _read_denied(path: Path) -> bool:
    """Return whether the current user lacks permission to read the file."""
    try:
        path.open("rb").close()
    except OSError as error:
        return isinstance(error, PermissionError)
    return False


def _daemon(
    options: argparse.Namespace, directories: NodeDirectories, module: str = entry_points.HEARTBEAT
) -> tuple[list[str], dict[str, str]]:
    command, environment = module_command(module)
    command = [*command, "--node", _node(options)]
    if options.bind:
        command += ["--bind", options.bind]
    wanted = (*KEPT_VARIABLES, *node_options.NAMES, *os.environ.get(KEEP_VARIABLE, "").split())
    kept = {
        name: value
        for name, value in os.environ.items()
        if name in wanted or (name.startswith("PACEKEEPER_") and name != BIND_VARIABLE)
    }
    return command, {**kept, **environment, **directories.environment()}


def _start_in_background(command: list[str], environment: dict[str, str], directories: NodeDirectories) -> int:
    daemon = subprocess.Popen(
        command,
        env=environment,
        cwd="/",
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        start_new_session=True,
    )
    assert daemon.stderr is not None
    deadline = time.monotonic() + START_S_MAX

    def outcome() -> Status | bool:
        """Return the daemon's status once it responds, or True if it has exited or timed out."""
        if daemon.poll() is not None:
            return True
        running = _query_status(directories)
        if running is not None and running.pid == daemon.pid:
            return running
        return time.monotonic() >= deadline + starved_ms(daemon.pid) / 1000

    if isinstance(started := wait_for(outcome, FOREVER, 0.02), Status):
        _print(f"heartbeat is started on {started.node} (pid {started.pid})")
        daemon.returncode = 0  # the daemon outlives this command, so Popen must not wait for it
        return OK
    if (code := daemon.poll()) is not None:
        said = daemon.stderr.read().decode(errors="replace").rstrip()
        if said:
            _print_error(said)
        _print_error(
            f"heartbeat: the daemon exited during startup (exit code {code})" + ("" if said else "; see its log")
        )
        return code if code in (FAILED, NOT_CONFIGURED) else FAILED
    daemon.kill()
    daemon.communicate()
    _print_error(f"heartbeat: the daemon did not respond within {START_S_MAX:g} s and was killed; see its log")
    return FAILED


# stop


def _stop(options: argparse.Namespace, directories: NodeDirectories, *, restarts_unit: bool = False) -> int:
    try:
        connection = BlockingConnection(directories.heartbeat_socket, timeout_s=None)
    except DaemonUnreachable:
        if _socket_access_denied(directories):
            _print_error(f"heartbeat: {directories.heartbeat_socket}: permission denied")
            return NO_PERMISSION
        _print("heartbeat is not running")
        return _cancel_waiting_start(directories)
    with connection:
        running = _query_status(directories)
        if _names_another_node(options, running):
            return INVALID_ARGUMENT
        unit = _unit_of(running)
        is_for_systemd = unit is not None and unit.control_pid == os.getpid()
        # Restart the unit only after connecting. Otherwise the stop request could reach the new daemon.
        if restarts_unit and (reason := systemctl("--no-block", "restart", systemd_unit.UNIT, check=False).problem):
            _print_error(f"heartbeat: {reason}\nheartbeat: nothing was stopped")
            return FAILED
        _send_request(connection, StopNode("heartbeat stop"))
        stopped = _wait_for_end(connection, directories, unit.stop_s_max if unit and is_for_systemd else 0)
        if stopped is None:
            _print_error(f"heartbeat: the node did not stop within {STOP_S_MAX / 60:g} minutes")
            return FAILED
    if running is not None and not _wait_for_exit(running.pid):
        _print_error(f"heartbeat: the daemon (pid {running.pid}) did not exit")
        return FAILED
    if unit is not None and not is_for_systemd:
        # systemd would ignore a start that is requested before it has noticed the exit.
        systemd_unit.wait_while(lambda now: now.main_pid == unit.main_pid or now.is_stopping, seconds=START_S_MAX)
    _print(f"heartbeat is stopped on {running.node if running is not None else 'this node'}")
    if stopped.left_running:
        _print(f"resources left running, because they are not managed now: {', '.join(stopped.left_running)}")
    return OK


def _unit_of(running: Status | None) -> systemd_unit.Unit | None:
    """Return the state of the daemon's systemd unit, or None if systemd did not start the daemon."""
    unit = systemd_unit.query_unit()
    return unit if running is not None and unit.main_pid == running.pid else None


def _wait_for_end(connection: BlockingConnection, directories: NodeDirectories, granted_s: float) -> Stopped | None:
    """Wait for the daemon to exit, printing its progress periodically. Return None on timeout.

    `granted_s` is systemd's timeout for this command, or 0 if none applies.
    """
    begun = time.monotonic()
    last, is_bound = Stopped(()), False
    while is_bound or time.monotonic() - begun < max(STOP_S_MAX, granted_s):
        if granted_s and not is_bound:
            is_bound = _extend_stop_timeout(directories, granted_s)
        ready, _, _ = select.select([connection], [], [], PROGRESS_INTERVAL_S)
        if not ready:
            status = _query_status(directories)
            what = ", ".join(f"{name} {state}" for name, state in status.processes) if status is not None else "ending"
            _print(f"stopping for {time.monotonic() - begun:.0f} s: {what}")
            continue
        try:
            last = _permitted(msgspec.msgpack.decode(connection.receive(), type=Stopped | NotPermitted))
        except DaemonUnreachable:
            return last
    return None


def _extend_stop_timeout(directories: NodeDirectories, granted_s: float) -> bool:
    """Ask systemd for `granted_s` more seconds to stop the node, and return whether the whole machine is shutting down.

    During a system shutdown this is the last extension, so also send the heartbeat daemon a deadline for stopping.
    """
    systemd_unit.extend_timeout(granted_s)
    if not systemd_unit.is_shutting_down():
        return False
    within_ms = round(granted_s * 1000 * SHARE_OF_NODE)
    with (
        contextlib.suppress(DaemonUnreachable, TimeoutError),
        BlockingConnection(directories.heartbeat_socket, timeout_s=5.0) as connection,
    ):
        _send_request(connection, StopNode("system shutdown", within_ms))
    return True


def _wait_for_exit(pid: int) -> bool:
    try:
        pidfd = syscalls.pidfd_open(pid)
    except OSError:
        return True
    with closing_descriptor(pidfd):
        return bool(select.select([pidfd], [], [], 30.0)[0])


def _restart(options: argparse.Namespace, directories: NodeDirectories) -> int:
    """Restart the node. Validate the configuration first, to avoid stopping a node that could not start again."""
    result = _check(options, directories, for_start=True)
    if result == OK and not options.force:
        result = _check_restart(directories)
    if result != OK:
        _print_error("heartbeat: nothing was stopped")
        return result
    if systemd_unit.manages_node(directories, otherwise=bool(options.node or options.bind)) and _unit_of(
        _query_status(directories)
    ):
        # Use a single systemd job. It continues if this command dies, for example in an SSH session to a virtual IP
        # that moves away.
        return _stop(options, directories, restarts_unit=True) or _wait_for_start(directories)
    return _stop(options, directories) or _start(options, directories)


def _check_restart(directories: NodeDirectories) -> int:
    """Check whether this node can be restarted safely, print any risks, and return an exit code.

    If the node does not answer the check, allow the restart with a warning, because restarting may repair it.
    """
    try:
        risks = restart_risks(directories)
    except QueryFailed as error:
        _print_error(f"heartbeat: warning: could not check whether the restart is safe: {error}")
        return OK
    if not risks:
        return OK
    for line in (*risks, "to restart anyway, run 'heartbeat restart -F'"):
        _print_error(f"heartbeat: {line}")
    return FAILED


def _wait_for_start(directories: NodeDirectories) -> int:
    systemd_unit.wait_while(lambda unit: bool(unit.job))
    running = _query_status(directories)
    if running is None:
        _print_error(f"heartbeat: the daemon did not restart; run 'systemctl status {systemd_unit.UNIT}' for details")
        return FAILED
    _print(f"heartbeat is started on {running.node} (pid {running.pid})")
    return OK


def _try_restart(options: argparse.Namespace, directories: NodeDirectories) -> int:
    return OK if _query_status(directories) is None else _restart(options, directories)


# reload


def _reload(options: argparse.Namespace, directories: NodeDirectories) -> int:
    """Ask the running daemon to reload ha.cf and authkeys."""
    try:
        with BlockingConnection(directories.heartbeat_socket, timeout_s=RELOAD_S_MAX) as connection:
            _send_request(connection, TakeFiles(force=options.force))
            taken = _permitted(msgspec.msgpack.decode(connection.receive(), type=ReloadResult | NotPermitted))
    except TimeoutError:
        _print_error(f"heartbeat: the daemon did not respond within {RELOAD_S_MAX:g} s; see its log for the result")
        return FAILED
    except DaemonUnreachable:
        if _socket_access_denied(directories):
            _print_error(f"heartbeat: {directories.heartbeat_socket}: permission denied")
            return NO_PERMISSION
        _print_error(f"heartbeat is not running on {_node(options)}")
        return NOTHING_TO_RELOAD
    for line in describe_reload(taken):
        (_print if taken.ok else _print_error)(line)
    return OK if taken.ok else NOT_CONFIGURED


# status


def _status(options: argparse.Namespace, directories: NodeDirectories) -> int:
    status = _query_status(directories)
    if status is None:
        if _socket_access_denied(directories):
            _print_error(f"heartbeat: {directories.heartbeat_socket}: permission denied")
            return NO_PERMISSION
        _print(f"heartbeat is not running on {_node(options)}")
        if problem := start_problem(directories.run):
            _print(problem)
        return NOT_RUNNING
    for line in render_status(status):
        _print(line)
    return OK


def render_status(status: Status) -> list[str]:
    """Return the lines that `heartbeat status` prints."""
    lines = [f"heartbeat is {status.state} on {status.node} (pid {status.pid}, generation {status.generation})"]
    if status.view is None:
        lines.append("view: none; this node is not currently a cluster member")
    else:
        # Mark the DC, as `crm cluster status` does. The view's coordinator is irrelevant to users.
        names = [name + (" (coordinator)" if name == status.dc else "") for name in status.view.names]
        lines.append(f"view {status.view.number}: {', '.join(names)}")
        lines.append(f"quorum: {_describe_quorum(status.quorum)}")
    for link in status.links:
        lines += [_describe_link(link), *_describe_mtu_problems(link)]
    lines += [f"waiting for {each.name}: {each.reason}" for each in status.waiting_links]
    lines += [f"rejecting packets from {each.address}: {each.reason}" for each in status.refused]
    lines += [f"{name}: {state}" for name, state in status.processes]
    return lines


def _describe_link(link: LinkStatus) -> str:
    if link.name.startswith("ping "):
        return f"{link.name}: {'answers' if link.peers_heard else 'no answer'}"
    return f"link {link.name}: hears {', '.join(link.peers_heard) or 'nobody'}"


def _describe_mtu_problems(link: LinkStatus) -> list[str]:
    peers: dict[tuple[int, int], list[str]] = {}
    for path in link.narrow:
        peers.setdefault((path.lost, path.passes), []).append(path.peer)
    return [
        f"link {link.name}: MTU problem on the path to or from {', '.join(names)}: packets of {lost} "
        f"bytes are dropped, but packets of {passes} bytes arrive"
        for (lost, passes), names in peers.items()
    ]


def _describe_quorum(quorum: Quorum) -> str:
    votes = f"{quorum.votes} of {quorum.expected} votes"
    if not quorum.quorate:
        return f"no ({votes}{'; ' if quorum.why else ''}{quorum.why})"
    writes = "" if quorum.config_writes else "; configuration writes need --force"
    return f"yes ({BASES[quorum.basis]}, {votes}{writes})"


def _query_status(directories: NodeDirectories) -> Status | None:
    """Return the daemon's status, or None if it does not respond."""
    try:
        with BlockingConnection(directories.heartbeat_socket, timeout_s=5.0) as connection:
            _send_request(connection, StatusQuery())
            return _permitted(msgspec.msgpack.decode(connection.receive(), type=Status | NotPermitted))
    except DaemonUnreachable, TimeoutError, msgspec.MsgspecError:
        return None


def _send_request(connection: BlockingConnection, message: StatusQuery | StopNode | TakeFiles) -> None:
    """Send a request to the heartbeat daemon, ignoring the error if the daemon has already closed the connection.

    That happens when it rejects a client. The caller can still read the rejection message afterwards.
    """
    with contextlib.suppress(DaemonUnreachable):
        connection.send(msgspec.msgpack.encode(message))


def _permitted[Answer: (Status, Stopped, ReloadResult)](answer: Answer | NotPermitted) -> Answer:
    if isinstance(answer, NotPermitted):
        raise _NotPermitted(answer.text)
    return answer


def _socket_access_denied(directories: NodeDirectories) -> bool:
    path = directories.heartbeat_socket
    try:
        return path.exists() and not os.access(path, os.R_OK | os.W_OK)
    except PermissionError:  # the run directory is inaccessible
        return True


if __name__ == "__main__":
    sys.exit(main())
