"""Ensures that a member accepts only the newest DC, and at most one DC per view and election round."""

from __future__ import annotations

from enum import Enum

from crmd.peer_messages import NO_TERM, Term


class OfferVerdict(Enum):
    """A member's decision about a join offer."""

    ACCEPT = "accept"
    """The offer has a newer term than any accepted before."""
    AGAIN = "again"
    """The offer is from the current DC, so the member reports its state again."""
    REFUSE = "refuse"
    """The offer is from an earlier round, or from a second DC in the same round."""


class AcceptedDc:
    """The DC that this node has accepted. At most one DC is ever accepted for each membership and election round."""

    def __init__(self) -> None:
        self.term: Term = NO_TERM
        """The accepted DC's term, or `NO_TERM`."""
        self.serving = False
        """Whether the join is complete, so that action requests are accepted."""
        self._newest: Term = NO_TERM

    def offered(self, term: Term) -> OfferVerdict:
        """Accept or refuse a DC's join offer. If it is accepted, that DC replaces the current one."""
        if self.term == term:
            self.serving = False
            return OfferVerdict.AGAIN
        if not term.newer(self._newest):
            return OfferVerdict.REFUSE
        self.term = self._newest = term
        self.serving = False
        return OfferVerdict.ACCEPT

    def obeys(self, term: Term) -> bool:
        """Return whether this node accepts action requests from the DC that `term` identifies."""
        return self.serving and term == self.term

    def forget(self) -> None:
        """Stop following the current DC.

        A future join offer must still come from a later election than any accepted so far.
        """
        self.term = NO_TERM
        self.serving = False

    @property
    def newest(self) -> Term:
        """The term (membership, election round and node) of the most recent DC that this node accepted.

        It is kept even after this node stops following that DC.
        """
        return self._newest
