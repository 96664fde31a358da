"""Writes that should be complete before a daemon continues, but must not stop it if the file system is bad."""

import errno
import os
import re
from collections.abc import Hashable
from contextlib import suppress
from pathlib import Path

from ipc.files.background_writer import BackgroundWriter, Job

WAIT_S = 2.0


class DirectoryWriter:
    """Performs the writes to one directory in order, and waits a limited time for them.

    A stall costs `wait_s` once. Later writes are only queued, until the file system has caught up.
    """

    def __init__(self, directory: Path, wait_s: float = WAIT_S) -> None:
        self._directory = directory
        self._wait_s = wait_s
        self._background = None if _is_in_memory(directory) else BackgroundWriter()

    @property
    def is_stalled(self) -> bool:
        """Whether a write that timed out is still unfinished."""
        return self._background is not None and not self._background.wait(0)

    def write(self, key: Hashable, job: Job) -> None:
        """Run a job, or raise OSError. A job that timed out runs later, unless one with the same key supersedes it."""
        if self._background is None:  # tmpfs cannot stall, and a thread would slow down every operation.
            job()
            return
        errors: list[Exception] = []

        def attempt() -> None:
            try:
                job()
            except Exception as error:
                errors.append(error)

        was_stalled = self.is_stalled
        self._background.submit(attempt, key)
        if was_stalled or not self._background.wait(self._wait_s):
            raise OSError(errno.ETIMEDOUT, f"the file system of {self._directory} is not responding")
        if errors:
            raise errors[0]


def _is_in_memory(directory: Path) -> bool:
    with suppress(OSError):
        device = os.stat(directory).st_dev
        entry = rb"^\d+ \d+ %d:%d .* - tmpfs " % (os.major(device), os.minor(device))
        return re.search(entry, Path("/proc/self/mountinfo").read_bytes(), re.MULTILINE) is not None
    return False
