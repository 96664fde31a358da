"""Run calls that can hang on a failed server or disk in a child process, with a timeout."""

import contextlib
import os
import select
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ipc.files.descriptors import redirect_to_null

_READ_BYTES = 65536


@dataclass(frozen=True, slots=True)
class CommandExit:
    """The exit status and output of a command."""

    code: int | None
    """The exit status, or None if the command timed out."""
    output: str
    """Standard output and standard error, combined."""


def call_in_child(question: Callable[[], str], limit_s: float) -> str | None:
    """Call a function in a child process and return its result, or None if it times out or raises OSError.

    A child that hangs is killed but not waited for, so that even an unkillable child cannot block the caller.
    """
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        _run_child(question, reader, writer)
    os.close(writer)
    try:
        data = _read_all(reader, time.monotonic() + limit_s)
    finally:
        os.close(reader)
        with contextlib.suppress(ProcessLookupError):
            os.kill(child, signal.SIGKILL)
        with contextlib.suppress(ChildProcessError):
            os.waitpid(child, 0 if data is not None else os.WNOHANG)
    # The leading byte distinguishes an empty result from no result.
    return data[1:].decode("utf-8", "surrogateescape") if data else None


def run(command: Sequence[str], limit_s: float) -> CommandExit:
    """Run a command with a timeout. Raise FileNotFoundError if it is not installed."""
    with contextlib.ExitStack() as stack:
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True
        )
        assert process.stdout is not None
        stack.callback(process.stdout.close)
        data = _read_all(process.stdout.fileno(), time.monotonic() + limit_s)
        if data is None:
            process.kill()
            process.poll()
            return CommandExit(None, "")
        return CommandExit(process.wait(), data.decode("utf-8", "replace"))


def _run_child(question: Callable[[], str], reader: int, writer: int) -> None:
    """In the child process, call the function, write its result to the pipe and exit.

    The child first releases its inherited standard streams. Otherwise, a process that reads the agent's output would
    block if the child hangs.
    """
    try:
        os.close(reader)
        redirect_to_null(0, 1, 2)
        os.setsid()
        data = b"+" + question().encode("utf-8", "surrogateescape")
        while data:
            data = data[os.write(writer, data) :]
    except OSError:
        pass
    finally:
        os._exit(0)


def _read_all(source: int, deadline: float) -> bytes | None:
    """Read a file descriptor until end of file. Return None if the deadline passes first."""
    chunks: list[bytes] = []
    while True:
        if not select.select([source], [], [], max(0.0, deadline - time.monotonic()))[0]:
            return None
        chunk = os.read(source, _READ_BYTES)
        if not chunk:
            return b"".join(chunks)
        chunks.append(chunk)
