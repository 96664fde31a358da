"""A node's side of the arbiter protocol (pure core).

A node that needs the vote and does not get it stops its resources, so both nodes must agree on whether the vote is
needed. A node that cannot reach the arbiter reports this in its heartbeats. If both do, they behave as if there were no
arbiter. A node retracts the report when the arbiter returns, which takes effect once the peer acknowledges it.
"""

from heartbeat.messages import Member
from heartbeat.packets import COUNTS_ON_ARBITER, NO_ARBITER, WITHOUT_ARBITER
from heartbeat.tiebreak.messages import ArbiterAnswer, Ask
from heartbeat.tiebreak.quorum_inputs import VoteState
from ipc.time_units import Milliseconds


class ArbitersVote:
    """Tracks the arbiter's replies to this node, and whether the node and its peer agreed to do without the arbiter."""

    def __init__(self, configured: bool, silent_after_ms: int) -> None:
        """Start tracking the arbiter's vote.

        The arbiter is considered unreachable after `silent_after_ms` without a reply.
        """
        self.configured = configured
        self._silent_after_ms = silent_after_ms
        self._arbiter = 0
        self._sequence = 0
        self._answered = 0
        self._wanted_since = 0
        """The sequence number of the first in the current series of vote requests, or 0 if the vote is not needed."""
        self._state: VoteState = "open"
        self._heard_at: Milliseconds | None = None
        self._asks_since: Milliseconds | None = None
        self._claim_heard = True
        """Whether the peer knows that this node relies on the arbiter. A pause of this node does not change that."""
        self.start_incarnation()

    def start_incarnation(self) -> None:
        """Forget the arbiter's vote, and any agreement with the peer to operate without the arbiter.

        Call this when this node's messaging layer restarts.
        """
        self._sequence = self._answered = self._wanted_since = 0
        self._state = "open"
        self._asks_since = None
        self.stance: int = COUNTS_ON_ARBITER if self.configured else NO_ARBITER
        """The arbiter mode that heartbeats advertise."""
        self._claimed_by: int | None = 0 if self._claim_heard else None
        """The first heartbeat that reported the arbiter as reachable again, or None if none has been sent."""
        self._other: int | None = None

    def is_silent(self, now: Milliseconds) -> bool:
        """Return whether the arbiter's replies have timed out."""
        since = max(self._asks_since or now, self._heard_at or Milliseconds(0))
        return now - since > self._silent_after_ms

    # the other node

    def sent(self, sequence: int) -> None:
        """Record that heartbeat number `sequence` was sent.

        Each heartbeat tells the peer whether this node relies on the arbiter.
        """
        if self.stance == COUNTS_ON_ARBITER and self._claimed_by is None:
            self._claimed_by = sequence

    def record_peer_claim(self, stance: int) -> None:
        """Record that the peer relies on the arbiter, if `stance` says so.

        Call this for every heartbeat that this node may acknowledge, because the peer then considers its claim known.
        """
        if stance == COUNTS_ON_ARBITER:
            self._other = stance

    def record_peer_mode(self, stance: int, answered: int) -> None:
        """Record whether the peer relies on the arbiter (its `stance`).

        `answered` is the sequence number of this node's last heartbeat that the peer acknowledged, or 0.
        """
        self._other = stance
        if self._claimed_by is not None and answered >= self._claimed_by:
            self._claim_heard = True

    @property
    def agreed_stance(self) -> int:
        """A code for whether this node needs the arbiter's vote for quorum.

        After the node switches back to using the arbiter, the value stays WITHOUT_ARBITER until the peer has
        acknowledged the switch.
        """
        return self.stance if self._claim_heard else WITHOUT_ARBITER

    @property
    def is_dispensed_with(self) -> bool:
        """Whether both nodes have agreed to decide quorum without the arbiter.

        A peer that has no arbiter configured counts as agreeing.
        """
        mine = self.stance != COUNTS_ON_ARBITER or not self._claim_heard
        return mine and self._other in (NO_ARBITER, WITHOUT_ARBITER)

    def state(self) -> VoteState:
        """Return the state of the arbiter's vote, which is used to decide quorum while the peer is absent."""
        if not self.configured or self._other == NO_ARBITER:
            return "needless"
        if self._state == "open" and self.is_dispensed_with:
            return "needless"
        return self._state

    # the arbiter

    def ask(
        self,
        me: Member,
        voters: tuple[str, ...],
        view: int,
        together: int,
        *,
        wants: bool,
        down: bool,
        now: Milliseconds,
    ) -> Ask:
        """Return the next request to send to the arbiter."""
        self._sequence += 1
        if not wants:
            self._wanted_since, self._state = 0, "open"
        elif not self._wanted_since:
            self._wanted_since = self._sequence
        if self._asks_since is None:
            self._asks_since = now
        if not wants:
            self._update_mode(now)
        holds = self._state == "given"
        return Ask(me, self._sequence, self._arbiter, voters, view, together, wants, holds, down)

    def _update_mode(self, now: Milliseconds) -> None:
        """Decide whether this node operates with or without the arbiter.

        Call this only while the peer is reachable, because the peer must learn of any change.
        """
        if self.is_silent(now) and self.stance == COUNTS_ON_ARBITER:
            self.stance = WITHOUT_ARBITER
            self._claimed_by, self._claim_heard = None, False
        elif not self.is_silent(now):
            self.stance = COUNTS_ON_ARBITER

    def answer(self, answer: ArbiterAnswer, me: str, now: Milliseconds) -> bool:
        """Process the arbiter's reply. Return True if the arbiter has restarted and the request must be repeated."""
        if answer.sender.generation < self._arbiter:
            return False
        if answer.sender.generation > self._arbiter:
            self._arbiter = answer.sender.generation
            return True
        if answer.sequence <= self._answered:
            return False
        self._answered = answer.sequence
        self._heard_at = now
        if self._wanted_since and answer.sequence >= self._wanted_since:
            self._state = self._judge(answer, me)
        return False

    def _judge(self, answer: ArbiterAnswer, me: str) -> VoteState:
        if not answer.holder:
            return "given" if self._state == "given" else "open"
        if answer.holder == me:
            return "given"
        return "refused" if answer.heard else "kept"
