"""What a node and the arbiter say to each other: one question, one answer, each in an authenticated datagram."""

import msgspec

from heartbeat.messages import Member


class Ask(msgspec.Struct, frozen=True, tag="ask", array_like=True):
    """A node says how it stands, every second or more often, and asks for the vote where it needs it."""

    sender: Member
    sequence: int
    """Grows within a generation."""
    arbiter: int
    """The generation of the arbiter that the sender heard last; 0: none. Another one takes no heed of the rest."""
    voters: tuple[str, ...]
    """The two nodes, sorted: this vote is between them."""
    view: int
    """The newest view that the sender has installed."""
    together: int
    """The newest view of which the sender knows that both were in it; 0: none in this life."""
    wants: bool
    """The other node is not heard."""
    holds: bool
    """The sender was given the vote, and goes on by it."""
    down: bool
    """The other node is off for certain."""


class ArbiterAnswer(msgspec.Struct, frozen=True, tag="answer", array_like=True):
    """Who has the vote. It was on the arbiter's disk before this was sent."""

    sender: Member
    sequence: int
    """That of the question."""
    holder: str
    """Empty: nobody."""
    heard: bool
    """The arbiter heard the holder lately."""
