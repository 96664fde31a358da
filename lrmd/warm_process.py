"""A process forked from the worker, in which agents that are written in Python run one after another.

Where pages are dear, as on virtual machines, a fork of an interpreter costs many times what a monitor does. So after a
call that left no trace the process is there for the next one. After any other it ends, as agents do. Having started
another process is a trace, whatever became of that: a daemon in this process's group would be killed with a later call.

To the executor it is an agent's process: it leads its session and group, waits at the gate until its pid is written
down, and may be killed at any time.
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

from ipc.rights import become_user
from lrmd.agent_requests import DESCRIPTORS, GO, AgentCommand
from lrmd.program_start import SHELL, SIGNALS
from ocf import agent

CALLS = 1000
"""After so many a process ends: nothing that a library keeps can grow for ever."""

_CANNOT_EXECUTE = {errno.ENOENT: 5, errno.EACCES: 4}
"""To OCF exit codes; ENOENT is also that of a script's interpreter."""
_GENERIC = 1
_SPACES = ("net", "mnt")
"""Namespaces that an agent may have entered."""

_given: dict[str, str] = {}
"""The environment of this process. Our agents read theirs and change nothing in it."""
_INT = struct.Struct("i")
_execution = msgspec.msgpack.Decoder(AgentCommand)


def serve(worker: socket.socket) -> NoReturn:
    """Take calls from the worker until it is gone, or a call has left a trace. Never returns to the forked frames."""
    code = _GENERIC
    try:
        os.setsid()
        close_all_but(worker.fileno())
        os.environ.clear()
        gc.enable()  # what was there before the fork is frozen
        untouched = _traces()
        for _ in range(CALLS):
            restore_signals()
            _, descriptors = receive(worker, 1)
            if not descriptors:
                break
            code = _perform(pass_gate(descriptors))
            if not _let_go_of_outputs() or _traces() != untouched:
                break
            worker.send(bytes((code & 0xFF,)))
    except OSError:
        pass  # the worker is gone
    finally:
        os._exit(code)


def receive(connection: socket.socket, size: int) -> tuple[bytes, list[int]]:
    """One packet and its descriptors, none of which an executed program inherits.

    Not socket.recv_fds: it takes flags and ignores them.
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
    """Wait at a call's gate, and take its input and outputs; what is asked."""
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
            become_user(*wanted.rights)  # who can't look into it: the kernel protects what changes its user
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
    """What runs with a command line: an agent of ours, or the `main` of a module that does the work of a class."""
    loaded = importlib.import_module(module)
    if hasattr(loaded, "AGENT"):
        return partial(agent.main, loaded.AGENT)
    run: Callable[[Sequence[str]], int] = loaded.main
    return run


def _set_environment(wanted: dict[str, str]) -> None:
    """Most is as in the call before, and to set it again would take longer than most monitors."""
    for name in _given.keys() - wanted.keys():
        del os.environ[name]
    for name, value in wanted.items():
        if _given.get(name) != value:
            os.environ[name] = value
    _given.clear()
    _given.update(wanted)


def _execute(argv: tuple[str, ...], environment: dict[str, str]) -> NoReturn:
    """As execvp does it: a file that the kernel can't run, a script without `#!`, is one for the shell."""
    try:
        os.execve(argv[0], argv, environment)
    except OSError as error:
        if error.errno != errno.ENOEXEC:
            raise
    os.execve(SHELL, [SHELL, *argv], environment)


def _complain(text: str) -> None:
    with contextlib.suppress(OSError):
        os.write(2, f"{text}\n".encode(errors="replace"))


def _let_go_of_outputs() -> bool:
    """Whether everything that was said has arrived; the next call has outputs of its own."""
    try:
        sys.stdout.flush()
        sys.stderr.flush()
    except (OSError, ValueError):  # nobody reads, or the agent has closed it
        return False
    null = os.open(os.devnull, os.O_RDWR | os.O_CLOEXEC)
    for target in range(3):
        os.dup2(null, target)
    os.close(null)
    return True


def _traces() -> tuple[object, ...]:
    """What a call may leave behind that a later one would notice."""
    try:
        has_child = os.waitpid(-1, os.WNOHANG) is not None
    except ChildProcessError:
        has_child = resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt > 0  # one that has ended
    spaces = tuple(os.readlink(f"/proc/self/ns/{each}") for each in _SPACES)
    return has_child, threading.active_count(), os.listdir("/proc/self/fd"), os.getcwd(), spaces


def restore_signals() -> None:
    """As agents find them."""
    for number in SIGNALS:
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())


def close_all_but(kept: int) -> None:
    """The three standard descriptors stay as well."""
    for entry in os.listdir("/proc/self/fd"):
        if int(entry) > 2 and int(entry) != kept:
            with contextlib.suppress(OSError):
                os.close(int(entry))
