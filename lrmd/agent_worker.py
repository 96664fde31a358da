"""The worker: a small, single-threaded process that starts agents on behalf of the executor.

The executor does not fork agents itself, because it has an event loop, threads and a large heap. The worker spawns
external programs (`lrmd.agent_spawn`) and keeps a pool of warm processes, which have the built-in Python agents
already imported (`lrmd.python_agent_process`). A call with a `home` key gets a process dedicated to that key.

If the executor dies, the worker stays until its agents have exited. It keeps reading their output, because SIGPIPE
would otherwise kill them in mid-operation.

Each agent blocks on a pipe, the gate, until the executor has recorded its pid for crash recovery. If the executor dies
first, the pipe closes and the agent never runs.
"""

import contextlib
import errno
import fcntl
import gc
import importlib
import math
import os
import select
import signal
import socket
import struct
import sys
import termios
import time
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import NoReturn

import msgspec

from ipc.lazy_import import defer_package_init
from ipc.log.rotation import follow_rotation
from ipc.system import syscalls
from ipc.system.process_priority import reset_priority
from lrmd import agent_spawn, python_agent_process
from lrmd.worker_protocol import (
    BEGUN,
    DESCRIPTORS,
    ENDED,
    FAILED,
    FOR_AGENT,
    FREE,
    MODULE_BYTES,
    REPLY,
    REQUEST,
    SPOILT,
    AgentCommand,
)

FORK_DELAY_S = 0.01
"""How long all warm processes may stay busy, with no new call dispatched, before another is forked.

A fork takes about this long, and most calls finish sooner. The spare is forked before it is needed, so that no call
waits.
"""
IDLE_S = 60.0
"""The idle time after which a warm process exits. One is always kept."""

_READ_BYTES = 64 * 1024
_INT = struct.Struct("i")
_execution = msgspec.msgpack.Decoder(AgentCommand)


@dataclass(slots=True, eq=False)
class _Child:
    pid: int
    run_id: int = 0
    """0 for an idle warm process."""
    outputs: list[int] = field(default_factory=list)
    """The read ends of the agent's output pipes, kept open in case the executor dies."""
    channel: socket.socket | None = None
    """The socket to a warm process, or None once it accepts no more calls."""
    imports: int = 0
    """How many modules the worker had imported when it forked this one."""
    free_since: float = 0.0
    home: str = ""


@dataclass(frozen=True, slots=True)
class _Call:
    """An agent invocation and its file descriptors."""

    run_id: int
    for_agent: Sequence[int]
    outputs: list[int]


def main(descriptor: int) -> None:
    """Run the worker process that launches agents for the executor.

    `descriptor` is the socket to the executor. After the executor disconnects, wait for the remaining agents to finish.
    """
    follow_rotation()
    control = socket.socket(fileno=descriptor)
    # Agents and their daemons must not inherit the socket, because each side detects the other's death by EOF.
    control.set_inheritable(False)
    reset_priority()
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    os.chdir("/")
    os.umask(0o022)
    # a collection in a forked process would touch, and so copy, every page of the heap
    gc.disable()
    defer_package_init("pyroute2")
    worker = AgentWorker(control)
    with contextlib.suppress(ConnectionError):
        worker.serve()
    worker.drain_agents()


class AgentWorker:
    """Starts and reaps agent processes, and keeps a pool of them for reuse.

    A process is reused only after the executor has sent a FREE message for its previous call. Otherwise a late signal
    meant for that call could hit the next one.
    """

    def __init__(self, control: socket.socket) -> None:
        self._control = control
        self._children: dict[int, _Child] = {}
        """All child processes, keyed by pidfd."""
        self._channels: dict[int, _Child] = {}
        """Warm processes by their channel's descriptor."""
        self._free: list[_Child] = []
        self._at_home: dict[str, _Child] = {}
        """Idle dedicated processes, keyed by `home`. Each exits when its container does."""
        self._done: dict[int, _Child] = {}
        """Warm processes that finished a call and await the executor's FREE or SPOILT, keyed by run id."""
        self._waiting: deque[_Call] = deque()
        self._imports = 0
        self._moved_on = time.monotonic()
        """When a warm process last got a call."""
        self._poller = select.poll()
        self._poller.register(control, select.POLLIN)

    def serve(self) -> None:
        """Process the executor's requests. Raise `ConnectionError` when it disconnects."""
        while True:
            for fd, _ in self._poller.poll(self._pause_ms()):
                # A descriptor may have been closed and reused in this iteration, so no handler may block on it.
                if fd == self._control.fileno():
                    self._requested()
                elif fd in self._channels:
                    self._call_ended(self._channels[fd])
                elif fd in self._children:
                    self._reap(fd)
            if self._free:
                self._retire_idle()
            elif self._pause_ms() == 0:
                if self._executor_is_caught_up() or not self._channels:
                    self._fork()
                else:
                    self._moved_on = time.monotonic()

    def drain_agents(self) -> None:
        """After the executor has exited, discard the remaining agents' output until they finish."""
        for call in self._waiting:
            _close_all([*call.for_agent, *call.outputs])
        for child in list(self._channels.values()):
            self._retire(child)
        poller = select.poll()
        for pidfd, child in self._children.items():
            for fd in (pidfd, *child.outputs):
                poller.register(fd, select.POLLIN)
        while self._children:
            for fd, _ in poller.poll():
                if fd in self._children:
                    for ended in (fd, *self._children[fd].outputs):
                        with contextlib.suppress(KeyError):
                            poller.unregister(ended)
                    self._collect_status(fd)
                    break  # descriptors that were polled may be closed now
                if not os.read(fd, _READ_BYTES):
                    poller.unregister(fd)

    # Requests from the executor

    def _requested(self) -> None:
        data, descriptors = python_agent_process.receive(self._control, REQUEST.size + MODULE_BYTES)
        if not data:
            raise ConnectionResetError
        kind, run_id = REQUEST.unpack_from(data)
        if kind in (FREE, SPOILT):
            if (child := self._done.pop(run_id, None)) is None:
                return  # The process has exited.
            if kind == FREE:
                self._set_free(child)
            else:
                self._retire(child)
            return
        if len(descriptors) != DESCRIPTORS:  # The file descriptor limit was reached.
            _close_all(descriptors)
            self._reply(FAILED, run_id, 0, errno.EMFILE)
            return
        module, _, home = data[REQUEST.size :].decode().partition(":")
        call = _Call(run_id, descriptors[:FOR_AGENT], descriptors[FOR_AGENT:])
        if home:
            self._run_in_dedicated_process(call, module, home)
            return
        if _import(module):
            self._imports += 1
            for child in list(self._free):
                self._retire(child)
        if module or not self._start_program(call):
            self._waiting.append(call)
            self._dispatch()

    def _start_program(self, call: _Call) -> bool:
        """Start an external agent program directly.

        Return False if that is not possible, in which case the caller must fork a Python process to execute it.
        """
        request, *standard, waits = call.for_agent
        wanted = _execution.decode(os.pread(request, os.fstat(request).st_size, 0))
        if not agent_spawn.can_spawn_via_shell(wanted):
            return False
        try:
            pid = agent_spawn.begin(wanted, standard, waits)
        except OSError as error:
            self._fail(call, error)
            return True
        _close_all(call.for_agent)
        self._watch(_Child(pid, call.run_id, call.outputs))
        self._reply(BEGUN, call.run_id, pid, 0)
        return True

    def _run_in_dedicated_process(self, call: _Call, module: str, home: str) -> None:
        for output in call.outputs:
            os.fchmod(output, 0o666)  # A script of any user may reopen its output, as in `>/dev/stderr`.
        if (child := self._at_home.pop(home, None)) is not None and self._assign(child, call):
            return
        _import(module)
        try:
            child = self._new_process(importlib.import_module(module).serve)
        except OSError as error:
            self._fail(call, error)
            return
        child.home = home
        with contextlib.suppress(OSError):  # The child does this too, but a group signal could arrive first.
            os.setpgid(child.pid, child.pid)
        if not self._assign(child, call):
            self._fail(call, OSError(errno.ESRCH, "the process has exited"))

    def _reply(self, kind: bytes, run_id: int, pid: int, detail: int) -> None:
        self._control.send(REPLY.pack(kind, run_id, pid, detail))

    def _fail(self, call: _Call, error: OSError) -> None:
        _close_all([*call.for_agent, *call.outputs])
        self._reply(FAILED, call.run_id, 0, error.errno or 0)

    # warm processes

    def _pause_ms(self) -> int | None:
        """Return the milliseconds until the pool of agent processes next needs to grow or shrink, or None if no such
        change is scheduled.
        """
        if not self._free:
            if not self._channels and self._waiting:
                return 0
            if not self._imports and not self._waiting:
                return None  # Many clusters use no built-in agents.
            until = self._moved_on + FORK_DELAY_S
        elif len(self._free) > 1:
            until = self._free[0].free_since + IDLE_S
        else:
            return None
        return max(0, math.ceil((until - time.monotonic()) * 1000))

    def _executor_is_caught_up(self) -> bool:
        """Return whether the executor has read all of this worker's replies.

        If it has not, the executor is the bottleneck, and adding agent processes to the pool would not help.
        """
        unread = fcntl.ioctl(self._control, termios.TIOCOUTQ, bytes(_INT.size))
        return _INT.unpack(unread) == (0,)

    def _retire_idle(self) -> None:
        """End the pooled agent processes that have been idle for too long.

        The idle list is ordered with the longest-idle process first.
        """
        while len(self._free) > 1 and self._free[0].free_since + IDLE_S <= time.monotonic():
            self._retire(self._free[0])

    def _fork(self) -> None:
        try:
            child = self._new_process(python_agent_process.serve)
        except OSError as error:
            self._moved_on = time.monotonic()
            if self._waiting:
                self._fail(self._waiting.popleft(), error)
            return
        self._set_free(child)

    def _new_process(self, serve: Callable[[socket.socket], NoReturn]) -> _Child:
        """Fork a process that runs `serve`. Raise `OSError` on failure."""
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        try:
            pid = os.fork()
        except OSError:
            ours.close()
            theirs.close()
            raise
        if pid == 0:
            serve(theirs)
        theirs.close()
        ours.setblocking(False)
        child = _Child(pid, channel=ours, imports=self._imports)
        self._watch(child)
        self._channels[ours.fileno()] = child
        self._poller.register(ours, select.POLLIN)
        return child

    def _set_free(self, child: _Child) -> None:
        if child.home:
            if child.channel is None or self._at_home.setdefault(child.home, child) is not child:
                self._retire(child)
        elif child.imports < self._imports:
            self._retire(child)  # It lacks modules that newer processes have preloaded.
        elif child.channel is not None:
            child.free_since = time.monotonic()
            self._free.append(child)
            self._dispatch()

    def _dispatch(self) -> None:
        """Assign the queued agent calls to idle processes in the pool."""
        while self._waiting and self._free:
            if self._assign(self._free.pop(), self._waiting[0]):
                self._moved_on = time.monotonic()

    def _assign(self, child: _Child, call: _Call) -> bool:
        """Send an agent call to a pooled process. Return False if the process has exited or accepts no more calls."""
        assert child.channel is not None
        try:
            socket.send_fds(child.channel, [b"c"], call.for_agent)
        except ConnectionError:
            return False
        if self._waiting and self._waiting[0] is call:
            self._waiting.popleft()
        _close_all(call.for_agent)
        child.run_id, child.outputs = call.run_id, call.outputs
        self._reply(BEGUN, call.run_id, child.pid, 0)
        return True

    def _call_ended(self, child: _Child) -> None:
        """Handle the result of an agent call from a pooled process, or the closing of that process's socket."""
        assert child.channel is not None
        try:
            word = child.channel.recv(1)
        except BlockingIOError:
            return
        except ConnectionError:
            word = b""
        if not word:
            self._retire(child)
            return
        run_id, child.run_id = child.run_id, 0
        _close_all(child.outputs)
        child.outputs = []
        self._done[run_id] = child
        self._reply(ENDED, run_id, child.pid, word[0] << 8)

    def _retire(self, child: _Child) -> None:
        """Remove a reusable agent process from the pool. The process exits after its current call."""
        if child.channel is not None:
            self._poller.unregister(child.channel)
            del self._channels[child.channel.fileno()]
            child.channel.close()
            child.channel = None
        if child in self._free:
            self._free.remove(child)
        if self._at_home.get(child.home) is child:
            del self._at_home[child.home]

    # Process exits

    def _watch(self, child: _Child) -> None:
        pidfd = syscalls.pidfd_open(child.pid)
        self._children[pidfd] = child
        self._poller.register(pidfd, select.POLLIN)

    def _reap(self, pidfd: int) -> None:
        """Reap a child process that has exited.

        If it was running an agent call, send its exit status to the executor.
        """
        if os.waitid(syscalls.P_PIDFD, pidfd, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None:
            return
        child = self._children[pidfd]
        self._retire(child)
        self._poller.unregister(pidfd)
        status = self._collect_status(pidfd)
        if child.run_id:
            self._reply(ENDED, child.run_id, child.pid, status)

    def _collect_status(self, pidfd: int) -> int:
        """Wait for a child, close its descriptors and return its wait status."""
        child = self._children.pop(pidfd)
        _, status = os.waitpid(child.pid, 0)
        _close_all([pidfd, *child.outputs])
        return status


def _close_all(descriptors: Sequence[int]) -> None:
    for fd in descriptors:
        os.close(fd)


def _import(module: str) -> bool:
    """Import a built-in agent before forking, so that only its first run pays for the import.

    The first run is normally a probe, so a start does not wait. An agent's `warm_up` function is called too.
    Return False if there was nothing to import.
    """
    if not module or module in sys.modules:
        return False
    with contextlib.suppress(ImportError, OSError):  # The agent's process reports the error.
        loaded = importlib.import_module(module)
        if hasattr(loaded, "warm_up"):
            loaded.warm_up()
    gc.collect()
    gc.freeze()
    return True
