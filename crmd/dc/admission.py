"""Who may be given something to run, and that everybody knows of it first.

Two rules, and both are about a node that falls silent later: whoever is DC then must not take it for idle if it is not.

*Every member knows.* What the DC records of the nodes (who takes part, who is given nothing) is in the CIB of every
member before the first order that follows it. Otherwise a DC that is cut off, together with the node to which it has
just given something, would leave others behind whose CIB still says that this node is down or idle.

*Held back.* A member on which nothing runs, and which is to be reset all the same (a device was at it already when the
node came back), is recorded as `join="pending"`, so that the policy engine gives it nothing, probes included. It is let
in when the device has answered, and the node itself after that: the device may have reset this very life, and a dead
node stays in the view for a moment.

That a member has heard something is proven by its answer to a question that was sent after it: messages keep their
order. Members of every release answer this question.
"""

from __future__ import annotations

from collections.abc import Iterable

from cib.requests import Request
from crmd.dc.outbox import DcOutbox
from crmd.dc.resets import Resets
from crmd.messages import QueryNode
from crmd.peer_messages import Forward, Term
from crmd.timers import Timer, Whose
from ipc.units import Milliseconds

GATE_TIMER = Timer(Whose.DC, "gate")
_ROUND_BITS = 32
_QUESTION = Request("query", xpath="/cib/status/heard")
"""About something that is not there, so that the answer is short."""


class Admission:
    """Owns the questions of one term, and who is held back."""

    def __init__(self, outbox: DcOutbox, term: Term, resets: Resets, bound_ms: int) -> None:
        self._outbox = outbox
        self._me = term.dc
        self._resets = resets
        self._bound_ms = bound_ms
        # No answer to a question of an earlier round can be taken for one of this, nor for a tool's.
        self._last = -(term.round << _ROUND_BITS)
        self._awaited: dict[str, int] = {}
        """Members that may not have heard yet what was recorded, with the question that will tell."""
        self._held: dict[str, int] = {}
        """Members that are held back; with the question that tells that they live, once it was asked, else 0."""

    @property
    def open(self) -> bool:
        """Whether orders may go out."""
        return not self._awaited

    @property
    def unheard(self) -> tuple[str, ...]:
        """The members whose answer is missing."""
        return tuple(self._awaited)

    def recorded(self, members: Iterable[str], now: Milliseconds) -> None:
        """The CIB says something new of the nodes: these members have to know before anything is ordered."""
        self._awaited = {name: self._ask(name) for name in members if name != self._me}
        if self._awaited:
            self._outbox.timer(GATE_TIMER, now + self._bound_ms)

    def _ask(self, name: str) -> int:
        self._last -= 1
        self._outbox.say(name, Forward(self._last, QueryNode(0, name, _QUESTION), ""))
        return self._last

    def heard(self, name: str, number: int) -> str:
        """A member answered; returns its name if it was held back and may be let in now, else nothing."""
        # Numbers fall: an answer speaks for all questions before it.
        if number <= self._awaited.get(name, number - 1):
            del self._awaited[name]
        asked = self._held.get(name, 0)
        if not asked or number > asked or self._resets.under_way(name):
            return ""
        del self._held[name]
        return name

    def away(self, name: str) -> None:
        """A member does not take part now; it will join again, or be lost."""
        self._awaited.pop(name, None)
        self._held.pop(name, None)

    def hold(self, name: str) -> None:
        """A member was recorded as one that is given nothing."""
        self._held[name] = 0

    def holds(self, name: str) -> bool:
        """Whether a member is held back because of a reset."""
        return name in self._held

    @property
    def held(self) -> tuple[str, ...]:
        """Who is held back."""
        return tuple(self._held)

    def resets_changed(self) -> None:
        """A fencer has begun or ended something: see who of those that are held back is alive."""
        for name, asked in self._held.items():
            if self._resets.under_way(name):
                self._held[name] = 0
            elif not asked:
                self._held[name] = self._ask(name)
