"""The tiebreaker settings and observations that determine whether one of two nodes has quorum."""

from typing import Literal

import msgspec

from ipc.time_units import Milliseconds

VoteState = Literal["needless", "given", "open", "refused", "kept"]
"""The state of the arbiter's vote from this node's point of view.

- needless: no vote is required.
- given: this node holds the vote.
- open: the vote is required but has not been granted.
- refused: the peer holds the vote and is in contact with the arbiter.
- kept: the peer holds the vote but has lost contact with the arbiter.
"""


class Tiebreakers(msgspec.Struct, frozen=True):
    """The ha.cf settings that decide whether a node may continue without its peer."""

    arbiter: str = ""
    """The arbiter's name, or an empty string."""
    pings: bool = False
    """Whether ping addresses are configured."""
    wait_for_all: bool = False
    """Whether a starting node must see all other nodes before it can have quorum."""


class Evidence(msgspec.Struct, frozen=True):
    """The fencing, arbiter and ping results that enter the two-node quorum decision."""

    down: tuple[str, ...] = ()
    """The nodes that are certainly down: fenced, stopped cleanly, or confirmed by an administrator."""
    vote: VoteState = "needless"
    arbiter: str = ""
    fencing: bool = False
    """Whether a lost node is fenced before its resources are started elsewhere."""
    survivor_reaches: bool = True
    """Whether a ping address has replied since the peer went silent. Also true if no address is usable."""
    starter_reaches: bool = True
    """Whether a ping address currently replies. Also true if none is configured."""
    reached_since: Milliseconds = Milliseconds(0)
    """The time since which a link has been open and a ping address has been continuously reachable."""
    has_link: bool = True
    """Whether a link is open. Without one, the silence of the peer proves nothing."""
    peer_needs_vote: bool = True
    """Whether the peer knows that this node relies on the arbiter. Otherwise it may continue without the vote."""


NOTHING = Evidence()
