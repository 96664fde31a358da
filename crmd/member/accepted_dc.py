"""Which DC a member takes: at most one for each (view, round), the latest. What another one sends is refused."""

from __future__ import annotations

from enum import Enum

from crmd.peer_messages import NO_TERM, Term


class OfferVerdict(Enum):
    """What a member makes of an offer."""

    ACCEPT = "accept"
    """It is from the latest DC."""
    AGAIN = "again"
    """It is from the DC that was accepted before: tell the state again."""
    REFUSE = "refuse"
    """It is from a DC of an earlier round, or from a second one of the same round."""


class AcceptedDc:
    """Which DC this node obeys. Invariant: in one (view, round) at most one DC is ever accepted."""

    def __init__(self) -> None:
        self.term: Term = NO_TERM
        """The accepted DC's term; NO_TERM: nobody."""
        self.serving = False
        """Whether the join is complete, so that orders may be taken."""
        self._newest: Term = NO_TERM

    def offered(self, term: Term) -> OfferVerdict:
        """Judge an offer; what is accepted holds from now on."""
        if self.term == term:
            self.serving = False
            return OfferVerdict.AGAIN
        if not term.newer(self._newest):
            return OfferVerdict.REFUSE
        self.term = self._newest = term
        self.serving = False
        return OfferVerdict.ACCEPT

    def obeys(self, term: Term) -> bool:
        """Whether an order of this term is to be carried out."""
        return self.serving and term == self.term

    def forget(self) -> None:
        """Obey nobody until the next offer. What was accepted once stays the lower bound for what comes."""
        self.term = NO_TERM
        self.serving = False

    @property
    def newest(self) -> Term:
        """The latest term ever accepted."""
        return self._newest
