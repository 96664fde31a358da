"""The heartbeat daemon's log. A separate thread writes it, so that a slow disk cannot delay heartbeats."""

from collections.abc import Callable
from pathlib import Path

from ipc.log.log_file import LogFile, log_line
from ipc.log.record import Level, Note
from ipc.log.rotation import child_output
from ipc.log.syslog import SystemLog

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
        self._least = _RANK["notice"]
        self._node = node
        self._system = SystemLog("heartbeat", facility or "")
        self._has_logfile = logfile is not None
        self._main = LogFile(self._children)
        self._debug = None if debugfile is None else LogFile(debugfile)
        self._files = [file for file in (self._main, self._debug) if file is not None]
        for file in self._files:
            file.check()

    def set_debug(self, level: int) -> None:
        """Set the verbosity from the `debug` directive of ha.cf."""
        self._least = _RANK["debug" if level > 1 else "info" if level > 0 else "notice"]

    def note(self, note: Note) -> None:
        """Queue a log record without blocking."""
        if _RANK[note.level] >= self._least:
            self._system.send(self._node, note)
            if self._has_logfile:
                self._main.write(log_line(self._node, "heartbeat", note))
        if self._debug is not None:
            self._debug.write(log_line(self._node, "heartbeat", note))

    def reopen(self, then: Callable[[], object] = lambda: None) -> None:
        """Reopen the log files after log rotation. Another thread calls `then` once the children's file exists."""
        self._main.reopen(then)
        if self._debug is not None:
            self._debug.reopen()

    @property
    def children(self) -> Path:
        """The file that receives the standard output and standard error of child processes."""
        return self._children

    def children_output(self) -> int:
        """Open a descriptor for a child process's standard output and standard error. Raises OSError."""
        return child_output(self._children)

    def close(self) -> None:
        """Flush the queued lines, waiting at most one second for each file."""
        for file in self._files:
            file.flush()

    def close_before_reset(self) -> None:
        """Flush the main log, waiting only briefly."""
        (self._main if self._has_logfile else self._files[-1]).flush_before_reset()
