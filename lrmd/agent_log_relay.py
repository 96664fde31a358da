"""Copies the agents' log messages from spool files in the run directory to the cluster log.

Agents append to the files that HA_LOGFILE and HA_DEBUGLOG name. With the real log, a stalled disk would block every
start and stop. Unlike a pipe, a spool file also accepts messages while no executor is running.
"""

import ctypes
import os
from contextlib import suppress
from pathlib import Path

from ipc.files.background_writer import BackgroundWriter
from ipc.log.log_file import LogFile
from lrmd.agent_log_errors import TAIL_BYTES

_SPOOLS = {"HA_LOGFILE": "agents.log", "HA_DEBUGLOG": "agents.debug"}
_COPY_BYTES_MAX = 1024 * 1024
_LINE_BYTES_MAX = 8192
_PUNCH_HOLE_KEEP_SIZE = 0x3


class AgentLogRelay:
    """Redirects the log variables in the agents' environment to spool files, and empties those files."""

    def __init__(self, run: Path, environment: dict[str, str]) -> None:
        self._environment = environment
        self._logs: dict[str, str] = {}
        self._spools: dict[str, _Spool] = {}
        for variable, name in _SPOOLS.items():
            log = environment.get(variable, "")
            if log and not log.startswith("/dev/"):
                with suppress(OSError):
                    self._spools[log] = self._spools.get(log) or _Spool(run / name, Path(log))
                    self._logs[variable] = log
        self.set_enabled(True)

    def set_enabled(self, is_enabled: bool) -> None:
        """Give new agents the spool files, or the real log while the run directory is bad."""
        for variable, log in self._logs.items():
            self._environment[variable] = str(self._spools[log].path) if is_enabled else log

    def copy(self) -> None:
        """Queue the new messages for the log."""
        for spool in self._spools.values():
            with suppress(OSError):
                spool.copy()

    def reopen(self) -> None:
        """Reopen the log after log rotation."""
        for spool in self._spools.values():
            spool.log.reopen()

    def flush(self) -> None:
        """Copy the new messages, and wait a limited time until they are written."""
        self.copy()
        for spool in self._spools.values():
            spool.log.flush()


class _Spool:
    def __init__(self, path: Path, log: Path) -> None:
        self.path = path
        self.log = LogFile(log)
        self._descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o640)
        self._copied = os.fstat(self._descriptor).st_size
        self._cleaner = BackgroundWriter()

    def copy(self) -> None:
        size = os.fstat(self._descriptor).st_size
        if size == self._copied:
            return
        start = self._copied if size > self._copied else 0  # An agent may have truncated the file.
        if size - start > _COPY_BYTES_MAX:
            self.log.write(b"(%d bytes of agent messages were dropped)\n" % (size - start - _COPY_BYTES_MAX))
            start = size - _COPY_BYTES_MAX
        self._copied = size
        for line in os.pread(self._descriptor, size - start, start).splitlines(keepends=True):
            for offset in range(0, len(line), _LINE_BYTES_MAX):
                self.log.write(line[offset : offset + _LINE_BYTES_MAX])
        if size > TAIL_BYTES:
            self._cleaner.submit(self._free_space, "free")

    def _free_space(self) -> None:
        """Free the copied part, except for the tail that explains failures. Truncating could lose a new message."""
        length = ctypes.c_int64(self._copied - TAIL_BYTES)
        ctypes.CDLL(None).fallocate64(self._descriptor, _PUNCH_HOLE_KEEP_SIZE, ctypes.c_int64(0), length)
