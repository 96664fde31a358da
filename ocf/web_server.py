"""A web server that puts itself into the background: found, started and ended by its main process.

Only its own program knows for sure where the pid file lies; it is asked once and the answer noted, so that a monitor
starts no process.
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

from ocf import processes
from ocf.agent import AgentError, Call, Exit, fail
from ocf.http_page import PageError, fetch
from ocf.processes import Process
from ocf.state_file import read_state, write_state
from ocf.system_programs import run

_FLAGS = re.compile(r"^flags:\s*([0-7]+)$", re.MULTILINE)
_ASK_AGAIN_S = 0.1
_RESERVE_S = 1.0
PAGE_S = 10.0
"""For one page; a monitor that waits longer would only be ended by its timeout, without a reason."""


@dataclass(frozen=True, slots=True)
class StartCommand:
    """The command that starts a server, and where its pid will be then."""

    command: Sequence[str]
    pidfile: Path


@dataclass(frozen=True, slots=True)
class Server:
    """How a kind of server is run, with the parameters of one call."""

    kind: str
    program: str
    """Empty where it is not installed."""
    plan: Callable[[], StartCommand]
    """Asks the program, which reads its configuration for that. Raises AgentError when it can't."""
    graceful: signal.Signals
    """Lets it finish what it is doing, and end."""
    configuration_option: str
    default_configurations: Sequence[str]
    """The files that the distribution's program may read if it is started without `configuration_option`."""


@dataclass(frozen=True, slots=True)
class RunningServer:
    """A server that runs."""

    main: Process
    pidfile: Path
    program: str
    base: str = ""
    """Its address as the beginning of a URL; empty until it is known."""


def running(call: Call, server: Server) -> RunningServer | None:
    """The server, whoever has started it. None where it does not run, or could not on this node."""
    noted = _noted(call, server)
    if noted is not None and processes.lives(noted.main):
        return noted
    ended = noted.main if noted is not None else None
    if noted is not None and (found := _look(noted.pidfile, noted.program, ended)) is not None:
        return None if _is_other_server(call, server, found) else found  # restarted outside the cluster
    if not server.program:
        return None
    try:
        found = _look(server.plan().pidfile, os.path.realpath(server.program), ended)
    except AgentError:
        return None  # without its configuration, which may lie on a disk that is elsewhere, it can't have been started
    return None if found is None or _is_other_server(call, server, found) else found


def _is_other_server(call: Call, server: Server, found: RunningServer) -> bool:
    """Return whether a process certainly uses another configuration file. Copied files often share a pid file."""
    # nginx replaces its arguments by a single string, so the boundaries between them are lost.
    command = (read_state(Path(f"/proc/{found.main.pid}/cmdline")) or "").replace("\0", " ")
    named = re.findall(rf" {server.configuration_option} *(\S+)", command)[-1:]
    defaults = server.default_configurations if found.program.startswith("/usr/sbin/") else ()
    given = re.findall(rf"(?:^| ){server.configuration_option} *(\S+)", call.text("options"))
    given += [call.text("configfile")] if call.text("configfile") else []
    ours, theirs = _existing(given or defaults), _existing(named or defaults)
    return bool(ours and theirs) and ours.isdisjoint(theirs)


def _existing(files: Sequence[str]) -> set[str]:
    return {os.path.realpath(file) for file in files if os.path.isabs(file) and os.path.isfile(file)}


def start(call: Call, server: Server, check: Callable[[RunningServer], None]) -> Exit:
    """Start it, and wait until the check is satisfied, which raises AgentError as long as it is not."""
    deadline = time.monotonic() + call.limit_s - _RESERVE_S
    found = running(call, server)
    if found is None:
        plan = server.plan()
        other = _look(plan.pidfile, os.path.realpath(server.program))
        if other is not None and _is_other_server(call, server, other) and processes.writer_of(plan.pidfile):
            fail(Exit.GENERIC, f"another {server.kind} server uses the pid file {plan.pidfile}. Configure another one")
        _end_rest(call, server)
        plan.pidfile.parent.mkdir(parents=True, exist_ok=True)
        # left by a crash: Apache takes whatever has that number now for itself, and refuses to start
        plan.pidfile.unlink(missing_ok=True)
        run(plan.command, "it does not start")
        while (found := _look(plan.pidfile, os.path.realpath(server.program))) is None:
            if time.monotonic() > deadline:
                fail(Exit.GENERIC, f"{server.program} was started, but {plan.pidfile} names no process of it")
            time.sleep(_ASK_AGAIN_S)
    found = _note(call, server, found)
    while True:
        try:
            check(found)
            _note_logs(call, server, found)
            return Exit.OK
        except AgentError as error:
            if not processes.lives(found.main):
                fail(Exit.GENERIC, f"{server.program} has ended again; its error log should say why")
            if time.monotonic() > deadline or error.code != Exit.GENERIC:
                raise
        time.sleep(_ASK_AGAIN_S)


def stop(call: Call, server: Server) -> Exit:
    """Let it finish its requests for half of the time, then end it; good when none of its processes is left."""
    found = running(call, server)
    if found is not None:
        _note(call, server, found)
        steps = [(server.graceful, call.limit_s / 2), (SIGTERM, call.limit_s / 4), (SIGKILL, call.limit_s / 8)]
        if processes.end([found.main], steps):
            fail(Exit.GENERIC, f"process {found.main.pid} did not end, not even killed")
        if processes.pid_in(found.pidfile) == found.main.pid:
            found.pidfile.unlink(missing_ok=True)
    _end_rest(call, server)
    _state(call, server).unlink(missing_ok=True)
    _logs_state(call, server).unlink(missing_ok=True)
    return Exit.OK


def monitor(call: Call, server: Server, check: Callable[[RunningServer], None]) -> Exit:
    """Whether it runs and satisfies the check, which raises AgentError otherwise."""
    found = running(call, server)
    if found is None:
        noted = _noted(call, server)
        if noted is not None and not call.is_probe:
            fail(Exit.NOT_RUNNING, f"process {noted.main.pid} has ended")
        return Exit.NOT_RUNNING
    if not found.base:
        found = _note(call, server, found)
    check(found)
    if not call.is_probe:
        _follow_rotation(call, server, found)
    return Exit.OK


def _follow_rotation(call: Call, server: Server, found: RunningServer) -> None:
    """Have it open its logs anew where they were renamed or removed.

    Distributions tell that to their own unit after a rotation, which does not run: the disk would fill with a file
    that has no name.
    """
    noted = set((read_state(_logs_state(call, server)) or "").splitlines())
    if not noted <= _logs(found):
        try:
            server.plan()
        except AgentError as error:  # Apache reads its configuration anew, too, and would end
            sys.stderr.write(f"its logs were rotated and are not opened anew: {error.reason}\n")
            return
        processes.send(found.main, signal.SIGUSR1)
        deadline = time.monotonic() + call.limit_s / 4
        while not noted <= _logs(found) and time.monotonic() < deadline:
            time.sleep(_ASK_AGAIN_S)
    if _logs(found) != noted:
        _note_logs(call, server, found)


def _logs(found: RunningServer) -> set[str]:
    """The files that it appends to, by the names that they have now."""
    names = set()
    for handle in Path(f"/proc/{found.main.pid}/fd").glob("*"):
        with contextlib.suppress(OSError):  # closed meanwhile
            flags = _FLAGS.search((handle.parents[1] / "fdinfo" / handle.name).read_text(encoding="ascii"))
            if flags and int(flags[1], 8) & os.O_APPEND and stat.S_ISREG(handle.stat().st_mode):
                names.add(os.readlink(handle))
    return {name for name in names if name.isprintable()}


def _note_logs(call: Call, server: Server, found: RunningServer) -> None:
    write_state(_logs_state(call, server), "".join(f"{name}\n" for name in sorted(_logs(found))))


def _logs_state(call: Call, server: Server) -> Path:
    return _state(call, server).with_suffix(".logs")


def answers(call: Call, found: RunningServer, path: str) -> None:
    """Raises AgentError where the server has no answer at all, be it a refusal."""
    base = base_of(call, found)
    try:
        fetch(base + path, PAGE_S)
    except PageError as error:
        fail(Exit.GENERIC, f"{base}{path}: {error}")


def base_of(call: Call, found: RunningServer) -> str:
    """What is put before a path for a URL of this server."""
    port = call.text("port")
    return f"http://127.0.0.1:{port}" if port and not found.base.endswith(f":{port}") else found.base


def find_program(call: Call, known: Sequence[str]) -> str:
    """The program that the parameter httpd names, or the first of the known ones that is here; empty for none."""
    return next(
        (each for each in (call.text("httpd"), *known) if os.path.isfile(each) and os.access(each, os.X_OK)), ""
    )


def _look(pidfile: Path, program: str, ended: Process | None = None) -> RunningServer | None:
    """The process that the file names, if it is one of this program: the number may be another's by now."""
    main = processes.successor_in(pidfile, ended)
    return RunningServer(main, pidfile, program) if main and processes.program_of(main.pid) == program else None


def _end_rest(call: Call, server: Server) -> None:
    """End what a main process has left that did not end by itself: it would keep the port."""
    noted = _noted(call, server)
    if noted is None:
        return
    rest = processes.session_of(noted.main, lambda pid: processes.program_of(pid) == noted.program)
    if left := processes.end(rest, [(SIGTERM, call.limit_s / 16), (SIGKILL, call.limit_s / 16)]):
        fail(Exit.GENERIC, f"process {left[0].pid} did not end, not even killed")


def _state(call: Call, server: Server) -> Path:
    return call.state_directory / f"{server.kind}-{call.instance}.state"


def _note(call: Call, server: Server, found: RunningServer) -> RunningServer:
    """Write it down, with the address at which it listens."""
    if not found.base:
        places = sorted(listeners(found.main.pid), key=lambda place: (place[1] != 80, place[1] == 443))
        host, port = places[0] if places else ("127.0.0.1", 80)
        found = replace(found, base=f"http://[{host}]:{port}" if ":" in host else f"http://{host}:{port}")
    lines = f"{found.pidfile}\n{found.program}\n{found.base}\n"
    write_state(_state(call, server), processes.text_of(found.main) + lines)
    return found


def _noted(call: Call, server: Server) -> RunningServer | None:
    lines = (read_state(_state(call, server)) or "").splitlines()
    main = processes.read_process(lines[0]) if len(lines) == 4 else None
    return RunningServer(main, Path(lines[1]), lines[2], lines[3]) if main is not None else None


# Where a process listens, as the kernel has it: no configuration has to be understood for that.


_LISTENING = "0A"


def listeners(pid: int) -> list[tuple[str, int]]:
    """Address and port of each TCP socket that the process listens on, IPv4 first; none for a process that is gone.

    Where it listens on all addresses, that is the loopback one.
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
    """From the kernel's words of 32 bits, each in this machine's order of bytes."""
    digits = text.partition(":")[0]
    words = [int(digits[start : start + 8], 16) for start in range(0, len(digits), 8)]
    packed = b"".join(word.to_bytes(4, sys.byteorder) for word in words)
    if len(packed) == 4:
        return socket.inet_ntop(socket.AF_INET, packed) if any(packed) else "127.0.0.1"
    return socket.inet_ntop(socket.AF_INET6, packed) if any(packed) else "::1"
