"""What became of the orders that were given, also those that were given to this process before it was started anew."""

from __future__ import annotations

import os
import time
import zlib
from threading import Lock

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from console.actions.kinds import Order
from ipc import exit_codes
from manage.ground.failure import Failure

JOBS_MAX = 100
"""More are forgotten, the oldest first, and what they changed with them."""
_TOLD_MAX = 200
WORKING, DONE, FAILED = "working", "done", "failed"
_INTERRUPTED = "the console was started anew meanwhile: what came of it is not known here"


class Job(Struct):
    """One order that was given. Times are seconds since the epoch."""

    id: str
    user: str
    order: Order
    title: str
    command: str
    """The line that does the same in a shell; empty where no single one does."""
    began: int
    state: str = WORKING
    """working, done or failed."""
    told: list[str] = field(default_factory=list)
    """What happened meanwhile; where it failed the reason comes last."""
    ended: int | None = None
    back: Order | None = None
    """What takes it back."""
    written: int | None = None
    """When the cluster had taken it; null: it has not. From then on it holds, even where it failed to lead anywhere."""
    is_known: bool = True
    """False: it failed to be followed, and may have led where it was to lead."""
    promised: tuple[str, ...] = ()
    """The resources that were foretold to run."""
    mishaps: list[str] = field(default_factory=list)
    """What nobody had foretold: what failed, what was fenced, what does not run. They are the last of `told`."""
    holds: bool = False
    """What was ordered has not come to be, and the cluster does it as soon as it can."""
    sees_a_part: bool = False
    """Access lists may hide something from its user."""

    def tell(self, sentence: str) -> None:
        """Something has happened."""
        if len(self.told) < _TOLD_MAX and sentence not in self.told[-1:]:
            self.told.append(sentence)


class Change(Struct, frozen=True):
    """A document without its status, before and after what an order did to it alone."""

    before: bytes
    after: bytes


class _Kept(Struct, frozen=True):
    """A job, and its change (empty: none), which is mostly the same text twice."""

    job: Job
    change: bytes = b""


class Jobs:
    """The last ones."""

    def __init__(self, memory: int | None = None) -> None:
        """`memory`: the descriptor of a file that outlives this process and is nobody else's; None: there is none."""
        self._memory = memory
        self._one = Lock()
        self._kept: dict[str, _Kept] = {}
        self._remember()

    def __contains__(self, name: str) -> bool:
        return name in self._kept

    def job(self, name: str, user: str) -> Job:
        """What became of a user's order. Raises Failure where he gave none, or long ago."""
        kept = self._kept.get(name)
        if kept is None or kept.job.user != user:
            text = (
                f"there is no order '{name}': the last {JOBS_MAX} are remembered. What was ordered before still holds"
            )
            raise Failure(exit_codes.NO_SUCH, text)
        # It goes on meanwhile. All else is complete before its state says so, and the state is copied first.
        return replace(kept.job)

    def add(self, job: Job) -> None:
        """From now on it is followed."""
        self._put(_Kept(job))

    def keep(self, job: Job, change: Change) -> None:
        """What a job has changed."""
        self._put(_Kept(job, zlib.compress(msgspec.msgpack.encode(change))))

    def change(self, name: str, user: str) -> Change:
        """What a user's job has changed. Raises Failure where that can't be taken back."""
        job, kept = self.job(name, user), self._kept[name]
        if not kept.change:
            raise Failure(exit_codes.NO_SUCH, f"'{job.title}' has changed nothing that can be taken back")
        return msgspec.msgpack.decode(zlib.decompress(kept.change), type=Change)

    def save(self) -> None:
        """Write down what is known by now."""
        if self._memory is None:
            return
        with self._one:
            data = msgspec.msgpack.encode(list(self._kept.values()))
            os.ftruncate(self._memory, 0)
            os.pwrite(self._memory, data, 0)

    def _put(self, kept: _Kept) -> None:
        with self._one:
            self._kept[kept.job.id] = kept
            for old in list(self._kept)[:-JOBS_MAX]:
                del self._kept[old]
        self.save()

    def _remember(self) -> None:
        """What this process has written in an earlier life."""
        if self._memory is None:
            return
        data = os.pread(self._memory, os.fstat(self._memory).st_size, 0)
        try:
            found = msgspec.msgpack.decode(data, type=list[_Kept]) if data else []
        except msgspec.DecodeError:
            found = []  # it ended while it wrote, or was another version
        for kept in found:
            if kept.job.state == WORKING:
                kept.job.tell(_INTERRUPTED)
                kept.job.state, kept.job.ended, kept.job.is_known = FAILED, int(time.time()), False
            self._kept[kept.job.id] = kept
