"""Start, stop and monitor a daemonising web server through its main process. Used by the apache and nginx agents.

Only the server program can reliably report the path of its pid file. The path is queried once and recorded, so that a
monitor does not have to start a process. If neither file names a running server, the process table is searched.
"""

import contextlib
import os
import re
import signal
import socket
import stat
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from signal import SIGKILL, SIGTERM

from ipc.system.waiting import FOREVER, wait_for
from ocf import processes
from ocf.agent import AgentError, Call, Exit, fail
from ocf.lib import process_search, process_table, watch
from ocf.lib.http_client import PageError, fetch
from ocf.lib.process_search import Entry
from ocf.lib.run_program import run
from ocf.processes import Process
from ocf.state_file import discard_state, read_state, try_write_state

_FLAGS = re.compile(r"^flags:\s*([0-7]+)$", re.MULTILINE)
_MASTER_TITLE = "nginx: master process "
_NAME_BYTES = 15
_PID_FILE_POLL_S = 0.005
"""A server writes its pid file just after its start command returns."""
_RESERVE_S = 1.0
PAGE_S = 10.0
"""The timeout for fetching a page. With a longer one, the monitor itself would time out without an exit reason."""


@dataclass(frozen=True, slots=True)
class StartCommand:
    """The command that starts a server, and the pid file that the server will write."""

    command: Sequence[str]
    pidfile: Path


@dataclass(frozen=True, slots=True)
class Server:
    """The settings for running a particular web server, derived from the agent's parameters."""

    kind: str
    program: str
    """The path of the executable, or "" if it is not installed."""
    plan: Callable[[], StartCommand]
    """A function that has the server parse its configuration and returns the start command. It may raise AgentError."""
    graceful: signal.Signals
    """The signal that makes the server finish its current requests and exit."""
    configuration_option: str
    default_configurations: Sequence[str]
    """The files that the distribution's program may read if it is started without `configuration_option`."""


@dataclass(frozen=True, slots=True)
class RunningServer:
    """The main process and pid file of a running web server."""

    main: Process
    pidfile: Path
    program: str
    base: str = ""
    """The server's base URL, or "" if it is not known yet."""


def running(call: Call, server: Server) -> RunningServer | None:
    """Return the resource's web server process, or None if it is not running.

    It may have been started outside the cluster.
    """
    noted = _recorded_server(call, server)
    if noted is not None and processes.lives(noted.main):
        return noted
    ended = noted.main if noted is not None else None
    if noted is not None and (found := _server_from_pidfile(noted.pidfile, noted.program, ended)) is not None:
        # The server was restarted outside the cluster.
        return _search(call, server, None) if _is_other_server(call, server, found) else found
    try:
        plan = server.plan() if server.program else None
    except AgentError:
        plan = None  # the configuration may be on an unmounted disk
    found = _server_from_pidfile(plan.pidfile, os.path.realpath(server.program), ended) if plan else None
    return _search(call, server, plan) if found is None or _is_other_server(call, server, found) else found


def _search(call: Call, server: Server, plan: StartCommand | None) -> RunningServer | None:
    """Find the main process by its mark, or by its exact command line if this agent did not start it."""
    owner = process_search.owner_id(call, server.kind)
    command = " ".join(plan.command[plan.command.index(server.program) :]) if plan else None
    for each in process_search.entries():
        if not (_runs_server(each, server) and each.uid() == os.getuid() and _is_main(each)):
            continue
        has_command = each.title().removeprefix(_MASTER_TITLE) == command
        if each.owner == owner or (not each.owner and has_command and each.is_local()):
            pidfile = plan.pidfile if plan else _state(call, server).with_suffix(".pid")
            return RunningServer(each.process, pidfile, each.program())
    return None


def _runs_server(entry: Entry, server: Server) -> bool:
    """Return whether a process runs the server. Its name still shows that after the executable was moved."""
    programs = [server.program] if server.program else ["nginx", "apache2", "httpd"]
    return entry.name in [os.path.basename(each)[:_NAME_BYTES] for each in programs] or (
        bool(server.program) and entry.program() == os.path.realpath(server.program)
    )


def _is_main(entry: Entry) -> bool:
    """Return whether a server process is the main process. After a binary upgrade, nginx's is no session leader."""
    return entry.pid == entry.session or entry.title().startswith(_MASTER_TITLE)


def _is_other_server(call: Call, server: Server, found: RunningServer) -> bool:
    """Return whether a web server process certainly uses a different configuration file from this resource.

    The pid file alone does not identify the server, because copied configuration files often name the same pid file.
    """
    # nginx replaces its arguments by a single string, so the boundaries between them are lost.
    command = main.title() if (main := process_table.find(found.main.pid)) else ""
    named = re.findall(rf" {server.configuration_option} *(\S+)", command)[-1:]
    defaults = server.default_configurations if found.program.startswith("/usr/sbin/") else ()
    given = re.findall(rf"(?:^| ){server.configuration_option} *(\S+)", call.text("options"))
    given += [call.text("configfile")] if call.text("configfile") else []
    ours, theirs = _existing(given or defaults), _existing(named or defaults)
    return bool(ours and theirs) and ours.isdisjoint(theirs)


def _existing(files: Sequence[str]) -> set[str]:
    return {os.path.realpath(file) for file in files if os.path.isabs(file) and os.path.isfile(file)}


def start(call: Call, server: Server, check: Callable[[RunningServer], None]) -> Exit:
    """Start the server and wait until `check` no longer raises AgentError."""
    deadline = time.monotonic() + call.limit_s - _RESERVE_S
    found = running(call, server)
    if found is None:
        plan = server.plan()
        other = _server_from_pidfile(plan.pidfile, os.path.realpath(server.program))
        if other is not None and _is_other_server(call, server, other) and processes.writer_of(plan.pidfile):
            fail(
                Exit.GENERIC,
                f"another {server.kind} server uses the pid file {plan.pidfile}. Configure a different pid file",
            )
        _terminate_workers(call, server, _recorded_sessions(call, server))
        plan.pidfile.parent.mkdir(parents=True, exist_ok=True)
        # Remove a stale pid file. Apache refuses to start if any process has reused the pid.
        plan.pidfile.unlink(missing_ok=True)
        run(plan.command, "cannot start the web server", process_search.marker(call, server.kind))
        program = os.path.realpath(server.program)
        found = wait_for(
            lambda: _server_from_pidfile(plan.pidfile, program), deadline - time.monotonic(), _PID_FILE_POLL_S
        )
        if found is None:
            fail(Exit.GENERIC, f"{server.program} was started but did not write its pid to {plan.pidfile}")
    started = _record_server(call, server, found)

    def is_ready() -> bool:
        try:
            check(started)
        except AgentError as error:
            if not processes.lives(started.main):
                fail(Exit.GENERIC, f"{server.program} exited during startup. See its error log")
            if time.monotonic() > deadline or error.code != Exit.GENERIC:
                raise
            return False
        return True

    wait_for(is_ready, FOREVER)
    _record_logs(call, server, started)
    return Exit.OK


def stop(call: Call, server: Server) -> Exit:
    """Stop the server and all its processes, allowing half of the timeout for current requests to finish."""
    found, sessions = running(call, server), _recorded_sessions(call, server)
    if found is not None:
        sessions.append((found, _session_leader(found)))
        _record_server(call, server, found)
        steps = [(server.graceful, call.limit_s / 2), (SIGTERM, call.limit_s / 4), (SIGKILL, call.limit_s / 8)]
        if processes.end([found.main], steps):
            fail(Exit.GENERIC, f"process {found.main.pid} is still running after SIGKILL")
        if processes.pid_in(found.pidfile) == found.main.pid:
            discard_state(found.pidfile)
    _terminate_workers(call, server, sessions)
    discard_state(_session_state(call, server))
    discard_state(_state(call, server))
    discard_state(_logs_state(call, server))
    return Exit.OK


def monitor(call: Call, server: Server, check: Callable[[RunningServer], None]) -> Exit:
    """Check that the server is running and passes `check`, which raises AgentError on failure."""
    found = running(call, server)
    if found is None:
        noted = _recorded_server(call, server)
        if call.is_probe:
            process_search.reject_leftovers(_workers(call, server, _recorded_sessions(call, server)))
        elif noted is not None:
            if processes.pid_in(noted.pidfile) != noted.main.pid:  # A crash leaves the pid file unchanged.
                watch.postpone("the server was shut down, and may be restarting", watch.RESTART_S)
            fail(Exit.NOT_RUNNING, f"process {noted.main.pid} has exited")
        return Exit.NOT_RUNNING
    if not found.base:
        found = _record_server(call, server, found)
    try:
        _check_current_address(call, server, found, check)
    except AgentError:
        watch.postpone("a new server process is starting")
        raise
    if not call.is_probe:
        _follow_rotation(call, server, found)
    watch.processes(found.main)
    return Exit.OK


def _check_current_address(
    call: Call, server: Server, found: RunningServer, check: Callable[[RunningServer], None]
) -> None:
    """Run `check`. If it fails and a reload has closed the recorded address, repeat it with the new address."""
    try:
        check(found)
    except AgentError:
        current = _base_urls(found)
        if not current or found.base in current:
            raise
        check(_record_server(call, server, replace(found, base=current[0])))


def _follow_rotation(call: Call, server: Server, found: RunningServer) -> None:
    """Make the web server reopen its log files if they were renamed or removed.

    The distribution's logrotate script signals only a server that systemd started. Without this function, a server
    started by the cluster would keep writing to a deleted file and fill the disk.
    """
    noted = set((read_state(_logs_state(call, server)) or "").splitlines())
    if not noted <= _logs(found):
        try:
            server.plan()
        except AgentError as error:  # Apache would also reload the invalid configuration, and exit
            sys.stderr.write(f"cannot reopen the web server's rotated log files: {error.reason}\n")
            return
        processes.send(found.main, signal.SIGUSR1)
        wait_for(lambda: noted <= _logs(found), call.limit_s / 4)
    if _logs(found) != noted:
        _record_logs(call, server, found)


def _logs(found: RunningServer) -> set[str]:
    """Return the current paths of the files that the server has open for appending."""
    names = set()
    for handle in Path(f"/proc/{found.main.pid}/fd").glob("*"):
        with contextlib.suppress(OSError):  # closed meanwhile
            flags = _FLAGS.search((handle.parents[1] / "fdinfo" / handle.name).read_text(encoding="ascii"))
            if flags and int(flags[1], 8) & os.O_APPEND and stat.S_ISREG(handle.stat().st_mode):
                names.add(os.readlink(handle))
    return {name for name in names if name.isprintable()}


def _record_logs(call: Call, server: Server, found: RunningServer) -> None:
    try_write_state(_logs_state(call, server), "".join(f"{name}\n" for name in sorted(_logs(found))))


def _logs_state(call: Call, server: Server) -> Path:
    return _state(call, server).with_suffix(".logs")


def require_response(call: Call, found: RunningServer, path: str) -> None:
    """Raise AgentError unless the server sends an HTTP response. Any status code is accepted."""
    base = base_url(call, found)
    try:
        fetch(base + path, PAGE_S, follows_redirects=False)
    except PageError as error:
        fail(Exit.GENERIC, f"{base}{path}: {error}")


def base_url(call: Call, found: RunningServer) -> str:
    """Return the server's base URL, using the `port` parameter if it is set."""
    port = call.text("port")
    return f"http://127.0.0.1:{port}" if port and not found.base.endswith(f":{port}") else found.base


def find_program(call: Call, known: Sequence[str]) -> str:
    """Return the first executable among the `httpd` parameter and the known paths, or "" if there is none."""
    return next(
        (each for each in (call.text("httpd"), *known) if os.path.isfile(each) and os.access(each, os.X_OK)), ""
    )


def _server_from_pidfile(pidfile: Path, program: str, ended: Process | None = None) -> RunningServer | None:
    """Return the server that a pid file names, provided that the process runs the expected program."""
    main = processes.successor_in(pidfile, ended)
    return RunningServer(main, pidfile, program) if main and processes.program_of(main.pid) == program else None


_Session = tuple[RunningServer, Process]
"""A server and the leader of its session. Both may have exited."""


def _terminate_workers(call: Call, server: Server, sessions: Sequence[_Session]) -> None:
    """Terminate worker processes that outlived the main process and would keep the port in use."""
    process_search.terminate(lambda: _workers(call, server, sessions), call.limit_s / 16, call.limit_s / 16)


def _workers(call: Call, server: Server, sessions: Sequence[_Session]) -> list[Process]:
    """Return the server processes that have the resource's mark or are in one of the sessions."""
    found = {each.process for each in process_search.marked(call, server.kind) if _runs_server(each, server)}
    return list(found.union(*(_session_members(call, server, *each) for each in set(sessions))))


def _session_members(call: Call, server: Server, found: RunningServer, leader: Process) -> list[Process]:
    members = processes.session_of(leader, lambda pid: processes.program_of(pid) == found.program)
    if leader == found.main:
        return members
    # Several foreground servers can share the session of the script that started them.
    entries = list(filter(None, (process_search.entry(each.pid) for each in members)))
    mains = [each for each in entries if _is_main(each) or server.kind == "apache"]  # its workers keep the arguments
    others = {each.pid for each in mains if _is_other_server(call, server, replace(found, main=each.process))}
    return [each.process for each in entries if others.isdisjoint((each.pid, each.parent))]


def _session_leader(found: RunningServer) -> Process:
    """Return the server process that created the session. After an nginx binary upgrade, this is an earlier master."""
    try:
        session = os.getsid(found.main.pid)
    except OSError:
        return found.main
    if session in (0, found.main.pid):
        return found.main
    leader = processes.process(session)
    if leader is None:
        return replace(found.main, pid=session, started=0)
    return leader if processes.program_of(session) == found.program else found.main


def _session_state(call: Call, server: Server) -> Path:
    """Return the file that names the session leader. 1.2 rejects a state file with an additional line."""
    return _state(call, server).with_suffix(".session")


def _recorded_sessions(call: Call, server: Server) -> list[_Session]:
    noted = _recorded_server(call, server)
    if noted is None:
        return []
    main, _, rest = (read_state(_session_state(call, server)) or "").partition("\n")
    leader = processes.read_process(rest) if processes.read_process(main) == noted.main else None
    return [(noted, leader or noted.main)]


def _state(call: Call, server: Server) -> Path:
    return call.state_directory / f"{server.kind}-{call.instance}.state"


def _record_server(call: Call, server: Server, found: RunningServer) -> RunningServer:
    """Record the running server and its listening address in the state file."""
    if not found.base:
        found = replace(found, base=next(iter(_base_urls(found)), "http://127.0.0.1:80"))
    lines = f"{found.pidfile}\n{found.program}\n{found.base}\n"
    try_write_state(_state(call, server), processes.text_of(found.main) + lines)
    if (leader := _session_leader(found)) != found.main:
        try_write_state(_session_state(call, server), processes.text_of(found.main) + processes.text_of(leader))
    return found


def _base_urls(found: RunningServer) -> list[str]:
    """Return a URL for each address on which the server listens, those most likely to serve plain HTTP first."""
    places = sorted(listeners(found.main.pid), key=lambda place: (place[1] != 80, place[1] == 443))
    return [f"http://[{host}]:{port}" if ":" in host else f"http://{host}:{port}" for host, port in places]


def _recorded_server(call: Call, server: Server) -> RunningServer | None:
    lines = (read_state(_state(call, server)) or "").splitlines()
    main = processes.read_process(lines[0]) if len(lines) == 4 else None
    return RunningServer(main, Path(lines[1]), lines[2], lines[3]) if main is not None else None


# Listening addresses are read from the kernel, which avoids parsing the server's configuration.


_LISTENING = "0A"


def listeners(pid: int) -> list[tuple[str, int]]:
    """Return the address and port of each TCP socket on which a process listens, IPv4 first.

    A wildcard address is reported as the loopback address. The list is empty if the process has exited.
    """
    try:
        held = {os.readlink(f"/proc/{pid}/fd/{name}") for name in os.listdir(f"/proc/{pid}/fd")}
        return [
            (_address(words[1]), int(words[1].rpartition(":")[2], 16))
            for table in ("tcp", "tcp6")
            for words in _table(pid, table)
            if words[3] == _LISTENING and f"socket:[{words[9]}]" in held
        ]
    except OSError:
        return []


def _table(pid: int, name: str) -> Iterator[list[str]]:
    if os.path.exists(f"/proc/{pid}/net/{name}"):
        with open(f"/proc/{pid}/net/{name}", encoding="ascii") as file:
            next(file)
            yield from (line.split() for line in file)


def _address(text: str) -> str:
    """Decode an address from /proc/net/tcp or tcp6, which use 32-bit words in host byte order."""
    digits = text.partition(":")[0]
    words = [int(digits[start : start + 8], 16) for start in range(0, len(digits), 8)]
    packed = b"".join(word.to_bytes(4, sys.byteorder) for word in words)
    if len(packed) == 4:
        return socket.inet_ntop(socket.AF_INET, packed) if any(packed) else "127.0.0.1"
    return socket.inet_ntop(socket.AF_INET6, packed) if any(packed) else "::1"
