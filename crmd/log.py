"""The controller's log. A thread writes it to standard error, so that a slow disk cannot block the controller."""

import contextlib
import os
import queue
import sys
import threading
from datetime import datetime
from typing import TextIO

from ipc.log.record import Level, Note, render
from ipc.log.syslog import FACILITY_VARIABLE, SystemLog

MAX_WAITING = 10_000
"""The maximum number of queued lines. Further lines are counted and dropped."""
_RANK: dict[Level, int] = {"debug": 0, "info": 1, "notice": 2, "warning": 3, "error": 4, "critical": 5}


class NoteLog:
    """Writes log records of level `least` or higher, prefixed with the time, node and process."""

    def __init__(self, least: Level = "notice", out: TextIO | None = None, process: str = "crmd") -> None:
        self._process = process
        self._least = _RANK[least]
        self._node = "-"
        self._out = sys.stderr if out is None else out
        self._lines: queue.Queue[str | None] = queue.Queue(MAX_WAITING)
        self._system = SystemLog(process, os.environ.get(FACILITY_VARIABLE, ""))
        self._left_out = 0
        self._writer = threading.Thread(target=self._write, name="log", daemon=True)
        self._writer.start()

    def configure(self, node: str, debug: int) -> None:
        """Set the node name and debug level once the cluster stack has supplied them."""
        self._node = node
        if debug > 0:
            self._least = _RANK["debug" if debug > 1 else "info"]

    def note(self, note: Note) -> None:
        """Log a record if its level is enabled."""
        if _RANK[note.level] < self._least:
            return
        self._system.send(self._node, note)
        time = datetime.now().astimezone().strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]
        try:
            self._lines.put_nowait(f"{time} {self._node} {self._process}[{os.getpid()}] {render(note)}\n")
        except queue.Full:
            self._left_out += 1

    def close(self) -> None:
        """Flush the queued lines, waiting at most one second."""
        self._lines.put(None)
        self._writer.join(1.0)

    def _write(self) -> None:
        while (line := self._lines.get()) is not None:
            left_out, self._left_out = self._left_out, 0
            if left_out:
                line = f"({left_out} lines were dropped: the log could not be written fast enough)\n{line}"
            with contextlib.suppress(OSError):  # the disk is full; later lines may find room again
                self._out.write(line)
                self._out.flush()
