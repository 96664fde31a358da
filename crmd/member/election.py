"""Who is DC of a view: one round, all to all.

Each member whose controller is up sends its vote to all; when the votes of all of them are in, everyone computes the
same winner from the same votes. The acting DC stays where there is one; otherwise the controller that has run longest
wins, and the lowest name among equals.

A member that stays silent is waited for up to a bound, then left out. So two members may have counted different votes
and name different winners; that is why a winner only offers, and why each member accepts one DC for each round (see
`crmd.member.accepted_dc`). A vote of a later round takes everybody who sees it into that round.
"""

from __future__ import annotations

import msgspec

from crmd.outbox import Outbox
from crmd.peer_messages import Vote
from crmd.timers import Timer, Whose
from ipc.units import Milliseconds

VOTE_TIMER = Timer(Whose.ELECTION, "votes")
"""Fires when the silent members have been waited for long enough."""

MINUTE_MS = 60_000


class Candidacy(msgspec.Struct, frozen=True):
    """What speaks for this node in an election."""

    is_dc: bool
    served: int
    """Members that it leads, itself included; 0 if it is no DC."""


class RoundBegan(msgspec.Struct, frozen=True, tag=True):
    """Effect: this round begins; whoever was DC in an earlier one is not any more."""

    round: int
    reason: str


class WonElection(msgspec.Struct, frozen=True, tag=True):
    """Effect: this node is to be DC."""

    round: int


class LostElection(msgspec.Struct, frozen=True, tag=True):
    """Effect: `winner` is to be DC."""

    round: int
    winner: str


class VotedLate(msgspec.Struct, frozen=True, tag=True):
    """Effect: a member voted in a round that is over: its controller is new, it should be offered to join."""

    node: str
    incarnation: int


ElectionEffect = RoundBegan | WonElection | LostElection | VotedLate


def rank(name: str, vote: Vote) -> tuple[bool, int, int, str]:
    """The order of candidates; the smallest wins."""
    return (not vote.is_dc, -vote.served, -vote.uptime_minutes, name)


class Election:
    """The election of one node's controller. Within a view the round only grows."""

    def __init__(
        self, outbox: Outbox[ElectionEffect], me: str, incarnation: int, started: Milliseconds, vote_bound_ms: int
    ) -> None:
        self._outbox = outbox
        self._me = me
        self._incarnation = incarnation
        self._started = started
        self._vote_bound_ms = vote_bound_ms
        self._view = 0
        self._members: tuple[str, ...] = ()
        self._up: dict[str, bool] = {}
        self._round = 0
        self._votes: dict[str, Vote] = {}
        self._over = True
        self.standing = Candidacy(is_dc=False, served=0)
        """Kept up to date by the aggregate; read when a round begins."""

    @property
    def round(self) -> int:
        """The newest round of this view that this node takes part in; 0 in no view."""
        return self._round

    @property
    def over(self) -> bool:
        """Whether the newest round has a winner here."""
        return self._over

    def view(self, number: int, members: tuple[str, ...], up: dict[str, bool], now: Milliseconds) -> None:
        """A view was installed: its first round begins. `up` says for each member whether its controller is there."""
        self._view, self._members, self._up = number, members, dict(up)
        self._round = 0
        self._begin(1, "view", now)

    def leave(self) -> None:
        """There is no view any more."""
        self._view, self._round, self._members, self._votes, self._over = 0, 0, (), {}, True
        self._outbox.cancel(VOTE_TIMER)

    def next_round(self, reason: str, now: Milliseconds, beyond: int = 0) -> None:
        """Begin a new round, later than `beyond` too: the DC died or is silent, or two claim to be it."""
        if self._view:
            self._begin(max(self._round, beyond) + 1, reason, now)

    def accept(self, round_: int, now: Milliseconds) -> None:
        """A DC of this round was accepted, so no winner is looked for any more; a later round is entered silently."""
        if round_ > self._round:
            self._round, self._votes = round_, {}
            self._outbox.put(RoundBegan(round_, "offer of a later round"))
        self._over = True
        self._outbox.cancel(VOTE_TIMER)

    def peer(self, node: str, up: bool, now: Milliseconds) -> None:
        """A member's controller went away or came back."""
        self._up[node] = up
        if not up:
            self._votes.pop(node, None)
        self._decide(complete_only=True)

    def received(self, sender: str, vote: Vote, now: Milliseconds) -> None:
        """A member voted."""
        if vote.view != self._view or sender not in self._members:
            return
        self._up[sender] = True
        if vote.round < self._round and not self._over:
            # It is behind (its controller is new): our vote takes it into this round.
            if self._me in self._votes:
                self._outbox.say(sender, self._votes[self._me])
            return
        if vote.round <= self._round and self._over:
            # It is offered to join by whoever is DC.
            self._outbox.put(VotedLate(sender, vote.incarnation))
            return
        if vote.round > self._round:
            self._begin(vote.round, f"vote of {sender}", now, decide=False)
        self._votes[sender] = vote
        self._decide(complete_only=True)

    def expired(self, now: Milliseconds) -> None:
        """VOTE_TIMER fired: go on with the votes that came."""
        if self._over:
            return
        silent = [name for name in self._awaited() if name not in self._votes]
        text = f"no vote of {', '.join(silent)} within {self._vote_bound_ms} ms: electing without"
        self._outbox.note("warning", "election.silent", text, view=self._view, round=self._round)
        self._decide(complete_only=False)

    def _awaited(self) -> list[str]:
        return [name for name in self._members if name == self._me or self._up.get(name, False)]

    def _begin(self, round_: int, reason: str, now: Milliseconds, *, decide: bool = True) -> None:
        self._round, self._votes, self._over = round_, {}, False
        # Read before RoundBegan makes the controller resign.
        vote = Vote(
            self._view,
            round_,
            self._incarnation,
            self.standing.is_dc,
            self.standing.served,
            (now - self._started) // MINUTE_MS,
        )
        self._votes[self._me] = vote
        self._outbox.put(RoundBegan(round_, reason))
        self._outbox.say("", vote)
        self._outbox.timer(VOTE_TIMER, now + self._vote_bound_ms)
        if decide:
            self._decide(complete_only=True)

    def _decide(self, *, complete_only: bool) -> None:
        if self._over or not self._view:
            return
        if complete_only and any(name not in self._votes for name in self._awaited()):
            return
        winner = min(self._votes, key=lambda name: rank(name, self._votes[name]))
        self._over = True
        self._outbox.cancel(VOTE_TIMER)
        self._outbox.put(WonElection(self._round) if winner == self._me else LostElection(self._round, winner))
