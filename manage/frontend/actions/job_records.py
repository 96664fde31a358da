"""The records of recent console actions. They survive a restart of the web process."""

from __future__ import annotations

import os
import time
import zlib
from threading import Lock

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.configuration.versions.recorded_changes import RecordedChange
from manage.frontend.actions.definitions import Order

JOBS_MAX = 100
"""The number of jobs to keep. Older jobs are dropped together with their undo data."""
_TOLD_MAX = 200
WORKING, DONE, FAILED = "working", "done", "failed"
_INTERRUPTED = "the console restarted while the action was running, so the result is unknown"


class Job(Struct):
    """The progress and result of a confirmed action. Times are in seconds since the epoch."""

    id: str
    user: str
    order: Order
    title: str
    command: str
    """The equivalent shell command. Empty if there is no single command."""
    began: int
    state: str = WORKING
    """The job state: working, done or failed."""
    told: list[str] = field(default_factory=list)
    """Progress messages. If the job failed, the last message is the reason."""
    ended: int | None = None
    back: Order | None = None
    """The action that undoes this job."""
    written: int | None = None
    """When the cluster accepted the request, or null. An accepted request stays in effect even if the job fails."""
    is_known: bool = True
    """False if the console lost track of the job. The action may still have succeeded."""
    promised: tuple[str, ...] = ()
    """The resources that the preview predicted to be running."""
    mishaps: list[str] = field(default_factory=list)
    """Unexpected failures, fencing and stopped resources. These messages also appear at the end of `told`."""
    holds: bool = False
    """Whether the requested state is still pending. The cluster applies it as soon as it can."""
    sees_a_part: bool = False
    """Whether an ACL may hide part of the cluster from the job's user."""

    def add_message(self, sentence: str) -> None:
        """Append a progress message, unless it repeats the previous one or the limit is reached."""
        if len(self.told) < _TOLD_MAX and sentence not in self.told[-1:]:
            self.told.append(sentence)


class _StoredJob(Struct, frozen=True):
    """A stored job with its compressed `RecordedChange`, which is empty if the job changed no configuration."""

    job: Job
    change: bytes = b""


class Jobs:
    """A thread-safe store of the most recent jobs."""

    def __init__(self, memory: int | None = None) -> None:
        """Create the store of recent console jobs.

        `memory` is the optional descriptor of a private file that preserves the jobs when this process restarts. Any
        jobs in that file are loaded.
        """
        self._memory = memory
        self._one = Lock()
        self._kept: dict[str, _StoredJob] = {}
        self._load()

    def __contains__(self, name: str) -> bool:
        return name in self._kept

    def job(self, name: str, user: str) -> Job:
        """Return a copy of a job. Raise Failure if it is unknown or belongs to another user."""
        kept = self._kept.get(name)
        if kept is None or kept.job.user != user:
            text = f"there is no job '{name}': only the last {JOBS_MAX} are kept. Earlier actions remain in effect"
            raise Failure(exit_codes.NO_SUCH, text)
        # The job may still be running. Its state is written last and copied first, so a finished copy is complete.
        return replace(kept.job)

    def add(self, job: Job) -> None:
        self._put(_StoredJob(job))

    def keep(self, job: Job, change: RecordedChange) -> None:
        """Store the configuration change of a job for undo."""
        self._put(_StoredJob(job, zlib.compress(msgspec.msgpack.encode(change))))

    def change(self, name: str, user: str) -> RecordedChange:
        """Return the configuration change of a user's job. Raise Failure if there is nothing to undo."""
        job, kept = self.job(name, user), self._kept[name]
        if not kept.change:
            raise Failure(exit_codes.NO_SUCH, f"'{job.title}' made no change that can be undone")
        return msgspec.msgpack.decode(zlib.decompress(kept.change), type=RecordedChange)

    def save(self) -> None:
        """Write all jobs to the backing file, if there is one."""
        if self._memory is None:
            return
        with self._one:
            data = msgspec.msgpack.encode(list(self._kept.values()))
            os.ftruncate(self._memory, 0)
            os.pwrite(self._memory, data, 0)

    def _put(self, kept: _StoredJob) -> None:
        with self._one:
            self._kept[kept.job.id] = kept
            for old in list(self._kept)[:-JOBS_MAX]:
                del self._kept[old]
        self.save()

    def _load(self) -> None:
        """Load the jobs that were saved before the console's web server restarted.

        Mark the result of each unfinished job as unknown.
        """
        if self._memory is None:
            return
        data = os.pread(self._memory, os.fstat(self._memory).st_size, 0)
        try:
            found = msgspec.msgpack.decode(data, type=list[_StoredJob]) if data else []
        except msgspec.DecodeError:
            found = []  # The write was interrupted, or another version made it.
        for kept in found:
            if kept.job.state == WORKING:
                kept.job.add_message(_INTERRUPTED)
                kept.job.state, kept.job.ended, kept.job.is_known = FAILED, int(time.time()), False
            self._kept[kept.job.id] = kept
