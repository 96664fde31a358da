"""The heartbeat daemon's log. A separate thread writes it, so that a slow disk cannot delay heartbeats."""

import contextlib
import os
import queue
import threading
from datetime import datetime
from pathlib import Path

from ipc.log.record import Level, Note, render
from ipc.log.rotation import open_output
from ipc.log.syslog import SystemLog

WAITING_MAX = 10_000
"""The maximum number of queued log lines. Further lines are counted and dropped."""

_RANK: dict[Level, int] = {"debug": 0, "info": 1, "notice": 2, "warning": 3, "error": 4, "critical": 5}


class Log:
    """The heartbeat daemon's log.

    By default it writes records of level `notice` and above. Debug level 1 adds `info`, and level 2 adds `debug`.
    """

    def __init__(
        self, node: str, logfile: Path | None, debugfile: Path | None, facility: str | None, children: Path
    ) -> None:
        """Open the daemon's log files.

        If `logfile` is not set, the output of child processes goes to the file named by `children`. Raises OSError.
        """
        self._children = logfile or children
        self._process = f"{node} heartbeat[{os.getpid()}]"
        self._least = _RANK["notice"]
        self._paths = (logfile, debugfile)
        self._files = [None if path is None else open_output(path) for path in self._paths]
        self._node = node
        self._system = SystemLog("heartbeat", facility or "")
        self._lines: queue.SimpleQueue[tuple[Note, str] | None] = queue.SimpleQueue()
        self._left_out = 0
        self._writer = threading.Thread(target=self._write, name="log", daemon=True)
        self._writer.start()

    def set_debug(self, level: int) -> None:
        """Set the verbosity from the `debug` directive of ha.cf."""
        self._least = _RANK["debug" if level > 1 else "info" if level > 0 else "notice"]

    def note(self, note: Note) -> None:
        """Queue a log record without blocking."""
        shown = _RANK[note.level] >= self._least
        if not shown and self._files[1] is None:
            return
        if self._lines.qsize() >= WAITING_MAX:
            self._left_out += 1
            return
        time = datetime.now().astimezone().strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]
        self._lines.put((note, f"{time} {self._process} {render(note)}\n"))

    def reopen(self) -> None:
        """Reopen the log files after log rotation."""
        for index, path in enumerate(self._paths):
            old = self._files[index]
            if path is not None and old is not None:
                with contextlib.suppress(OSError):
                    self._files[index] = open_output(path)
                    os.close(old)

    @property
    def children(self) -> Path:
        """The file that receives the standard output and standard error of child processes."""
        return self._children

    def children_output(self) -> int:
        """Open a descriptor for a child process's standard output and standard error. Raises OSError."""
        return open_output(self._children)

    def close(self) -> None:
        """Flush the queued lines, waiting at most one second."""
        self._lines.put(None)
        self._writer.join(1.0)

    def close_before_reset(self) -> None:
        """Flush the queued lines, waiting only briefly because other nodes may be about to start this node's resources.

        A hung disk, as after storage fencing, costs 30 ms. The wait is split into steps, so that the writer still gets
        a turn on an overloaded machine.
        """
        self._lines.put(None)
        for _ in range(15):
            self._writer.join(0.002)

    def _write(self) -> None:
        while (item := self._lines.get()) is not None:
            note, line = item
            left_out, self._left_out = self._left_out, 0
            if left_out:
                line = f"({left_out} lines were left out: the log could not be written fast enough)\n{line}"
            data = line.encode(errors="replace")
            logfile, debugfile = self._files
            shown = _RANK[note.level] >= self._least
            for file in (logfile if shown else None, debugfile):
                if file is not None:
                    with contextlib.suppress(OSError):
                        os.write(file, data)
            if shown:
                self._system.send(self._node, note)
