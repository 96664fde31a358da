"""The controller's log. A thread writes it to standard error, so that a slow disk cannot block the controller."""

import os
from collections.abc import Callable

from ipc.log.log_file import LogFile, log_line
from ipc.log.record import Level, Note
from ipc.log.syslog import FACILITY_VARIABLE, SystemLog

_RANK: dict[Level, int] = {"debug": 0, "info": 1, "notice": 2, "warning": 3, "error": 4, "critical": 5}


class NoteLog:
    """Writes log records of level `least` or higher, prefixed with the time, node and process."""

    def __init__(self, least: Level = "notice", out: LogFile | None = None, process: str = "crmd") -> None:
        self._process = process
        self._least = _RANK[least]
        self._node = "-"
        self._out = out or LogFile()
        self._system = SystemLog(process, os.environ.get(FACILITY_VARIABLE, ""))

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
        self._out.write(log_line(self._node, self._process, note))

    def reopen(self, then: Callable[[], object]) -> None:
        """See `LogFile.reopen`."""
        self._out.reopen(then)

    def close(self) -> None:
        """Flush the queued lines, waiting at most one second."""
        self._out.flush()
