"""A warm process: a reusable fork of the worker that runs built-in Python agents one after another.

On virtual machines, forking an interpreter costs much more than a monitor. The process is therefore reused if a call
left its state unchanged, and exits otherwise. Starting any child counts as a change, because a daemon in this process
group could be killed by a later call's timeout.

The executor treats it like any agent process. It leads its own session and group, waits until its pid is recorded, and
can be killed at any time.
"""

import contextlib
import errno
import gc
import importlib
import os
import resource
import signal
import socket
import struct
import sys
import threading
import traceback
from collections.abc import Callable, Sequence
from functools import partial
from typing import NoReturn

import msgspec

from ipc.access.drop_privileges import become_user
from ipc.files.descriptors import close_all_but
from lrmd.agent_spawn import SHELL, SIGNALS
from lrmd.worker_protocol import DESCRIPTORS, GO, AgentCommand
from ocf import agent

CALLS = 1000
"""The number of calls after which a process exits, to bound any memory growth."""

_CANNOT_EXECUTE = {errno.ENOENT: 5, errno.EACCES: 4}
"""Maps errno values to OCF exit codes. ENOENT also covers a missing script interpreter."""
_GENERIC = 1
_SPACES = ("net", "mnt")
"""Namespaces that an agent may have entered."""

_given: dict[str, str] = {}
"""A copy of this process's environment, which the built-in agents never modify."""
_INT = struct.Struct("i")
_execution = msgspec.msgpack.Decoder(AgentCommand)


def serve(worker: socket.socket) -> NoReturn:
    """Run agent calls from the worker process in this reusable process.

    Exit when the worker disconnects, or when a call has changed process state that could affect the next call.

    Each exit code is reported exactly once: on the socket if this process accepts another call, and otherwise as its
    exit status. Any other exit must be a failure, because the worker may already have assigned the next call.
    """
    try:
        os.setsid()
        close_all_but(worker.fileno())
        os.environ.clear()
        gc.enable()  # Objects from before the fork are frozen.
        untouched = _process_state()
        for calls_left in reversed(range(CALLS)):
            restore_signals()
            _, descriptors = receive(worker, 1)
            if not descriptors:
                break
            command = pass_gate(descriptors)
            code = _perform(command)
            # Dropped privileges cannot be regained, so the cluster's next operation would run as that user.
            if not _detach_outputs() or not calls_left or command.rights is not None or not _is_unchanged(untouched):
                os._exit(code)
            worker.send(bytes((code & 0xFF,)))
    except OSError:
        pass  # the worker is gone
    finally:
        os._exit(_GENERIC)


def receive(connection: socket.socket, size: int) -> tuple[bytes, list[int]]:
    """Receive one packet and any file descriptors sent with it, marking them close-on-exec.

    `socket.recv_fds` cannot do this, because it ignores its `flags` argument.
    """
    room = socket.CMSG_SPACE(DESCRIPTORS * _INT.size)
    data, ancillary, _, _ = connection.recvmsg(size, room, socket.MSG_CMSG_CLOEXEC)
    descriptors = [
        number
        for level, kind, content in ancillary
        if (level, kind) == (socket.SOL_SOCKET, socket.SCM_RIGHTS)
        for (number,) in _INT.iter_unpack(content[: len(content) // _INT.size * _INT.size])
    ]
    return data, descriptors


def pass_gate(descriptors: Sequence[int]) -> AgentCommand:
    """Wait until the executor allows an agent call to start, then set up its standard streams and return its
    command.
    """
    request, *standard, gate = descriptors
    wanted = _execution.decode(os.pread(request, os.fstat(request).st_size, 0))
    os.close(request)
    if os.read(gate, 1) != GO[:1]:
        os._exit(_GENERIC)
    os.close(gate)
    for target, source in enumerate(standard):
        os.dup2(source, target)
        os.close(source)
    return wanted


def _perform(wanted: AgentCommand) -> int:
    try:
        if wanted.rights is not None:
            become_user(*wanted.rights)  # The kernel prevents that user from tracing this process.
        if not wanted.module:
            _execute(wanted.argv, wanted.environment)
        _set_environment(wanted.environment)
        return program(wanted.module)(wanted.argv)
    except OSError as error:
        _complain(f"cannot execute: {error}")
        return _CANNOT_EXECUTE.get(error.errno or 0, _GENERIC)
    except SystemExit as done:
        return done.code if isinstance(done.code, int) else _GENERIC
    except BaseException:
        _complain(traceback.format_exc())
        return _GENERIC


def program(module: str) -> Callable[[Sequence[str]], int]:
    """Return a module's entry point: its built-in agent if it defines `AGENT`, or else its `main`."""
    loaded = importlib.import_module(module)
    if hasattr(loaded, "AGENT"):
        return partial(agent.main, loaded.AGENT)
    run: Callable[[Sequence[str]], int] = loaded.main
    return run


def _set_environment(wanted: dict[str, str]) -> None:
    """Make this process's environment equal to `wanted`.

    Only the variables that differ are changed, because setting them all would take longer than a typical monitor
    action.
    """
    for name in _given.keys() - wanted.keys():
        del os.environ[name]
    for name, value in wanted.items():
        if _given.get(name) != value:
            os.environ[name] = value
    _given.clear()
    _given.update(wanted)


def _execute(argv: tuple[str, ...], environment: dict[str, str]) -> NoReturn:
    """Execute a program. Like execvp, fall back to the shell for a script without `#!`."""
    try:
        os.execve(argv[0], argv, environment)
    except OSError as error:
        if error.errno != errno.ENOEXEC:
            raise
    os.execve(SHELL, [SHELL, *argv], environment)


def _complain(text: str) -> None:
    with contextlib.suppress(OSError):
        os.write(2, f"{text}\n".encode(errors="replace"))


def _detach_outputs() -> bool:
    """Flush the output of a finished agent call, and redirect the standard streams to /dev/null.

    Return whether both succeeded.
    """
    try:
        sys.stdout.flush()
        sys.stderr.flush()
        null = os.open(os.devnull, os.O_RDWR | os.O_CLOEXEC)
    except OSError, ValueError:  # The reader is gone, the agent closed the stream, or no descriptor is free.
        return False
    for target in range(3):
        os.dup2(null, target)
    os.close(null)
    return True


def _is_unchanged(before: tuple[object, ...]) -> bool:
    try:
        return _process_state() == before
    except OSError:  # For example, the agent removed its working directory.
        return False


def _process_state() -> tuple[object, ...]:
    """Return a snapshot of the process-wide state that an agent could change.

    It is used to check that one agent call leaves nothing behind for the next call in the same process.
    """
    try:
        has_child = os.waitpid(-1, os.WNOHANG) is not None
    except ChildProcessError:
        has_child = resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt > 0  # A child was already reaped.
    spaces = tuple(os.readlink(f"/proc/self/ns/{each}") for each in _SPACES)
    return has_child, threading.active_count(), os.listdir("/proc/self/fd"), os.getcwd(), spaces


def restore_signals() -> None:
    """Reset signal handlers and the signal mask to the defaults that agents expect."""
    for number in SIGNALS:
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
