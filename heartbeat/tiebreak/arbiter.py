"""The pure core of the arbiter, a third machine that votes for one of two nodes after a network partition.

The arbiter takes no part in membership and only tracks when each node last contacted it. Its durable state is the
holder of the vote and that node's latest view number. docs/design/membership.md explains why two nodes never use the
vote at the same time.
"""

from collections.abc import Mapping

import msgspec

from heartbeat.messages import Member
from heartbeat.tiebreak.messages import ArbiterAnswer, Ask
from ipc.time_units import Milliseconds

HEARD_MS = 3500
"""The silence after which a node is considered unreachable. This is three missed requests at one per second."""
FRESH_MS = 10_000
"""For this long after startup, an arbiter with no record of a cluster votes only for a node that held the vote."""
PAIRS_MAX = 256
"""The maximum number of clusters that can share an arbiter."""


class CastingVote(msgspec.Struct, frozen=True):
    """The state of the arbiter's vote for one two-node cluster."""

    holder: str = ""
    """The node that holds the vote, or an empty string if the vote is free."""
    view: int = 0
    """The holder's latest view number or, if the vote is free, the last view that both nodes shared."""


class Arbiter:
    """Decides which node of a two-node cluster gets the tie-breaking vote.

    The caller must write any change of `votes` to disk before it sends the reply.
    """

    def __init__(self, me: Member, votes: Mapping[str, CastingVote], now: Milliseconds) -> None:
        self.votes = dict(votes)
        """The vote of each cluster, keyed by its two node names, sorted and separated by a space."""
        self._me = me
        self._began_at = now
        self._heard: dict[str, tuple[int, int, Milliseconds]] = {}
        """The generation, sequence number and arrival time of each node's latest request."""

    def handle_request(self, ask: Ask, now: Milliseconds) -> ArbiterAnswer | None:
        """Handle a node's request to the arbiter, such as for its tie-breaking vote.

        Return the reply, or None if the request is invalid or outdated.
        """
        name = ask.sender.name
        if len(ask.voters) != 2 or name not in ask.voters or list(ask.voters) != sorted(set(ask.voters)):
            return None
        if ask.arbiter != self._me.generation:
            # The request may be a replay from before this arbiter started. A live node retries with the new generation.
            return ArbiterAnswer(self._me, ask.sequence, "", heard=False)
        newest = self._heard.get(name, (0, 0, now))
        if (ask.sender.generation, ask.sequence) <= newest[:2]:
            return None
        self._heard[name] = ask.sender.generation, ask.sequence, now
        pair = " ".join(ask.voters)
        if pair not in self.votes and len(self.votes) >= PAIRS_MAX:
            return None
        vote = self._next_vote(self.votes.get(pair, CastingVote()), ask, now, known=pair in self.votes)
        if vote != self.votes.get(pair, CastingVote()):
            self.votes[pair] = vote
        return ArbiterAnswer(self._me, ask.sequence, vote.holder, heard=self._is_reachable(vote.holder, now))

    def _next_vote(self, vote: CastingVote, ask: Ask, now: Milliseconds, *, known: bool) -> CastingVote:
        name = ask.sender.name
        # View numbers only increase, so a later shared view means that the holder rejoined its peer and gave up the
        # vote.
        free = not vote.holder or ask.together > vote.view
        if not ask.wants:
            if free or vote.holder == name:
                return CastingVote("", max(vote.view, ask.together))
            return vote
        if vote.holder == name:
            return CastingVote(name, max(vote.view, ask.view))
        if not free and not (ask.down and not self._is_reachable(vote.holder, now)):
            return vote
        if not known and not ask.holds and now < self._began_at + FRESH_MS:
            return vote
        return CastingVote(name, ask.view)

    def _is_reachable(self, name: str, now: Milliseconds) -> bool:
        # Just after startup, assume that the holder is reachable until it has had time to send a request.
        heard_at = self._heard[name][2] if name in self._heard else self._began_at
        return now - heard_at < HEARD_MS
