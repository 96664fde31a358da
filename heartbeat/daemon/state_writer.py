"""Writes the heartbeat daemon's state file in the background, and reports the results as events."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from heartbeat.daemon.state_file import write_state
from heartbeat.events import Persist, Persisted, PersistFailed
from ipc.files.background_writer import BackgroundWriter
from ipc.files.descriptors import sync_directory

OVERDUE_S = 10.0
CLOSE_S = 5.0


class StateWriter:
    """Writes the newest requested state. A write that is overdue counts as failed until it completes."""

    def __init__(self, directory: Path, report: Callable[[Persisted | PersistFailed], None]) -> None:
        self._directory = directory
        self._report = report
        self._writer = BackgroundWriter()
        self._written = 0
        self._has_failed = False

    def write(self, request: Persist) -> None:
        """Queue a write. Requires a running event loop."""
        loop = asyncio.get_running_loop()

        def write() -> None:
            event = self._write(request)
            with suppress(RuntimeError):  # The event loop has closed.
                loop.call_soon_threadsafe(self._report, event)

        if self._written:  # A failure of the first write ends the daemon, and disks are slow during a boot.
            loop.call_later(OVERDUE_S, self._check, request.token)
        self._writer.submit(write, "state")

    def close(self) -> None:
        """Wait a limited time for the pending write."""
        self._writer.wait(CLOSE_S)

    def _check(self, token: int) -> None:
        if token > self._written and not self._writer.wait(0):
            self._report(PersistFailed(token, f"{self._directory}: the disk is not responding"))

    def _write(self, request: Persist) -> Persisted | PersistFailed:
        try:
            if self._has_failed:  # After an unsynced swap, the disk may still have the spare file as the state file.
                sync_directory(self._directory)
            write_state(self._directory, request.state)
        except OSError as error:
            self._has_failed = True
            return PersistFailed(request.token, f"{self._directory}: {error.strerror}")
        self._written, self._has_failed = request.token, False
        return Persisted(request.token)
