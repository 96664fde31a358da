"""Calls that may hang in the kernel, on a dead server or disk: made in a process that can be given up."""

import contextlib
import os
import select
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

_READ_BYTES = 65536


@dataclass(frozen=True, slots=True)
class CommandEnded:
    """How a command ended."""

    code: int | None
    """None: it did not end in time."""
    output: str
    """What it said, errors included."""


def answer(question: Callable[[], str], limit_s: float) -> str | None:
    """What the question answers within this time, asked in a child; None when nothing comes or it fails by OSError.

    A child that hangs is killed and not waited for: where not even that ends it, it is no longer in our way.
    """
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        _tell(question, reader, writer)
    os.close(writer)
    try:
        data = _read_all(reader, time.monotonic() + limit_s)
    finally:
        os.close(reader)
        with contextlib.suppress(ProcessLookupError):
            os.kill(child, signal.SIGKILL)
        with contextlib.suppress(ChildProcessError):
            os.waitpid(child, 0 if data is not None else os.WNOHANG)
    # the first byte says that there is an answer, which may be empty
    return data[1:].decode("utf-8", "surrogateescape") if data else None


def run(command: Sequence[str], limit_s: float) -> CommandEnded:
    """Run a command that may hang. Raises FileNotFoundError where it is not installed."""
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
            return CommandEnded(None, "")
        return CommandEnded(process.wait(), data.decode("utf-8", "replace"))


def _tell(question: Callable[[], str], reader: int, writer: int) -> None:
    """The child's part: it holds nothing that others wait for, and never returns."""
    try:
        os.close(reader)
        null = os.open(os.devnull, os.O_RDWR)
        for number in range(3):
            os.dup2(null, number)
        os.setsid()
        data = b"+" + question().encode("utf-8", "surrogateescape")
        while data:
            data = data[os.write(writer, data) :]
    except OSError:
        pass
    finally:
        os._exit(0)


def _read_all(source: int, deadline: float) -> bytes | None:
    """Everything up to the end; None when that does not come in time."""
    chunks: list[bytes] = []
    while True:
        if not select.select([source], [], [], max(0.0, deadline - time.monotonic()))[0]:
            return None
        chunk = os.read(source, _READ_BYTES)
        if not chunk:
            return b"".join(chunks)
        chunks.append(chunk)
