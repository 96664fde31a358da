"""Nodes that reset themselves by their watchdog, and when that is certain to have happened.

The proof is in docs/design/fencing.md, "Nodes that reset themselves".
"""

from __future__ import annotations

from ipc.units import Milliseconds
from stonith.device import is_same_node
from stonith.events import DevicesChanged, OwnReset

FACTOR = 2
"""So many times its watchdog's time after a majority went on without it, a node is down. At most half of one time
passes before it stops feeding the watchdog; the rest is for a device that is late, and for different clocks."""


class NotCertain(Exception):
    """That a node resets itself can't be relied on; the message says why, or nothing where nobody wants it."""


class OwnResets:
    """What the configuration allows, and what the nodes promised."""

    def __init__(self) -> None:
        self._wanted_ms = 0
        self._hosts: tuple[str, ...] | None = None
        self._nodes: tuple[OwnReset, ...] = ()

    def configure(self, event: DevicesChanged) -> None:
        """The CIB says this now."""
        self._wanted_ms, self._hosts = event.watchdog_ms, event.watchdog_hosts

    def know(self, nodes: tuple[OwnReset, ...]) -> None:
        """The nodes say this now."""
        self._nodes = nodes

    def promised(self, target: str, life: int) -> OwnReset:
        """What this life of a node has promised. Raises NotCertain."""
        if not self._wanted_ms:
            raise NotCertain
        if self._hosts is not None and not any(is_same_node(host, target) for host in self._hosts):
            raise NotCertain("no watchdog's device names it")
        found = next((each for each in self._nodes if is_same_node(each.name, target) and each.life == life), None)
        if found is None:
            raise NotCertain("it has not said that a watchdog resets it when it is cut off")
        return found

    def disbelieves(self, promise: OwnReset) -> bool:
        """Whether the configured time is too short for a node's watchdog, so that it does not count."""
        return 0 < self._wanted_ms < FACTOR * promise.watchdog_ms

    def down_at(self, target: str, life: int) -> Milliseconds:
        """When a node that is gone is certain to have reset itself. Raises NotCertain."""
        found = self.promised(target, life)
        if found.without_since is None:
            raise NotCertain("it resets itself, but here is no majority of at least three nodes that could rely on it")
        return Milliseconds(found.without_since + max(self._wanted_ms, FACTOR * found.watchdog_ms))
