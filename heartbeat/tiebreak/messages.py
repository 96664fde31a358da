"""The request and reply that a node and the arbiter exchange in authenticated datagrams."""

import msgspec

from heartbeat.messages import Member


class Ask(msgspec.Struct, frozen=True, tag="ask", array_like=True):
    """A node's periodic status message to the arbiter of a two-node cluster.

    The node also uses it to request the tie-breaking vote.
    """

    sender: Member
    sequence: int
    """A request counter that increases within a generation."""
    arbiter: int
    """The arbiter generation that the sender last saw, or 0.

    If it is outdated, the arbiter ignores the other fields.
    """
    voters: tuple[str, ...]
    """The sorted names of the cluster's two nodes."""
    view: int
    """The newest view that the sender has installed."""
    together: int
    """The latest view that both nodes are known to have installed during this incarnation, or 0."""
    wants: bool
    """Whether the sender requests the vote because its peer is unreachable."""
    holds: bool
    """Whether the sender already holds the vote and relies on it."""
    down: bool
    """Whether the peer is known to be down."""


class ArbiterAnswer(msgspec.Struct, frozen=True, tag="answer", array_like=True):
    """The arbiter's reply, which says which node has been given the tie-breaking vote.

    The arbiter saves that decision to disk before replying.
    """

    sender: Member
    sequence: int
    """The sequence number of the request."""
    holder: str
    """The node that holds the vote, or an empty string."""
    heard: bool
    """Whether the holder contacted the arbiter recently."""
    version: str = ""
    """The arbiter's version."""
