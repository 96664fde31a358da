"""Who is DC of a view: each member whose controller runs votes once in a round, and a collector counts.

The rules (docs/design/election.md has the argument):

- The acting DC stays where there is one; otherwise the controller that has run longest wins, then the lowest name.
  While remote nodes are in use, all who know of it go ahead of the others.
- The collector is the first member whose controller runs. It calls for the votes and tells the voters who won. When it
  is silent for a bound the next one is tried; after two, and in a small view at once, all vote to all and each counts.
- Silent members are waited for up to a bound, and longer while the votes are those of a minority.
- So two members may name different winners. That is why a winner only offers, and why each member accepts one DC for
  each round (`crmd.member.accepted_dc`).
- A vote of a later round takes whoever sees it into that round.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

import msgspec
from msgspec.structs import replace

from crmd.outbox import Outbox, Say
from crmd.peer_messages import Vote
from crmd.timers import Timer, Whose
from ipc.units import Milliseconds

VOTE_TIMER = Timer(Whose.ELECTION, "votes")
"""Fires when the silent members have been waited for long enough."""

ALL = ""
"""In place of a collector's name."""
ALL_TO_ALL_MAX = 5
"""Up to so many members need no collector: they send hardly more messages without, and wait for one less."""
COLLECTORS = 2
MINUTE_MS = 60_000
AHEAD = 1_000_000
"""More members than any DC leads."""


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


@dataclass(slots=True)
class _Count:
    """One round, as far as it has come here."""

    began: Milliseconds
    grew_at: Milliseconds
    """When the last vote came."""
    votes: dict[str, Vote]
    collectors: list[str]
    """Those that this node has not tried yet."""
    collector: str = ALL
    """Who counts for this node."""
    told: set[str] = field(default_factory=set)
    """Who was sent this node's vote."""
    passed_over: set[str] = field(default_factory=set)
    """Collectors that said nothing."""
    overdue: tuple[str, ...] = ()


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
        self._count: _Count | None = None
        """Of the newest round, until it has a winner here."""
        self.standing = Candidacy(is_dc=False, served=0)
        """Kept up to date by the aggregate; read when a round begins."""
        self.goes_ahead: Callable[[], bool] = lambda: False
        """Whether no released member may win. Those count too, so the vote says it in their terms."""
        self.comes_late = False
        """The next view is older than this controller: all have to hear of it, for its election may be over."""

    @property
    def round(self) -> int:
        """The newest round of this view that this node takes part in; 0 in no view."""
        return self._round

    @property
    def over(self) -> bool:
        """Whether the newest round has a winner here."""
        return self._count is None

    @property
    def waits_for(self) -> tuple[str, ...]:
        """Whose votes are overdue, as far as this node knows."""
        return self._count.overdue if self._count is not None else ()

    def view(self, number: int, members: tuple[str, ...], up: dict[str, bool], now: Milliseconds) -> None:
        """A view was installed: its first round begins. `up` says for each member whether its controller is there."""
        self._view, self._members, self._up = number, members, dict(up)
        self._decide(self._begin(1, "view", now))

    def leave(self) -> None:
        """There is no view any more."""
        self._view, self._round, self._members = 0, 0, ()
        self._end()

    def next_round(self, reason: str, now: Milliseconds, beyond: int = 0) -> None:
        """Begin a new round, later than `beyond` too: the DC died or is silent, or two claim to be it."""
        if self._view:
            self._decide(self._begin(max(self._round, beyond) + 1, reason, now))

    def accept(self, round_: int, now: Milliseconds) -> None:
        """A DC of this round was accepted, so no winner is looked for any more; a later round is entered silently."""
        if round_ > self._round:
            self._round = round_
            self._outbox.put(RoundBegan(round_, "offer of a later round"))
        self._end()

    def peer(self, node: str, up: bool, now: Milliseconds) -> None:
        """A member's controller went away or came back."""
        self._up[node] = up
        if (count := self._count) is None:
            return
        if not up:
            count.votes.pop(node, None)
            count.told.discard(node)
            if node == count.collector:
                self._pass_on(count, now)
        self._decide(count)

    def received(self, sender: str, vote: Vote, now: Milliseconds) -> None:
        """A member voted, calls for votes, or says who won."""
        if vote.view != self._view or sender not in self._members:
            return
        self._up[sender] = True
        count = self._count
        if vote.round > self._round:
            count = self._begin(vote.round, f"vote of {sender}", now)
        elif count is None:
            if not vote.winner:
                self._outbox.put(VotedLate(sender, vote.incarnation))  # it is offered to join by whoever is DC
            return
        elif vote.round < self._round:
            # It is behind (its controller is new): our vote takes it into this round.
            self._outbox.say(sender, self._vote(count))
            return
        if vote.winner:
            self._name(vote.winner)
            return
        if sender not in count.votes:
            count.grew_at = now
        count.votes[sender] = vote
        self._answer(count, sender, vote, now)
        self._decide(count)

    def expired(self, now: Milliseconds) -> None:
        """VOTE_TIMER fired: give up on a silent collector, or go on with the votes that came if they are enough."""
        if (count := self._count) is None:
            return
        if count.collector not in (ALL, self._me):
            self._pass_on(count, now)
            self._decide(count)
            return
        silent = self._missing(count)
        if not self._may_do_without(count, silent, now):
            self._wait_on(count, silent, now)
            return
        text = f"no vote of {', '.join(silent)} within {now - count.began} ms: electing without"
        self._outbox.note("warning", "election.silent", text, view=self._view, round=self._round)
        self._elect(count)

    # where this node's vote goes

    def _begin(self, round_: int, reason: str, now: Milliseconds) -> _Count:
        # Read before RoundBegan makes the controller resign.
        standing, minutes = self.standing, (now - self._started) // MINUTE_MS
        if self.goes_ahead():
            standing = Candidacy(is_dc=True, served=AHEAD + standing.served)
        vote = Vote(self._view, round_, self._incarnation, standing.is_dc, standing.served, minutes)
        collected = len(self._members) > ALL_TO_ALL_MAX and not self.comes_late
        count = _Count(now, now, {self._me: vote}, self._running()[:COLLECTORS] if collected else [])
        self._round, self._count, self.comes_late = round_, count, False
        self._outbox.put(RoundBegan(round_, reason))
        self._pass_on(count, now)
        return count

    def _pass_on(self, count: _Count, now: Milliseconds) -> None:
        """Vote to the next collector; after the last one, to all."""
        if count.collector and count.collector not in count.votes:
            count.passed_over.add(count.collector)
            count.overdue = (count.collector,)
        count.collectors = [name for name in count.collectors if self._runs(name)]
        self._vote_to(count, count.collectors.pop(0) if count.collectors else ALL, now)

    def _vote_to(self, count: _Count, collector: str, now: Milliseconds) -> None:
        count.collector = collector
        to_all = collector in (ALL, self._me)
        count.told.update(self._members if to_all else (collector,))
        self._outbox.say(ALL if to_all else collector, self._vote(count))
        # A collector has to be heard again before the others give up on it.
        self._outbox.timer(VOTE_TIMER, now + self._vote_bound_ms // (2 if collector == self._me else 1))

    def _vote(self, count: _Count) -> Vote:
        awaited = count.overdue if count.collector == self._me else ()
        return replace(count.votes[self._me], collector=count.collector, awaited=awaited)

    def _answer(self, count: _Count, sender: str, vote: Vote, now: Milliseconds) -> None:
        """Whoever counts gets this node's vote, whether or not this node would have chosen it for that."""
        follows = count.collector not in (ALL, self._me)
        if follows and vote.collector == self._me:
            self._vote_to(count, self._me, now)
        elif follows and vote.collector == ALL and sender == count.collector:
            self._vote_to(count, ALL, now)  # it counts for itself alone, as a released member does
        elif follows and vote.collector == sender:
            count.overdue = vote.awaited
            self._outbox.timer(VOTE_TIMER, now + self._vote_bound_ms)
        if vote.collector in (ALL, sender) and sender not in count.told:
            count.told.add(sender)
            self._outbox.say(sender, self._vote(count))

    # counting

    def _runs(self, name: str) -> bool:
        return name == self._me or self._up.get(name, False)

    def _running(self) -> list[str]:
        return [name for name in self._members if self._runs(name)]

    def _missing(self, count: _Count) -> list[str]:
        return [name for name in self._running() if name not in count.votes]

    def _decide(self, count: _Count) -> None:
        """Elect if all votes are in, but for those of collectors that were waited for in vain."""
        if count.passed_over.issuperset(self._missing(count)):
            self._elect(count)

    def _may_do_without(self, count: _Count, silent: list[str], now: Milliseconds) -> bool:
        """The bound counts silence, not the time that many votes take. A minority would be one DC among many."""
        if now >= count.began + self._vote_bound_ms + len(self._members) * self._vote_bound_ms // 4:
            return True
        is_quiet = now >= max(count.began + self._vote_bound_ms, count.grew_at + self._vote_bound_ms // 2)
        return is_quiet and len(count.votes) >= len(silent)

    def _wait_on(self, count: _Count, silent: list[str], now: Milliseconds) -> None:
        if now >= count.began + self._vote_bound_ms:
            count.overdue = tuple(silent)
        if count.collector == self._me:
            self._outbox.say(ALL, self._vote(count))
        self._outbox.timer(VOTE_TIMER, now + self._vote_bound_ms // 2)

    def _elect(self, count: _Count) -> None:
        winner = min(count.votes, key=lambda name: rank(name, count.votes[name]))
        # Who votes to all counts for itself, and may be of a release that knows no results.
        followers = tuple(name for name, vote in count.votes.items() if name != self._me and vote.collector != ALL)
        if count.collector == self._me and followers:
            self._outbox.put(Say(followers, replace(self._vote(count), winner=winner, awaited=())))
        self._name(winner)

    def _name(self, winner: str) -> None:
        self._end()
        self._outbox.put(WonElection(self._round) if winner == self._me else LostElection(self._round, winner))

    def _end(self) -> None:
        self._count = None
        self._outbox.cancel(VOTE_TIMER)
