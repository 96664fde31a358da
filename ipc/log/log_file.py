"""Log output that never blocks the daemon."""

import fcntl
import os
import stat
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from ipc.files.background_writer import DISK_ERRORS, BackgroundWriter
from ipc.log.record import Note, render
from ipc.log.rotation import open_output

WAITING_MAX = 10_000
"""The maximum number of queued lines. Further lines are counted and dropped."""
_STANDARD_ERROR = 2


def log_line(node: str, process: str, note: Note) -> bytes:
    """Format a record with the current time, the node and the process."""
    time = datetime.now().astimezone().strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]
    return f"{time} {node} {process}[{os.getpid()}] {render(note)}\n".encode(errors="replace")


class LogFile:
    """Appends lines to a file in the background, or to standard error if there is no path.

    If lines were lost, their number precedes the next line that can be written.
    """

    def __init__(self, path: Path | None = None) -> None:
        self._path = path
        self._descriptor = _STANDARD_ERROR if path is None else None
        self._writer = BackgroundWriter(WAITING_MAX)
        self._dropped = 0
        """The lines that did not fit into the queue since the last line that did."""
        self._lost = 0
        """The lost lines that the writer's thread has yet to report."""

    def check(self) -> None:
        """Create the file at startup. Raise OSError for a wrong path or missing permissions, but not for a bad disk."""
        errors = []

        def attempt() -> None:
            try:
                self._open()
            except OSError as error:
                errors.append(error)

        self._writer.submit(attempt)
        self.flush()
        if errors and errors[0].errno not in DISK_ERRORS:
            raise errors[0]

    def write(self, line: bytes) -> None:
        """Queue a line."""
        dropped = self._dropped
        self._dropped = 0 if self._writer.submit(lambda: self._append(line, dropped)) else dropped + 1

    def reopen(self, then: Callable[[], object] = lambda: None) -> None:
        """Reopen the file after log rotation. If that succeeds, call `then` in the writer's thread."""

        def reopen() -> None:
            self._open()
            with suppress(RuntimeError):  # The event loop to which `then` reports has closed.
                then()

        self._writer.submit(reopen, "reopen")

    def flush(self, timeout_s: float = 1.0) -> None:
        """Wait a limited time until the queued lines are written."""
        self._writer.wait(timeout_s)

    def flush_before_reset(self) -> None:
        """Flush only briefly, because other nodes may be about to start this node's resources.

        A hung disk, as after storage fencing, costs 30 ms. The wait is split into steps, so that the writer still gets
        a turn on an overloaded machine.
        """
        for _ in range(15):
            self.flush(0.002)

    def _open(self) -> int:
        if self._path is None:
            return _STANDARD_ERROR
        old, self._descriptor = self._descriptor, open_output(self._path)
        if old is not None:
            os.close(old)
        return self._descriptor

    def _append(self, line: bytes, dropped: int) -> None:
        self._lost += dropped
        if self._lost:
            line = b"(%d lines were dropped because the log could not be written)\n%s" % (self._lost, line)
        try:
            descriptor = self._open() if self._descriptor is None else self._descriptor
            while line:
                line = line[_write(descriptor, line) :]
            self._lost = 0
        except OSError:
            self._lost += 1


def _write(descriptor: int, data: bytes) -> int:
    """Append data without locking the file position, which child processes share and Python reads at startup.

    A stalled write(2) holds that lock. With O_APPEND, Linux's pwrite(2) appends whatever the offset is.
    """
    if fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_APPEND and stat.S_ISREG(os.fstat(descriptor).st_mode):
        return os.pwrite(descriptor, data, 0)
    return os.write(descriptor, data)
