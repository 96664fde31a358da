"""Elects the DC of a view. Each running controller votes once per round, and a collector counts the votes.

See docs/design/election.md for the safety argument.

- The acting DC wins if there is one, then the controller with the longest uptime, then the lowest name.
- The collector is the first member with a running controller. It requests the votes and announces the winner. If it
  does not respond, the next member is tried. After two collectors, or at once in a small cluster, every member
  broadcasts its vote and counts for itself.
- Missing votes are awaited until a timeout, which is longer while only a minority has voted.
- Members can therefore disagree about the winner. This is safe because a winner only sends offers, and each member
  accepts at most one DC per round (`crmd.member.dc_acceptance`).
- A member that receives a vote for a later round enters that round.
"""

from __future__ import annotations

from dataclasses import dataclass, field

import msgspec
from msgspec.structs import replace

from crmd.outbox import Outbox, SendToMembers
from crmd.peer_messages import Vote
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds

VOTE_TIMER = Timer(TimerOwner.ELECTION, "votes")
"""The timeout for missing votes or an unresponsive collector."""

ALL = ""
"""The collector name that means that votes are broadcast and each member counts for itself."""
ALL_TO_ALL_MAX = 5
"""The largest view that votes without a collector, which costs few extra messages and saves one message delay."""
COLLECTORS = 2
MEMBERS_PER_TIMEOUT = 16
"""Each multiple of this many members extends the timeouts, because a collector or DC has more messages to process."""
TIMEOUT_FACTOR_MAX = 16
MINUTE_MS = 60_000


class Candidacy(msgspec.Struct, frozen=True):
    """The facts by which this node is ranked in an election."""

    is_dc: bool
    served: int
    """The number of members that this DC leads, including itself, or 0 if it is not DC."""


class RoundBegan(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that a new DC election round has begun. The previous DC loses its role."""

    round: int
    reason: str


class WonElection(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that this node has won the DC election."""

    round: int


class LostElection(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that another node has won the DC election."""

    round: int
    winner: str


class VotedLate(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that a member voted after the DC election had ended.

    That member's controller may have just started, in which case it needs a join offer.
    """

    node: str
    incarnation: int


ElectionEffect = RoundBegan | WonElection | LostElection | VotedLate


def rank(name: str, vote: Vote) -> tuple[bool, int, int, str]:
    """Return a candidate's sort key. The smallest key wins."""
    return (not vote.is_dc, -vote.served, -vote.uptime_minutes, name)


@dataclass(slots=True)
class _Round:
    """This node's state for one election round."""

    began: Milliseconds
    grew_at: Milliseconds
    """When the last new vote arrived."""
    votes: dict[str, Vote]
    collectors: list[str]
    """The collectors that this node has not tried yet."""
    collector: str = ALL
    """The member that currently counts votes for this node."""
    told: set[str] = field(default_factory=set)
    """The members to which this node has sent its vote."""
    passed_over: set[str] = field(default_factory=set)
    """The collectors that did not respond."""
    overdue: tuple[str, ...] = ()


class Election:
    """One controller's part in DC elections. The round number never decreases until the membership changes."""

    def __init__(
        self, outbox: Outbox[ElectionEffect], me: str, incarnation: int, started: Milliseconds, vote_bound_ms: int
    ) -> None:
        self._outbox = outbox
        self._me = me
        self._incarnation = incarnation
        self._started = started
        self._base_timeout_ms = vote_bound_ms
        self._view = 0
        self._members: tuple[str, ...] = ()
        self._up: dict[str, bool] = {}
        self._round = 0
        self._completed_round = 0
        """The last round of this view in which the DC completed the join, or 0."""
        self._count: _Round | None = None
        """The state of the current round, or None once its winner is known."""
        self.standing = Candidacy(is_dc=False, served=0)
        """This node's candidacy, which the controller updates and each new round reads."""
        self.comes_late = False
        """Whether this controller started within an existing view.

        It broadcasts its vote, as the election may be over.
        """

    @property
    def round(self) -> int:
        """The current election round, or 0 if this node is not a cluster member."""
        return self._round

    @property
    def over(self) -> bool:
        """Whether this node knows the winner of the current round."""
        return self._count is None

    @property
    def waits_for(self) -> tuple[str, ...]:
        """The members whose votes are known to be overdue."""
        return self._count.overdue if self._count is not None else ()

    def timeout_factor(self) -> int:
        """Return the multiplier for the timeouts after which this node gives up on a voter, a collector or the winner.

        It grows with the cluster's size, and doubles with each consecutive round that ended before the join was
        complete. With fixed timeouts, an overloaded cluster would abandon every round and add to its own load.
        """
        failed_rounds = max(0, self._round - self._completed_round - 1)
        return min(TIMEOUT_FACTOR_MAX, (1 + len(self._members) // MEMBERS_PER_TIMEOUT) << failed_rounds)

    @property
    def _vote_bound_ms(self) -> int:
        return self._base_timeout_ms * self.timeout_factor()

    def join_completed(self) -> None:
        """Reset the backoff, because the current round has produced a working DC."""
        self._completed_round = self._round

    def view(self, number: int, members: tuple[str, ...], up: dict[str, bool], now: Milliseconds) -> None:
        """Start election round 1 for a new membership. `up` indicates which members have a running controller."""
        self._view, self._members, self._up = number, members, dict(up)
        self._completed_round = 0
        self._decide(self._begin(1, "view", now))

    def leave(self) -> None:
        """Abandon the election because this node has dropped out of the membership."""
        self._view, self._round, self._members = 0, 0, ()
        self._end()

    def next_round(self, reason: str, now: Milliseconds, beyond: int = 0) -> None:
        """Start a new round, numbered higher than both the current round and `beyond`."""
        if self._view:
            self._decide(self._begin(max(self._round, beyond) + 1, reason, now))

    def accept(self, round_: int, now: Milliseconds) -> None:
        """End the election because the winner of round `round_` has sent a join offer.

        If that round is later than this node's, advance to it without voting.
        """
        if round_ > self._round:
            self._round = round_
            self._outbox.put(RoundBegan(round_, "a DC that won a later election round invited this node to join"))
        self._end()

    def peer(self, node: str, up: bool, now: Milliseconds) -> None:
        """Update the election after a member's controller stopped or started."""
        self._up[node] = up
        if (count := self._count) is None:
            return
        if not up:
            count.votes.pop(node, None)
            count.told.discard(node)
            if node == count.collector:
                self._try_next_collector(count, now)
        self._decide(count)

    def received(self, sender: str, vote: Vote, now: Milliseconds) -> None:
        """Handle a DC election message from another member.

        The message is a vote, a request for this node's vote, or the announcement of the winner.
        """
        if vote.view != self._view or sender not in self._members:
            return
        self._up[sender] = True
        count = self._count
        if vote.round > self._round:
            count = self._begin(vote.round, f"received a vote from {sender}", now)
        elif count is None:
            if not vote.winner:
                self._outbox.put(VotedLate(sender, vote.incarnation))  # The DC sends it a join offer.
            return
        elif vote.round < self._round:
            # The sender's controller is new and behind. This vote moves it into the current round.
            self._outbox.send(sender, self._vote(count))
            return
        if vote.winner:
            self._declare_winner(vote.winner)
            return
        if sender not in count.votes:
            count.grew_at = now
        count.votes[sender] = vote
        self._answer(count, sender, vote, now)
        self._decide(count)

    def expired(self, now: Milliseconds) -> None:
        """Handle an election timeout: ask another member to count the votes, keep waiting, or decide with the votes so
        far.
        """
        if (count := self._count) is None:
            return
        if count.collector not in (ALL, self._me):
            self._try_next_collector(count, now)
            self._decide(count)
            return
        silent = self._missing(count)
        if not self._may_do_without(count, silent, now):
            self._wait_on(count, silent, now)
            return
        text = (
            f"no vote received from {', '.join(silent)} within {now - count.began} ms; electing the DC with "
            "the other votes"
        )
        self._outbox.note("warning", "election.silent", text, view=self._view, round=self._round)
        self._elect(count)

    # Sending votes

    def _begin(self, round_: int, reason: str, now: Milliseconds) -> _Round:
        # Read before RoundBegan makes the controller resign.
        standing, minutes = self.standing, (now - self._started) // MINUTE_MS
        vote = Vote(self._view, round_, self._incarnation, standing.is_dc, standing.served, minutes)
        collected = len(self._members) > ALL_TO_ALL_MAX and not self.comes_late
        count = _Round(now, now, {self._me: vote}, self._running()[:COLLECTORS] if collected else [])
        self._round, self._count, self.comes_late = round_, count, False
        self._outbox.put(RoundBegan(round_, reason))
        self._try_next_collector(count, now)
        return count

    def _try_next_collector(self, count: _Round, now: Milliseconds) -> None:
        """Send this node's DC election vote to another member for counting, because the previous one did not answer.

        If there is no other member to try, broadcast the vote.
        """
        if count.collector and count.collector not in count.votes:
            count.passed_over.add(count.collector)
            count.overdue = (count.collector,)
        count.collectors = [name for name in count.collectors if self._runs(name)]
        self._vote_to(count, count.collectors.pop(0) if count.collectors else ALL, now)

    def _vote_to(self, count: _Round, collector: str, now: Milliseconds) -> None:
        count.collector = collector
        to_all = collector in (ALL, self._me)
        count.told.update(self._members if to_all else (collector,))
        self._outbox.send(ALL if to_all else collector, self._vote(count))
        # A collector must repeat its request before the other members time out.
        self._outbox.timer(VOTE_TIMER, now + self._vote_bound_ms // (2 if collector == self._me else 1))

    def _vote(self, count: _Round) -> Vote:
        awaited = count.overdue if count.collector == self._me else ()
        return replace(count.votes[self._me], collector=count.collector, awaited=awaited)

    def _answer(self, count: _Round, sender: str, vote: Vote, now: Milliseconds) -> None:
        """Send this node's DC election vote to a member that is counting the votes and has asked for it.

        The vote is sent even if this node expected a different member to do the counting.
        """
        follows = count.collector not in (ALL, self._me)
        if follows and vote.collector == self._me:
            self._vote_to(count, self._me, now)
        elif follows and vote.collector == ALL and sender == count.collector:
            self._vote_to(count, ALL, now)  # The expected collector counts only for itself.
        elif follows and vote.collector == sender:
            count.overdue = vote.awaited
            self._outbox.timer(VOTE_TIMER, now + self._vote_bound_ms)
        if vote.collector in (ALL, sender) and sender not in count.told:
            count.told.add(sender)
            self._outbox.send(sender, self._vote(count))

    # counting

    def _runs(self, name: str) -> bool:
        return name == self._me or self._up.get(name, False)

    def _running(self) -> list[str]:
        return [name for name in self._members if self._runs(name)]

    def _missing(self, count: _Round) -> list[str]:
        return [name for name in self._running() if name not in count.votes]

    def _decide(self, count: _Round) -> None:
        """Elect the DC if all expected votes have arrived.

        No vote is expected from a member that was asked to count the votes earlier and did not respond.
        """
        if count.passed_over.issuperset(self._missing(count)):
            self._elect(count)

    def _may_do_without(self, count: _Round, silent: list[str], now: Milliseconds) -> bool:
        """Return whether the DC election may end although the members in `silent` have not voted.

        It may end once at least half of the members have voted and no new vote has arrived for a while. Otherwise it
        ends only after a longer timeout, because several minorities could each elect their own DC.
        """
        if now >= count.began + self._vote_bound_ms + len(self._members) * self._base_timeout_ms // 4:
            return True
        is_quiet = now >= max(count.began + self._vote_bound_ms, count.grew_at + self._vote_bound_ms // 2)
        return is_quiet and len(count.votes) >= len(silent)

    def _wait_on(self, count: _Round, silent: list[str], now: Milliseconds) -> None:
        if now >= count.began + self._vote_bound_ms:
            count.overdue = tuple(silent)
        if count.collector == self._me:
            self._outbox.send(ALL, self._vote(count))
        self._outbox.timer(VOTE_TIMER, now + self._vote_bound_ms // 2)

    def _elect(self, count: _Round) -> None:
        winner = min(count.votes, key=lambda name: rank(name, count.votes[name]))
        # Members that broadcast count for themselves.
        followers = tuple(name for name, vote in count.votes.items() if name != self._me and vote.collector != ALL)
        if count.collector == self._me and followers:
            self._outbox.put(SendToMembers(followers, replace(self._vote(count), winner=winner, awaited=())))
        self._declare_winner(winner)

    def _declare_winner(self, winner: str) -> None:
        self._end()
        self._outbox.put(WonElection(self._round) if winner == self._me else LostElection(self._round, winner))

    def _end(self) -> None:
        self._count = None
        self._outbox.cancel(VOTE_TIMER)
