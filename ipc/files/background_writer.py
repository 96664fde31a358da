"""A bounded queue of disk writes with its own thread, so that a bad disk cannot block a daemon."""

import errno
import threading
from collections import OrderedDict
from collections.abc import Callable, Hashable
from contextlib import suppress

DISK_ERRORS = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EIO})
"""The errors of a full, read-only or failing disk, as opposed to a wrong path or missing permissions."""

Job = Callable[[], object]


class BackgroundWriter:
    """Runs jobs in order in a thread that starts with the first job.

    A job that hangs delays all later ones, so use one writer for each destination. An OSError is ignored.
    """

    def __init__(self, limit: int = 10_000) -> None:
        self._limit = limit
        self._jobs: OrderedDict[Hashable, Job] = OrderedDict()
        self._changed = threading.Condition()
        self._is_busy = False
        self._thread: threading.Thread | None = None

    def submit(self, job: Job, key: Hashable = None) -> bool:
        """Queue a job without blocking. Return False if it was dropped because `limit` jobs are waiting.

        A job with a key is never dropped. It supersedes a waiting job with the same key.
        """
        with self._changed:
            if key is None and len(self._jobs) >= self._limit:
                return False
            self._jobs.pop(key, None)
            self._jobs[object() if key is None else key] = job
            if self._thread is None:
                self._start_thread()
            self._changed.notify_all()
        return True

    def wait(self, timeout_s: float) -> bool:
        """Wait until all jobs have finished, and return whether they have."""
        with self._changed:
            return self._changed.wait_for(lambda: not (self._jobs or self._is_busy), timeout_s)

    def _start_thread(self) -> None:
        self._thread = threading.Thread(target=self._run, name="writer", daemon=True)
        try:
            self._thread.start()
        except RuntimeError:  # The machine is out of processes. The next job tries again.
            self._thread = None

    def _run(self) -> None:
        while True:
            with self._changed:
                self._is_busy = False
                self._changed.notify_all()
                self._changed.wait_for(lambda: self._jobs)
                _, job = self._jobs.popitem(last=False)
                self._is_busy = True
            with suppress(OSError):
                job()
