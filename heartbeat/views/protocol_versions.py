"""The supported protocol versions, and the handling of incompatible peers (pure).

Within one version, messages may only gain fields with defaults, and new message types are sent only once every member
supports them. Any other change must increase NEWEST and keep supporting the previous version, so that a rolling upgrade
can advance one version at a time.
"""

from __future__ import annotations

from collections.abc import Iterator

from heartbeat.packets import Heartbeat
from ipc.log.record import Note

OLDEST, NEWEST = 1, 1
"""The range of supported protocol versions."""


def is_understood(heartbeat: Heartbeat) -> bool:
    """Whether this node and the heartbeat's sender support a common protocol version."""
    return heartbeat.oldest <= NEWEST and heartbeat.newest >= OLDEST


class IncompatiblePeers:
    """Tracks the peers that share no protocol version with this node. Their heartbeats are ignored."""

    def __init__(self) -> None:
        self._told: set[str] = set()

    def warn_once(self, heartbeat: Heartbeat) -> Iterator[Note]:
        """Yield an error the first time that an incompatible peer is seen."""
        name = heartbeat.sender.name
        if name not in self._told:
            self._told.add(name)
            text = (
                f"{_difference(heartbeat)}, so it cannot join. Install the same Pacekeeper version on {name} "
                "as on this node"
            )
            yield Note("error", "peer.version", text, {"peer": name})


def why_to_leave(heartbeat: Heartbeat, *, in_view: bool) -> str:
    """Return why this node must exit after seeing a peer with an incompatible protocol version, or "" if it may stay.

    Such nodes would form two separate clusters (split brain). A starting node therefore exits if the peer is already a
    cluster member. If both are starting, the node with the older version exits.
    """
    if in_view or (heartbeat.view is None and heartbeat.newest < OLDEST):
        return ""
    return f"{_difference(heartbeat)}: install the version that {heartbeat.sender.name} has, then start this node again"


def _difference(heartbeat: Heartbeat) -> str:
    age = "older" if heartbeat.newest < OLDEST else "newer"
    return (
        f"{heartbeat.sender.name} runs an incompatible {age} version (protocol {heartbeat.oldest} to "
        f"{heartbeat.newest}; this node supports {OLDEST} to {NEWEST})"
    )
