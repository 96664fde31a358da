"""The arbiter: a third machine that gives its vote to one of two nodes that do not hear each other (pure core).

It knows no views, no detector and no time but one: how long ago a node has spoken. All that counts is on its disk: who
has the vote, and the newest view of that node when it got it. Why no two nodes go on by it at once is in
docs/design/membership.md, "An arbiter".
"""

from collections.abc import Mapping

import msgspec

from heartbeat.messages import Member
from heartbeat.tiebreak.messages import ArbiterAnswer, Ask
from ipc.units import Milliseconds

HEARD_MS = 3500
"""Nodes speak every second. Who has missed three times counts as not heard."""
FRESH_MS = 10_000
"""An arbiter that knows nothing of two nodes gives its vote for so long only to one that had it before."""
PAIRS_MAX = 256
"""So many clusters may share an arbiter."""


class CastingVote(msgspec.Struct, frozen=True):
    """Where the vote between two nodes is."""

    holder: str = ""
    """Empty: both were together since."""
    view: int = 0
    """The newest view of the holder when it got the vote, or the one in which both were together."""


class Arbiter:
    """Owns the votes. The shell writes `votes` to the disk, wherever they changed, before it sends the answer."""

    def __init__(self, me: Member, votes: Mapping[str, CastingVote], now: Milliseconds) -> None:
        self.votes = dict(votes)
        """By the names of the two nodes, sorted, with a blank between them."""
        self._me = me
        self._began_at = now
        self._heard: dict[str, tuple[int, int, Milliseconds]] = {}
        """By node: generation and sequence of its newest question, and when that came."""

    def asked(self, ask: Ask, now: Milliseconds) -> ArbiterAnswer | None:
        """Judge a question; None: it is no question of one of two nodes, or an older one."""
        name = ask.sender.name
        if len(ask.voters) != 2 or name not in ask.voters or list(ask.voters) != sorted(set(ask.voters)):
            return None
        if ask.arbiter != self._me.generation:
            # Perhaps it was sent long ago, to an arbiter before this one. Who hears the answer asks again.
            return ArbiterAnswer(self._me, ask.sequence, "", heard=False)
        newest = self._heard.get(name, (0, 0, now))
        if (ask.sender.generation, ask.sequence) <= newest[:2]:
            return None
        self._heard[name] = ask.sender.generation, ask.sequence, now
        pair = " ".join(ask.voters)
        if pair not in self.votes and len(self.votes) >= PAIRS_MAX:
            return None
        vote = self._judge(self.votes.get(pair, CastingVote()), ask, now, known=pair in self.votes)
        if vote != self.votes.get(pair, CastingVote()):
            self.votes[pair] = vote
        return ArbiterAnswer(self._me, ask.sequence, vote.holder, heard=self._hears(vote.holder, now))

    def _judge(self, vote: CastingVote, ask: Ask, now: Milliseconds, *, known: bool) -> CastingVote:
        name = ask.sender.name
        # The holder's numbers only grow: it was with the other one after it had got the vote, and gave it up by that.
        free = not vote.holder or ask.together > vote.view
        if not ask.wants:
            if free or vote.holder == name:
                return CastingVote("", max(vote.view, ask.together))
            return vote
        if vote.holder == name:
            return CastingVote(name, max(vote.view, ask.view))
        if not free and not (ask.down and not self._hears(vote.holder, now)):
            return vote
        if not known and not ask.holds and now < self._began_at + FRESH_MS:
            return vote
        return CastingVote(name, ask.view)

    def _hears(self, name: str, now: Milliseconds) -> bool:
        # One that has just begun has heard nobody yet, and that says nothing about who has the vote.
        heard_at = self._heard[name][2] if name in self._heard else self._began_at
        return now - heard_at < HEARD_MS
