"""Determine when a lost node has certainly been reset by its watchdog. docs/design/fencing.md gives the proof."""

from __future__ import annotations

from ipc.time_units import Milliseconds
from stonith.device import is_same_node
from stonith.events import DevicesChanged, WatchdogPromise
from stonith.timeline import watchdog_wait_ms


class NotCertain(Exception):
    """Watchdog fencing cannot be relied on. The message gives the reason, or is empty if the feature is disabled."""


class WatchdogFencing:
    """Holds the watchdog fencing settings, and tracks which nodes have promised to reset themselves when isolated."""

    def __init__(self) -> None:
        self._wanted_ms = 0
        self._hosts: tuple[str, ...] | None = None
        self._nodes: tuple[WatchdogPromise, ...] = ()

    def configure(self, event: DevicesChanged) -> None:
        """Apply the watchdog fencing settings from the CIB."""
        self._wanted_ms, self._hosts = event.watchdog_ms, event.watchdog_hosts

    def set_promises(self, nodes: tuple[WatchdogPromise, ...]) -> None:
        """Replace the list of nodes that have promised to reset themselves by watchdog when isolated."""
        self._nodes = nodes

    def promised(self, target: str, incarnation: int) -> WatchdogPromise:
        """Return the guarantee that the node `target` gave to reset itself by watchdog if it becomes isolated.

        `incarnation` identifies the run of the node's cluster software that is being fenced. Raises NotCertain if there
        is no reliable guarantee for that run.
        """
        if not self._wanted_ms:
            raise NotCertain
        if self._hosts is not None and not any(is_same_node(host, target) for host in self._hosts):
            raise NotCertain("no fence_watchdog device lists it")
        found = next(
            (each for each in self._nodes if is_same_node(each.name, target) and each.life == incarnation), None
        )
        if found is None:
            raise NotCertain("it has not reported an active watchdog for self-fencing")
        return found

    def is_timeout_too_short(self, promise: WatchdogPromise) -> bool:
        """Return whether fencing-watchdog-timeout is too short for a node's watchdog and is therefore overridden."""
        return 0 < self._wanted_ms < watchdog_wait_ms(self._wanted_ms, promise.watchdog_ms)

    def down_at(self, target: str, incarnation: int) -> Milliseconds:
        """Return the time at which a lost node has certainly reset itself. Raises NotCertain."""
        found = self.promised(target, incarnation)
        if found.without_since is None:
            raise NotCertain("watchdog fencing requires a majority in a cluster of at least three nodes")
        return Milliseconds(found.without_since + watchdog_wait_ms(self._wanted_ms, found.watchdog_ms))
