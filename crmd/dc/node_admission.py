"""Decides when a joined member may run resources.

Two rules ensure that, if the member is lost later, no DC wrongly assumes that it was idle.

1. The DC's record of the node states reaches every member before the next action is requested. Otherwise the DC could
start a resource on a node and be isolated together with it, while the other members' CIB still shows that node as down.
2. An idle member that rejoins while a fence device is acting on it is held back. It is recorded as `join="pending"`, so
the scheduler assigns it nothing, not even probes. It is admitted once the device has finished and the member has
replied after that. The reply is needed because the device may have reset this incarnation, and a dead node stays in the
view briefly.

Messages are delivered in order, so a reply to a query proves that the member received all earlier messages.
"""

from __future__ import annotations

from collections.abc import Iterable

from cib.requests import Request
from crmd.dc.fencing_status import ClusterFencingStatus
from crmd.dc.outbox import DcOutbox
from crmd.messages import QueryNode
from crmd.peer_messages import Forward, Term
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds

GATE_TIMER = Timer(TimerOwner.DC, "gate")
_ROUND_BITS = 32
_QUESTION = Request("query", xpath="/cib/status/heard")
"""A query for an element that does not exist, which keeps the reply short."""


class Admission:
    """Decides when joined members may run resources.

    It tracks which members have received the latest node states, and which must wait because a fence device may still
    reset them.
    """

    def __init__(self, outbox: DcOutbox, term: Term, resets: ClusterFencingStatus, bound_ms: int) -> None:
        self._outbox = outbox
        self._me = term.dc
        self._resets = resets
        self._bound_ms = bound_ms
        # These numbers cannot collide with those of an earlier round or of a client request.
        self._last = -(term.round << _ROUND_BITS)
        self._awaited: dict[str, int] = {}
        """The number of the outstanding query for each member that has not confirmed the node states yet."""
        self._held: dict[str, int] = {}
        """The number of the liveness query for each member that is held back, or 0 if none has been sent."""

    @property
    def open(self) -> bool:
        """Whether all members have confirmed that they received the latest node states, so that the DC may start
        actions.
        """
        return not self._awaited

    @property
    def unconfirmed(self) -> tuple[str, ...]:
        """The members that have not yet confirmed that they received the latest node states."""
        return tuple(self._awaited)

    def await_confirmation(self, members: Iterable[str], now: Milliseconds) -> None:
        """Block action requests until these members confirm that they have received the new node states."""
        self._awaited = {name: self._ask(name) for name in members if name != self._me}
        if self._awaited:
            self._outbox.timer(GATE_TIMER, now + self._bound_ms)

    def _ask(self, name: str) -> int:
        self._last -= 1
        self._outbox.send(name, Forward(self._last, QueryNode(0, name, _QUESTION), ""))
        return self._last

    def on_reply(self, name: str, number: int) -> str:
        """Handle a member's confirmation that it is alive and has received the latest node states.

        A member is barred from running resources while a fence device may still reset it. If this confirmation lifts
        that bar, return the member's name. Otherwise return an empty string.
        """
        # Query numbers decrease, and a reply also confirms all earlier queries.
        if number <= self._awaited.get(name, number - 1):
            del self._awaited[name]
        asked = self._held.get(name, 0)
        if not asked or number > asked or self._resets.under_way(name):
            return ""
        if name in self._resets.fenced_nodes():
            return ""  # The member survived its fencing, and is about to be recorded as down.
        del self._held[name]
        return name

    def remove_member(self, name: str) -> None:
        """Stop tracking an unavailable member, which will either rejoin or be lost."""
        self._awaited.pop(name, None)
        self._held.pop(name, None)

    def hold(self, name: str) -> None:
        """Bar a member from running resources until the pending fencing operation against it has ended."""
        self._held[name] = 0

    def holds(self, name: str) -> bool:
        """Return whether a member is barred from running resources because a fence device may still reset it."""
        return name in self._held

    @property
    def held(self) -> tuple[str, ...]:
        """The members that are barred from running resources because a fence device may still reset them."""
        return tuple(self._held)

    def resets_changed(self) -> None:
        """Query each member that was the target of a fencing attempt that has now ended.

        The attempt may have reset the member, so it may run resources only after it has replied.
        """
        for name, asked in self._held.items():
            if self._resets.under_way(name):
                self._held[name] = 0
            elif not asked:
                self._held[name] = self._ask(name)
