"""Applies changes to ha.cf and authkeys on all members, one change at a time.

A dry run comes first. The change is applied only if it succeeds on every member and the members can still communicate
afterwards: no node may use a key that another node lacks.
"""

from __future__ import annotations

from collections import deque

from crmd.dc.join import Join
from crmd.dc.outbox import DcOutbox
from crmd.messages import ChangeFiles, Failed, FilesChanged, NodeFiles
from crmd.peer_messages import FilesOrder, Forward, ForwardAnswer, Term
from crmd.recorded.cib_view import CibView
from crmd.timers import Timer, TimerOwner
from heartbeat.config.key_compatibility import ADVICE, accepts, key_conflicts
from heartbeat.file_changes import ReloadResult, TakeFiles
from ipc import exit_codes
from ipc.time_units import Milliseconds

FILES_TIMER = Timer(TimerOwner.DC, "files")
ANSWER_MS = 60_000
"""How long to wait for a member. It allows for slow resolution of the host names in ha.cf."""
NOT_ALL = (
    "cannot change ha.cf or authkeys online, because not all members have joined the DC",
    ("check 'crm status' and try again, or edit the files on each node and perform a rolling restart",),
)
"""The error message and advice for a cluster in which some member cannot receive the change."""


class FileChanges:
    """Queues changes to ha.cf and authkeys, and rolls each one out to all members."""

    def __init__(self, outbox: DcOutbox, term: Term, cib: CibView, join: Join) -> None:
        self._outbox = outbox
        self._term = term
        self._cib = cib
        self._join = join
        self._queue: deque[tuple[str, int, ChangeFiles]] = deque()
        """The queued changes. The first one is in progress."""
        self._number = 0
        self._trial = True
        self._answers: dict[str, ReloadResult | None] = {}
        """Each member's reply, or None while it is outstanding."""

    def submit(self, origin: str, message: Forward, request: ChangeFiles, now: Milliseconds) -> None:
        """Queue a client's change to ha.cf or authkeys, and start it if no other change is in progress."""
        self._queue.append((origin, message.number, request))
        if len(self._queue) == 1:
            self._begin(now)

    def _begin(self, now: Milliseconds) -> None:
        while self._queue:
            if self._join.all_reported:
                self._send_to_members(now, trial=True)
                return
            self._refuse(*NOT_ALL)

    def _send_to_members(self, now: Milliseconds, *, trial: bool) -> None:
        _, _, request = self._queue[0]
        self._number += 1
        self._trial = trial
        self._answers = {entry.member.name: None for entry in self._join.members}
        for name in self._answers:
            self._outbox.send(name, FilesOrder(self._term, TakeFiles(self._number, request.change, trial)))
        self._outbox.timer(FILES_TIMER, now + ANSWER_MS)

    def on_reply(self, sender: str, taken: ReloadResult, now: Milliseconds) -> None:
        """Record a member's result for the current change to ha.cf or authkeys, or for its dry run."""
        if taken.number == self._number and self._answers.get(sender, taken) is None:
            self._answers[sender] = taken
            self._advance(now)

    def member_unavailable(self, name: str, now: Milliseconds) -> None:
        """Mark the current change to ha.cf or authkeys as failed on a member whose controller exited before
        replying.
        """
        if name in self._answers and self._answers[name] is None:
            text = "the controller exited before it replied"
            self._answers[name] = ReloadResult(self._number, ok=False, problems=(text,))
            self._advance(now)

    def expired(self, now: Milliseconds) -> None:
        """Mark the current change to ha.cf or authkeys as failed on each member that has not replied in time."""
        late = ReloadResult(self._number, ok=False, problems=(f"no reply within {ANSWER_MS // 1000} s",))
        self._answers = {name: taken or late for name, taken in self._answers.items()}
        self._advance(now)

    def _advance(self, now: Milliseconds) -> None:
        answers = {name: taken for name, taken in self._answers.items() if taken is not None}
        if not self._queue or len(answers) < len(self._answers):
            return
        self._outbox.cancel(FILES_TIMER)
        _, _, request = self._queue[0]
        if self._trial and not request.trial:
            wrong = [text for name, taken in answers.items() if not taken.ok for text in _member_errors(name, taken)]
            if wrong or (wrong := _missing_keys(answers) or _unsafe_switch(answers)):
                self._refuse(
                    "no files were changed, because the change cannot be applied on every member", tuple(wrong)
                )
                self._begin(now)
            else:
                self._send_to_members(now, trial=False)
            return
        members = tuple(NodeFiles(name, taken) for name, taken in answers.items())
        off = tuple(name for name in self._cib.node_names() if name not in answers)
        self._answer(FilesChanged(0, members, off))
        self._begin(now)

    def _refuse(self, text: str, details: tuple[str, ...] = ()) -> None:
        self._answer(Failed(0, exit_codes.UNAVAILABLE, text, details))

    def _answer(self, reply: FilesChanged | Failed) -> None:
        origin, number, _ = self._queue.popleft()
        self._answers = {}
        self._outbox.send(origin, ForwardAnswer(number, reply))


def _member_errors(name: str, taken: ReloadResult) -> list[str]:
    return [f"{name}: {problem}" for problem in taken.problems]


def _unsafe_switch(answers: dict[str, ReloadResult]) -> list[str]:
    return [f"{conflict}: {ADVICE}" for conflict in key_conflicts(answers).values()]


def _missing_keys(answers: dict[str, ReloadResult]) -> list[str]:
    """Return an error for each member that would use a key from authkeys that other members lack.

    The check is needed even for a change to ha.cf alone. Every change makes the members reload both files, which also
    activates any manual edits.
    """
    keys = {name: taken.keys for name, taken in answers.items() if taken.keys is not None}
    problems = []
    for name, own in keys.items():
        without = [other for other, theirs in keys.items() if not accepts(theirs, own)]
        if without:
            problems.append(
                f"{name} would use key {own.sealing} in authkeys, but that key would be missing on {', '.join(without)}"
            )
    return problems
