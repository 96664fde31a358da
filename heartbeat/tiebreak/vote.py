"""A node's side of the arbiter's vote (pure core).

Whoever needs the vote and does not get it stops, so both have to agree on whether it is needed. A node that does not
hear the arbiter says so in its heartbeats. Two that say it go on without, as where there is no arbiter. Who hears the
arbiter again takes its word back, and that counts once the other one has answered it.
"""

from heartbeat.messages import Member
from heartbeat.packets import COUNTS_ON_ARBITER, NO_ARBITER, WITHOUT_ARBITER
from heartbeat.tiebreak.evidence import VoteState
from heartbeat.tiebreak.messages import ArbiterAnswer, Ask
from ipc.units import Milliseconds


class ArbitersVote:
    """Owns what this life was told by the arbiter, and what it told the other node about that."""

    def __init__(self, configured: bool, silent_after_ms: int) -> None:
        """`silent_after_ms`: after so long without an answer the arbiter counts as away."""
        self.configured = configured
        self._silent_after_ms = silent_after_ms
        self._arbiter = 0
        self._sequence = 0
        self._answered = 0
        self._wanted_since = 0
        """The first question of those that ask for the vote without a gap; 0: it is not wanted."""
        self._state: VoteState = "open"
        self._heard_at: Milliseconds | None = None
        self._asks_since: Milliseconds | None = None
        self.new_life()

    def new_life(self) -> None:
        """What the life before was given, and said, is over."""
        self._sequence = self._answered = self._wanted_since = 0
        self._state = "open"
        self._asks_since = None
        self.stance: int = COUNTS_ON_ARBITER if self.configured else NO_ARBITER
        """What heartbeats say."""
        self._claimed_by: int | None = 0
        """The first heartbeat that took the word back; None: none was sent yet."""
        self._claim_heard = True
        self._other: int | None = None

    def is_silent(self, now: Milliseconds) -> bool:
        """Whether the arbiter did not answer for too long."""
        since = max(self._asks_since or now, self._heard_at or Milliseconds(0))
        return now - since > self._silent_after_ms

    # the other node

    def sent(self, sequence: int) -> None:
        """A heartbeat with `stance` goes out."""
        if self.stance == COUNTS_ON_ARBITER and self._claimed_by is None:
            self._claimed_by = sequence

    def other_said(self, stance: int, answered: int) -> None:
        """A heartbeat of the other node, in our view. `answered`: which of ours it had heard; 0 for none."""
        self._other = stance
        if self._claimed_by is not None and answered >= self._claimed_by:
            self._claim_heard = True

    @property
    def agreed_stance(self) -> int:
        """What the other node knows for certain: a word that was taken back holds until it has heard of that."""
        return self.stance if self._claim_heard else WITHOUT_ARBITER

    @property
    def is_dispensed_with(self) -> bool:
        """Whether both nodes would go on without it at present."""
        return self._goes_without()

    def _goes_without(self) -> bool:
        """Whether both have said that they do without; a node without this directive, or an older one, always does."""
        mine = self.stance != COUNTS_ON_ARBITER or not self._claim_heard
        return mine and self._other in (NO_ARBITER, WITHOUT_ARBITER)

    def state(self) -> VoteState:
        """For a node whose view lacks the other one."""
        if not self.configured or self._other == NO_ARBITER:
            return "needless"
        if self._state == "open" and self._goes_without():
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
        """The next question."""
        self._sequence += 1
        if not wants:
            self._wanted_since, self._state = 0, "open"
        elif not self._wanted_since:
            self._wanted_since = self._sequence
        if self._asks_since is None:
            self._asks_since = now
        if not wants:
            self._take_stance(now)
        holds = self._state == "given"
        return Ask(me, self._sequence, self._arbiter, voters, view, together, wants, holds, down)

    def _take_stance(self, now: Milliseconds) -> None:
        """Only while the other node is heard: it has to know."""
        if self.is_silent(now) and self.stance == COUNTS_ON_ARBITER:
            self.stance = WITHOUT_ARBITER
            self._claimed_by, self._claim_heard = None, False
        elif not self.is_silent(now):
            self.stance = COUNTS_ON_ARBITER

    def answer(self, answer: ArbiterAnswer, me: str, now: Milliseconds) -> bool:
        """The arbiter's word. True: it is another life of it, which has to be asked again."""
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
