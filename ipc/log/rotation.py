"""Redirect the daemons' standard output and standard error to a log file, and reopen it after log rotation.

On SIGHUP, `heartbeat` reopens the file in a thread. Only then does it forward the signal to its children, which do the
same for their workers. The children therefore never create the file, which could block on a stalled disk.
Children start with SIGHUP blocked, so that an early signal is deferred instead of killing them.
"""

import contextlib
import os
import signal
from collections.abc import Callable, Iterator
from pathlib import Path

OUTPUT_VARIABLE = "PACEKEEPER_OUTPUT"
"""The environment variable that names a child's log file."""
_APPEND = os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC | os.O_NOCTTY


def open_output(path: Path) -> int:
    """Open a log file for appending and return its descriptor. Raises OSError."""
    try:
        return os.open(path, _APPEND)  # On a frozen file system, O_CREAT blocks even if the file exists.
    except FileNotFoundError:
        return os.open(path, _APPEND | os.O_CREAT, 0o640)


def child_output(path: Path) -> int:
    """Return a new descriptor for a child's output: the existing log file, or else this process's standard error."""
    try:
        return os.open(path, _APPEND)
    except OSError:
        return os.dup(2)


def reopen_output(*, worker: bool = False) -> None:
    """Reopen the log file after rotation, and redirect standard output and standard error to it.

    Do nothing if no log file is configured or it cannot be opened. Set `worker` in a process whose standard output is a
    pipe, to redirect only standard error.
    """
    path = os.environ.get(OUTPUT_VARIABLE)
    if not path:
        return
    with contextlib.suppress(OSError):
        descriptor = open_output(Path(path))
        for target in (2,) if worker else (1, 2):
            os.dup2(descriptor, target)
        os.close(descriptor)


def follow_rotation(reopen: Callable[[], None] = reopen_output) -> None:
    """Call `reopen` on every SIGHUP, including a pending one. Call this at startup in the main thread."""
    signal.signal(signal.SIGHUP, lambda _number, _frame: reopen())
    signal.pthread_sigmask(signal.SIG_UNBLOCK, (signal.SIGHUP,))


@contextlib.contextmanager
def sighup_blocked() -> Iterator[None]:
    """Block SIGHUP for the duration of a `with` block.

    A child started in the block inherits this, so log rotation cannot kill it before it has installed its handler with
    `follow_rotation`.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGHUP,))
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
