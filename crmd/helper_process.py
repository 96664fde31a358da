"""Runs a helper process that exits when its standard input closes, and therefore together with the controller."""

from __future__ import annotations

import asyncio
import contextlib
import signal
from collections.abc import Sequence

from ipc.log.rotation import sighup_blocked


class HelperProcess:
    """Runs one child process at a time, and makes the child reopen its log file when the logs are rotated."""

    def __init__(self) -> None:
        self._process: asyncio.subprocess.Process | None = None

    async def run(self, command: Sequence[str]) -> int:
        """Run the command and return its exit code. Cancellation kills it. Raise `OSError` if it cannot be started."""
        with sighup_blocked():
            process = await asyncio.create_subprocess_exec(*command, stdin=asyncio.subprocess.PIPE)
        self._process = process
        try:
            return await process.wait()
        finally:
            self._process = None
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()

    def reopen_logs(self) -> None:
        """Make the process reopen its log file after rotation."""
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                self._process.send_signal(signal.SIGHUP)
