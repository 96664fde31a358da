"""One call of a tool, from a launcher: taken over and carried out as if the tool had been started by its caller.

`launcher.c` is the other side and says what is sent. Signals come as bytes; where the launcher is gone, its connection
ends. The kernel tells both by SIGIO, so that nothing has to look for them.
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
from contextlib import suppress
from typing import TextIO

from crmsh.caller import frame
from crmsh.warm.alone import be_known_as
from crmsh.warm.likeness import Likeness, NotAlike

Main = Callable[[], int]
"""A tool's main function. It finds its arguments in `sys.argv`."""

GREETING = b"?"
RESULT = struct.Struct("i")
BY_YOURSELF = -1
"""Instead of an exit code: nothing was done, the tool needs a process of its own."""
PATIENCE_S = 2.0
"""For a launcher to say what it wants."""
_HEAD = struct.Struct("3I")
"""Bytes of the texts, how many of them are arguments (the others are the environment), umask."""
_DESCRIPTORS = struct.Struct("4i")
"""Standard input, output and errors, and the working directory."""
_PIECE = 1 << 20
_UNFLUSHED = 120
"""Python's own exit code when it can't write what is left."""


class LaunchedCall:
    """What a launcher hands over."""

    __slots__ = ("arguments", "descriptors", "environment", "mask")

    def __init__(self, texts: list[bytes], argument_count: int, mask: int, descriptors: tuple[int, ...]) -> None:
        self.arguments = [os.fsdecode(text) for text in texts[:argument_count]]
        self.environment = dict(text.split(b"=", 1) for text in texts[argument_count:] if b"=" in text)
        self.mask, self.descriptors = mask, descriptors


def carry_out(
    connection: socket.socket, tools: Mapping[str, Main], likeness: Likeness, taken: Callable[[], object]
) -> None:
    """Carry out a call and end this process with it; `taken` is told first. Returns where nothing is to be done.

    Raises OSError when the launcher is gone.
    """
    connection.settimeout(PATIENCE_S)
    connection.sendall(GREETING)
    request = _receive(connection)
    connection.settimeout(None)
    try:
        caller = likeness.caller(connection)
        errors = _error_handler(request.environment)
        if request.arguments[0] not in tools:
            raise NotAlike
    except NotAlike:
        for descriptor in request.descriptors:
            os.close(descriptor)
        connection.sendall(RESULT.pack(BY_YOURSELF))
        return
    taken()
    try:
        likeness.take_over(caller)
        _become(request, errors)
        _watch(connection)
        code = _run(tools[request.arguments[0]])
    except NotAlike:
        let_go()
        connection.sendall(RESULT.pack(BY_YOURSELF))
    else:
        let_go()
        _close_all_but(connection.fileno())
        _watch(None)
        connection.sendall(RESULT.pack(code))
    os._exit(0)


def _receive(connection: socket.socket) -> LaunchedCall:
    room = socket.CMSG_SPACE(_DESCRIPTORS.size)
    data, ancillary, _, _ = connection.recvmsg(64 * 1024, room, socket.MSG_CMSG_CLOEXEC)
    if not data or not ancillary:
        raise ConnectionError("the launcher has gone")
    size, argument_count, mask = _HEAD.unpack_from(data)
    texts = [data[_HEAD.size :]]
    missing = size - len(texts[0])
    while missing > 0:
        more = connection.recv(min(missing, 1 << 20))
        if not more:
            raise ConnectionError("the launcher has gone")
        texts.append(more)
        missing -= len(more)
    return LaunchedCall(b"".join(texts).split(b"\0")[:-1], argument_count, mask, _DESCRIPTORS.unpack(ancillary[0][2]))


def _become(request: LaunchedCall, errors: str) -> None:
    """Have what the launcher's process has."""
    _put_in_place(request.descriptors[:3])
    os.fchdir(request.descriptors[3])
    for descriptor in request.descriptors:
        os.close(descriptor)
    os.umask(request.mask)
    be_known_as(request.arguments[0])
    for name in [name for name in os.environb if name not in request.environment]:
        del os.environb[name]
    os.environb.update(request.environment)
    time.tzset()
    sys.argv = request.arguments
    sys.stdin = io.TextIOWrapper(io.BufferedReader(CallerInput(0, closefd=False)), encoding="utf-8", errors=errors)
    sys.stdout = _stream(1, "w", errors)
    sys.stderr = _stream(2, "w", "backslashreplace", 1)


def let_go() -> None:
    """Keep no stream and no directory: a caller may wait for the end of what it reads, or want to unmount it."""
    os.chdir("/")
    nowhere = os.open("/dev/null", os.O_RDWR | os.O_CLOEXEC)
    _put_in_place([nowhere] * 3)
    os.close(nowhere)


def _close_all_but(kept: int) -> None:
    """Before the caller goes on; the end of this process may take a moment longer."""
    for name in os.listdir("/proc/self/fd"):
        if int(name) > 2 and int(name) != kept:
            with suppress(OSError):  # one was that of the list itself
                os.close(int(name))


def _run(tool: Main) -> int:
    """The exit code that a process would have had. Raises NotAlike where another one has to do it."""
    try:
        code = tool()
    except frame.OwnProcessNeeded:
        raise NotAlike from None
    except SystemExit as ended:
        if isinstance(ended.code, str):
            sys.stderr.write(f"{ended.code}\n")
        code = ended.code if isinstance(ended.code, int) else int(ended.code is not None)
    except Exception:
        sys.excepthook(*sys.exc_info())
        code = 1
    try:
        sys.stdout.flush()
        sys.stderr.flush()
    except (OSError, ValueError) as error:
        with suppress(OSError, ValueError):
            sys.stderr.write(f"{sys.argv[0]}: not all of the answer could be written: {error}\n")
        return _UNFLUSHED
    return code


def _put_in_place(descriptors: list[int] | tuple[int, ...]) -> None:
    for standard, descriptor in enumerate(descriptors):
        os.dup2(descriptor, standard)


def _error_handler(environment: dict[bytes, bytes]) -> str:
    """What Python does about bytes that are no text (PEP 538, 540). Raises NotAlike where text is not UTF-8."""
    locale = next((value for name in (b"LC_ALL", b"LC_CTYPE", b"LANG") if (value := environment.get(name))), b"C")
    if locale in (b"C", b"POSIX"):
        return "surrogateescape"
    if locale.lower().replace(b"-", b"").partition(b".")[2] != b"utf8":
        raise NotAlike
    return "surrogateescape" if locale.startswith(b"C.") else "strict"


class CallerInput(io.FileIO):
    """Standard input. What never ends is read piece by piece, since between the pieces alone a signal is heard."""

    def readall(self) -> bytes:
        """All that is left."""
        pieces = []
        while piece := self.read(_PIECE):
            pieces.append(piece)
        return b"".join(pieces)


def _stream(descriptor: int, mode: str, errors: str, buffering: int = -1) -> TextIO:
    return open(descriptor, mode, buffering, encoding="utf-8", errors=errors, closefd=False)  # type: ignore[return-value]


_watched: socket.socket | None = None


def _watch(connection: socket.socket | None) -> None:
    """Have the kernel tell what the launcher says, until None is watched."""
    global _watched
    _watched = connection
    if connection is not None:
        signal.signal(signal.SIGIO, _heard)
        fcntl.fcntl(connection.fileno(), fcntl.F_SETOWN, os.getpid())
        fcntl.fcntl(connection.fileno(), fcntl.F_SETFL, os.O_ASYNC)
        _heard()  # what it said before


def _heard(*_signal: object) -> None:
    """Pass on to this process, and to what the tool has started, the signals that the launcher got."""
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
