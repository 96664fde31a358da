"""Receive one tool call from a launcher, and run it as if the caller had started the tool.

launcher.c is the client and defines the protocol. It forwards signals as bytes, and its connection closes when it
exits. SIGIO reports both events, so no polling is needed.
"""

from __future__ import annotations

import fcntl
import io
import os
import signal
import socket
import struct
import sys
import time
from collections.abc import Callable, Mapping
from typing import TextIO

from crmsh.invocation import tool_runner
from crmsh.warm.alone import set_process_name
from crmsh.warm.process_attributes import IncompatibleCaller, ProcessAttributes
from ipc.files.descriptors import close_all_but

Main = Callable[[], int]
"""A tool's main function. It finds its arguments in `sys.argv`."""

GREETING = b"?"
RESULT = struct.Struct("i")
BY_YOURSELF = -1
"""The reply that tells the launcher to run the tool itself. The worker has done nothing."""
REQUEST_TIMEOUT_S = 2.0
"""How long to wait for a launcher's request."""
_HEAD = struct.Struct("3I")
"""The request header: size of the strings, number of arguments (the rest is the environment), and umask."""
_DESCRIPTORS = struct.Struct("4i")
"""The passed file descriptors: standard input, output and error, and the working directory."""
_PIECE = 1 << 20


class LaunchedCall:
    """A request to run a command-line tool in a worker: its arguments, environment, umask and file descriptors."""

    __slots__ = ("arguments", "descriptors", "environment", "mask")

    def __init__(self, texts: list[bytes], argument_count: int, mask: int, descriptors: tuple[int, ...]) -> None:
        self.arguments = [os.fsdecode(text) for text in texts[:argument_count]]
        self.environment = dict(text.split(b"=", 1) for text in texts[argument_count:] if b"=" in text)
        self.mask, self.descriptors = mask, descriptors


def handle_call(
    connection: socket.socket, tools: Mapping[str, Main], likeness: ProcessAttributes, taken: Callable[[], object]
) -> None:
    """Run one command-line tool in this pre-forked worker, then exit.

    The request comes over `connection` from the launcher, the small program that the user ran. The callback `taken` is
    called first, to mark the worker as busy. If the worker declines the request before changing its own process state,
    the function returns instead of exiting. Raise OSError if the launcher has disconnected.
    """
    connection.settimeout(REQUEST_TIMEOUT_S)
    connection.sendall(GREETING)
    request = _receive(connection)
    connection.settimeout(None)
    try:
        caller = likeness.caller(connection)
        errors = _error_handler(request.environment)
        if request.arguments[0] not in tools:
            raise IncompatibleCaller
    except IncompatibleCaller:
        for descriptor in request.descriptors:
            os.close(descriptor)
        connection.sendall(RESULT.pack(BY_YOURSELF))
        return
    taken()
    try:
        likeness.adopt(caller)
        _adopt_environment(request, errors)
        _watch(connection)
        code = _run(tools[request.arguments[0]])
    except IncompatibleCaller:
        release_streams()
        connection.sendall(RESULT.pack(BY_YOURSELF))
    else:
        release_streams()
        # The worker may take a moment to exit, and must not hold the tool's files open once its client has continued.
        close_all_but(connection.fileno())
        _watch(None)
        connection.sendall(RESULT.pack(code))
    os._exit(0)


def _receive(connection: socket.socket) -> LaunchedCall:
    room = socket.CMSG_SPACE(_DESCRIPTORS.size)
    data, ancillary, _, _ = connection.recvmsg(64 * 1024, room, socket.MSG_CMSG_CLOEXEC)
    if not data or not ancillary:
        raise ConnectionError("the launcher has disconnected")
    size, argument_count, mask = _HEAD.unpack_from(data)
    texts = [data[_HEAD.size :]]
    missing = size - len(texts[0])
    while missing > 0:
        more = connection.recv(min(missing, 1 << 20))
        if not more:
            raise ConnectionError("the launcher has disconnected")
        texts.append(more)
        missing -= len(more)
    return LaunchedCall(b"".join(texts).split(b"\0")[:-1], argument_count, mask, _DESCRIPTORS.unpack(ancillary[0][2]))


def _adopt_environment(request: LaunchedCall, errors: str) -> None:
    """Give this worker the standard streams, working directory, umask, environment and arguments of the process that
    asked it to run a tool.
    """
    _put_in_place(request.descriptors[:3])
    os.fchdir(request.descriptors[3])
    for descriptor in request.descriptors:
        os.close(descriptor)
    os.umask(request.mask)
    set_process_name(request.arguments[0])
    for name in [name for name in os.environb if name not in request.environment]:
        del os.environb[name]
    os.environb.update(request.environment)
    time.tzset()
    sys.argv = request.arguments
    sys.stdin = io.TextIOWrapper(io.BufferedReader(CallerInput(0, closefd=False)), encoding="utf-8", errors=errors)
    sys.stdout = _stream(1, "w", errors)
    sys.stderr = _stream(2, "w", "backslashreplace", 1)


def release_streams() -> None:
    """Make this worker release the standard streams and working directory that it took over from its client.

    The client may be waiting for EOF on the streams, or may want to unmount the directory.
    """
    os.chdir("/")
    nowhere = os.open("/dev/null", os.O_RDWR | os.O_CLOEXEC)
    _put_in_place([nowhere] * 3)
    os.close(nowhere)


def _run(tool: Main) -> int:
    """Run a tool and return its exit code. Raise IncompatibleCaller if the tool cannot run in a pre-forked worker."""
    try:
        code = tool_runner.run_main(tool)
    except tool_runner.OwnProcessNeeded:
        raise IncompatibleCaller from None
    except Exception:
        sys.excepthook(*sys.exc_info())
        code = 1
    return tool_runner.flush_output(code)


def _put_in_place(descriptors: list[int] | tuple[int, ...]) -> None:
    for standard, descriptor in enumerate(descriptors):
        os.dup2(descriptor, standard)


def _error_handler(environment: dict[bytes, bytes]) -> str:
    """Return the encoding error handler that Python would use in the caller's locale (PEP 538, 540).

    Raise IncompatibleCaller unless the encoding is UTF-8.
    """
    locale = next((value for name in (b"LC_ALL", b"LC_CTYPE", b"LANG") if (value := environment.get(name))), b"C")
    if locale in (b"C", b"POSIX"):
        return "surrogateescape"
    if locale.lower().replace(b"-", b"").partition(b".")[2] != b"utf8":
        raise IncompatibleCaller
    return "surrogateescape" if locale.startswith(b"C.") else "strict"


class CallerInput(io.FileIO):
    """Standard input that is read in chunks, so that signals are handled even if the input never ends."""

    def readall(self) -> bytes:
        """Read until the end of the input."""
        pieces = []
        while piece := self.read(_PIECE):
            pieces.append(piece)
        return b"".join(pieces)


def _stream(descriptor: int, mode: str, errors: str, buffering: int = -1) -> TextIO:
    return open(descriptor, mode, buffering, encoding="utf-8", errors=errors, closefd=False)  # type: ignore[return-value]


_watched: socket.socket | None = None


def _watch(connection: socket.socket | None) -> None:
    """Start or stop relaying signals to the tool in this worker.

    The client process reports each signal that it receives over `connection`, which wakes the worker through SIGIO.
    Pass None to stop relaying.
    """
    global _watched
    _watched = connection
    if connection is not None:
        signal.signal(signal.SIGIO, _forward_signals)
        fcntl.fcntl(connection.fileno(), fcntl.F_SETOWN, os.getpid())
        fcntl.fcntl(connection.fileno(), fcntl.F_SETFL, os.O_ASYNC)
        _forward_signals()  # handle signals that arrived earlier


def _forward_signals(*_signal: object) -> None:
    """Deliver the signals that the client process has received to this worker and its children."""
    if _watched is None:
        return
    try:
        said = _watched.recv(16, socket.MSG_DONTWAIT)
    except BlockingIOError:
        return
    except OSError:
        said = b""
    for number in said or (signal.SIGTERM,):  # the launcher is gone
        os.killpg(0, number)
