"""Starts agents through the worker process, and collects their output and exit status for the executor."""

import asyncio
import contextlib
import os
import signal
import socket
import subprocess
import sys
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

import msgspec

from ipc.access.peer_credentials import Credentials
from ipc.log.rotation import sighup_blocked
from ipc.system import syscalls
from lrmd.agent_environment import EXIT_REASON_PREFIX
from lrmd.classes.agent_class import Launch
from lrmd.containers.read_only_python import read_only_python
from lrmd.worker_protocol import BEGUN, ENDED, FAILED, FREE, GO, REPLY, REQUEST, SPAWN, SPOILT, AgentCommand

OUTPUT_BYTES = 4096
"""The number of trailing bytes kept from stdout and from stderr. The last exit reason is always kept too."""
METADATA_BYTES = 1024 * 1024
"""The output limit for meta-data, which must be read completely."""
SEND_AGAIN_S = 0.05
_READ_BYTES = 64 * 1024
_LAST_READS = 16
"""The maximum number of reads after an agent exits. A daemon that inherited the pipe could write forever."""


@dataclass(frozen=True, slots=True)
class ProcessEnd:
    """The exit status, output and timing of a finished agent process."""

    run_id: int
    exit_code: int
    signal: int
    output: str
    errors: str
    exec_ms: int
    started_at: int
    """A Unix time."""
    ended_at: int
    """A Unix time."""
    standard: str = ""
    """The value of `Launch.standard`."""


_REASON = EXIT_REASON_PREFIX.encode()


@dataclass(slots=True)
class _Tail:
    """An output pipe, with a buffer of the last bytes read from it."""

    fd: int
    limit: int
    kept: bytearray = field(default_factory=bytearray)
    reason: bytes = b""
    """The last exit reason that was trimmed from the buffer."""

    def read(self) -> bool:
        """Read the available data. Return False if there is none or the pipe is closed."""
        try:
            data = os.read(self.fd, _READ_BYTES)
        except BlockingIOError, OSError:
            return False
        self.kept += data
        if (cut := len(self.kept) - self.limit) > 0:
            begins = self.kept.rfind(b"\n" + _REASON, 0, cut + len(_REASON)) + 1
            if begins or self.kept.startswith(_REASON):
                self.reason = bytes(self.kept[begins : begins + self.limit]).partition(b"\n")[0] + b"\n"
            del self.kept[:cut]
        return bool(data)

    def text(self) -> str:
        """Return the buffered output, without a leading partial UTF-8 character."""
        start = 0
        while start < min(4, len(self.kept)) and self.kept[start] & 0xC0 == 0x80:
            start += 1
        return (self.reason + self.kept[start:]).decode(errors="replace")


@dataclass(slots=True)
class _Process:
    run_id: int
    launch: Launch
    output: _Tail
    errors: _Tail
    gate: int
    """The write end of the pipe that blocks the agent's start, or -1 once the agent is released."""
    user: Credentials | None
    pid: int = 0
    let_go: float = 0.0
    started_at: int = 0


class AgentProcesses:
    """Runs agents through a separate worker process and collects their output.

    It reports progress through three callbacks. `on_begun(run_id, pid)` is called when the agent's process exists, and
    the agent starts only after the callback returns. `on_ended` receives the exit status. `on_lost(run_id, pid,
    reason)` is called instead if the status is unknown, for example because the worker died. A pid of 0 means that the
    agent never ran.
    """

    def __init__(
        self,
        on_begun: Callable[[int, int], None],
        on_ended: Callable[[ProcessEnd], None],
        on_lost: Callable[[int, int, str], None],
    ) -> None:
        self._on_begun = on_begun
        self._on_ended = on_ended
        self._on_lost = on_lost
        self._worker: subprocess.Popen[bytes] | None = None
        self._control: socket.socket | None = None
        self._processes: dict[int, _Process] = {}
        self._unsent: deque[tuple[bytes, list[int]]] = deque()
        """Packets for the worker, with their descriptors."""
        self._loop: asyncio.AbstractEventLoop | None = None

    def start_worker(self) -> None:
        """Start the worker process that launches agents.

        This may be called before the event loop runs, so that the worker initialises while the executor is still
        starting.
        """
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        ours.setblocking(False)
        # the path is handed over as it is, so that this works from a checkout and from an isolated (-I) installation
        bootstrap = (
            f"import sys; sys.path[:] = {sys.path!r}; from lrmd.agent_worker import main; main({theirs.fileno()})"
        )
        flags = ["-I"] if sys.flags.isolated else []
        with sighup_blocked(), read_only_python() as python:
            self._worker = subprocess.Popen(
                [sys.executable, *flags, "-c", bootstrap],
                executable=python,
                stdin=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )
        theirs.close()
        self._control = ours

    def reopen_logs(self) -> None:
        """Signal the worker to reopen its log file after log rotation."""
        if self._worker is not None:
            with contextlib.suppress(ProcessLookupError):
                self._worker.send_signal(signal.SIGHUP)

    def attach(self, loop: asyncio.AbstractEventLoop) -> None:
        """Start reading the worker's replies on the event loop."""
        self._loop = loop
        assert self._control is not None
        loop.add_reader(self._control, self._replies)

    def spawn(
        self, run_id: int, launch: Launch, output_bytes: int = OUTPUT_BYTES, user: Credentials | None = None
    ) -> None:
        """Ask the worker to start an agent, as `user` if given.

        Raise `OSError`, without starting anything, if file descriptors or memory are exhausted.
        """
        opened: list[int] = []
        try:
            opened.append(_memory_file("request", _encode(launch, user)))
            opened.append(_standard_input(launch))
            for _ in range(3):
                opened += os.pipe2(os.O_CLOEXEC)
            if user is not None:  # a script may open its outputs by name, as `>/dev/stderr` does
                for end in (opened[3], opened[5]):
                    os.fchown(end, user.uid, user.gid)
        except OSError:
            _close_all(opened)
            raise
        request, standard_input, output, output_end, errors, errors_end, gate_end, gate = opened
        process = _Process(run_id, launch, _Tail(output, output_bytes), _Tail(errors, output_bytes), gate, user)
        self._processes[run_id] = process
        for tail in (process.output, process.errors):
            os.set_blocking(tail.fd, False)
            self._require_loop().add_reader(tail.fd, self._readable, tail)
        theirs = [request, standard_input, output_end, errors_end, gate_end]
        packet = REQUEST.pack(SPAWN, run_id) + f"{launch.module}:{launch.home}".encode()
        self._unsent.append((packet, [*theirs, os.dup(output), os.dup(errors)]))
        self._send()

    def release_run(self, run_id: int, *, signalled: bool) -> None:
        """Tell the worker process that the executor has finished with an agent's process and will send it no more
        signals.

        `signalled` says whether any signal was sent. If none was, the worker may reuse the process for another agent
        call.
        """
        self._unsent.append((REQUEST.pack(SPOILT if signalled else FREE, run_id), []))
        self._send()

    def close(self) -> None:
        """Disconnect from the worker, which exits once the running agents have finished."""
        if self._control is not None:
            if self._loop is not None:
                self._loop.remove_reader(self._control)
                self._loop.remove_writer(self._control)
            self._control.close()
            self._control = None
        for process in list(self._processes.values()):
            self._release(process)
        self._processes.clear()

    # Communication with the worker

    def _require_loop(self) -> asyncio.AbstractEventLoop:
        assert self._loop is not None, "attach() must be called before spawn()"
        return self._loop

    def _send(self) -> None:
        """Send the queued requests to the worker process that launches agents, until the socket would block."""
        control = self._control
        if control is None:
            return
        while self._unsent:
            packet, descriptors = self._unsent[0]
            try:
                socket.send_fds(control, [packet], descriptors)
            except BlockingIOError:
                self._require_loop().add_writer(control, self._send)
                return
            except ConnectionError:
                return  # The worker died. The reader detects that and resends to its replacement.
            except OSError:
                # Too many descriptors in flight, or no memory. Both are temporary.
                self._require_loop().call_later(SEND_AGAIN_S, self._send)
                return
            self._unsent.popleft()
            _close_all(descriptors)
        self._require_loop().remove_writer(control)

    def _replies(self) -> None:
        control = self._control
        while control is not None and control is self._control:
            try:
                data = control.recv(REPLY.size)
            except BlockingIOError:
                return
            except OSError:
                data = b""
            if not data:
                self._worker_died()
                return
            kind, run_id, pid, detail = REPLY.unpack(data)
            process = self._processes.get(run_id)
            if process is None:
                continue
            if kind == BEGUN:
                self._begun(process, pid)
            elif kind == ENDED:
                self._ended(process, detail)
            elif kind == FAILED:
                self._finish(process)
                self._on_lost(run_id, 0, f"the agent could not be started: {os.strerror(detail)}")

    def _begun(self, process: _Process, pid: int) -> None:
        process.pid = pid
        self._on_begun(process.run_id, pid)
        process.let_go = time.monotonic()
        process.started_at = int(time.time())
        with contextlib.suppress(OSError):
            os.write(process.gate, GO)
        os.close(process.gate)
        process.gate = -1

    def _ended(self, process: _Process, status: int) -> None:
        exec_ms = int((time.monotonic() - process.let_go) * 1000)
        for tail in (process.output, process.errors):
            for _ in range(_LAST_READS):
                if not tail.read():
                    break
        self._finish(process)
        self._on_ended(
            ProcessEnd(
                run_id=process.run_id,
                exit_code=os.WEXITSTATUS(status) if os.WIFEXITED(status) else 0,
                signal=os.WTERMSIG(status) if os.WIFSIGNALED(status) else 0,
                output=process.output.text(),
                errors=process.errors.text(),
                exec_ms=exec_ms,
                started_at=process.started_at,
                ended_at=int(time.time()),
                standard=process.launch.standard,
            )
        )

    def _worker_died(self) -> None:
        """Restart the worker process that launches agents, after it has died.

        Resubmit the agent calls that had not started yet. For those that had, report through `on_lost` that the result
        is unknown.
        """
        assert self._control is not None
        assert self._worker is not None
        loop = self._require_loop()
        loop.remove_reader(self._control)
        loop.remove_writer(self._control)
        self._control.close()
        self._worker.wait()
        for _, descriptors in self._unsent:
            _close_all(descriptors)
        self._unsent.clear()
        self.start_worker()
        self.attach(loop)
        for process in list(self._processes.values()):
            self._finish(process)
            if process.pid:
                self._on_lost(
                    process.run_id,
                    process.pid,
                    "the agent's exit status is unknown because the executor's worker process died",
                )
            else:
                self.spawn(process.run_id, process.launch, process.output.limit, process.user)

    # pipes

    def _readable(self, tail: _Tail) -> None:
        if not tail.read():
            self._require_loop().remove_reader(tail.fd)

    def _finish(self, process: _Process) -> None:
        self._processes.pop(process.run_id, None)
        self._release(process)

    def _release(self, process: _Process) -> None:
        for tail in (process.output, process.errors):
            self._require_loop().remove_reader(tail.fd)
            os.close(tail.fd)
        if process.gate >= 0:
            os.close(process.gate)
            process.gate = -1


def signal_group(pid: int, number: int) -> None:
    """Send a signal to the process group `pid`, if it still exists."""
    assert pid > 1
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(pid, signal.Signals(number))


def _encode(launch: Launch, user: Credentials | None) -> bytes:
    rights = None if user is None else (user.uid, user.gid, tuple(user.groups))
    return msgspec.msgpack.encode(AgentCommand(launch.module, tuple(launch.argv), dict(launch.environment), rights))


def _standard_input(launch: Launch) -> int:
    if launch.standard_input:
        return _memory_file("input", launch.standard_input)
    return os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC)


def _memory_file(name: str, content: bytes) -> int:
    """Return an in-memory file that contains `content` and is ready to be read from the start.

    This keeps fence agent options, which contain passwords, off the disk.
    """
    fd = syscalls.memfd_create(name)
    try:
        view = memoryview(content)
        while view:
            view = view[os.write(fd, view) :]
        os.lseek(fd, 0, os.SEEK_SET)
    except OSError:
        os.close(fd)
        raise
    return fd


def _close_all(descriptors: list[int]) -> None:
    for fd in descriptors:
        os.close(fd)
