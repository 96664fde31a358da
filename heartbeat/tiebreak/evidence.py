"""What a node knows of those that are not in its view, beside their silence."""

from typing import Literal

import msgspec

from ipc.units import Milliseconds

VoteState = Literal["needless", "given", "open", "refused", "kept"]
"""Of the arbiter's vote: no arbiter decides; this node has it; it is needed and not given (yet); the other node has it
and was heard by the arbiter lately; the other node has it, and the arbiter does not hear it either."""


class Tiebreakers(msgspec.Struct, frozen=True):
    """What ha.cf says about going on alone."""

    arbiter: str = ""
    """Its name; empty: there is none."""
    pings: bool = False
    """There are addresses to ask."""
    wait_for_all: bool = False
    """A node that starts serves only once it was together with all nodes."""


class Evidence(msgspec.Struct, frozen=True):
    """As far as this node can tell."""

    down: tuple[str, ...] = ()
    """Nodes that are off for certain: fenced, gone in good order, or by a person's word."""
    vote: VoteState = "needless"
    arbiter: str = ""
    fencing: bool = False
    """Whoever is taken for lost is switched off before anything is started in its place."""
    survivor_reaches: bool = True
    """An address of `ping` has answered since the other node fell silent, or there is none that could tell."""
    starter_reaches: bool = True
    """One answers now, or none is configured."""
    reached_since: Milliseconds = Milliseconds(0)
    """Since when one answers without a gap."""


NOTHING = Evidence()
