"""Which versions of the protocol a node speaks, and what follows where two nodes have none in common. Pure.

Within a version messages only gain fields with defaults, and kinds that are sent once every member knows them. Who
changes them otherwise raises NEWEST, and goes on speaking the one before: so a cluster is updated node by node, over
one version at a time.
"""

from __future__ import annotations

from collections.abc import Iterator

from heartbeat.packets import Heartbeat
from ipc.note import Note

OLDEST, NEWEST = 1, 1
"""Version 1 is that of release 0.1.0, which does not say so."""


def is_understood(heartbeat: Heartbeat) -> bool:
    """Whether this node and the sender have a version in common."""
    return heartbeat.oldest <= NEWEST and heartbeat.newest >= OLDEST


class Strangers:
    """The nodes with which this one has no version in common. They are not heard, whatever they say."""

    def __init__(self) -> None:
        self._told: set[str] = set()

    def heard(self, heartbeat: Heartbeat) -> Iterator[Note]:
        """Say once for each that it takes no part."""
        name = heartbeat.sender.name
        if name not in self._told:
            self._told.add(name)
            text = f"{_difference(heartbeat)}, so it takes no part here: install the version that this node has"
            yield Note("error", "peer.version", text, {"peer": name})


def why_to_leave(heartbeat: Heartbeat, *, in_view: bool) -> str:
    """Why this node must not go on beside the sender; empty: it may.

    Of two clusters that don't hear each other each would take the other one for lost. So whoever comes to a cluster
    that is there leaves, and of two that both begin the older one.
    """
    if in_view or (heartbeat.view is None and heartbeat.newest < OLDEST):
        return ""
    return f"{_difference(heartbeat)}: install the version that {heartbeat.sender.name} has, then start this node again"


def _difference(heartbeat: Heartbeat) -> str:
    age = "older" if heartbeat.newest < OLDEST else "newer"
    return (
        f"{heartbeat.sender.name} runs a version that is too much {age} than this node's (its protocol is "
        f"{heartbeat.oldest} to {heartbeat.newest}, here {OLDEST} to {NEWEST})"
    )
