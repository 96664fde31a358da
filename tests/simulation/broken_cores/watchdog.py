"""Deliberate defects in watchdog fencing.

Only seeds with watchdogs can detect them (`scenario.FIRST_WITH_WATCHDOGS`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import AbstractContextManager

from heartbeat.quorum.watchdog_fencing import ResetPromise
from ipc.time_units import Milliseconds
from stonith.watchdog_fencing import NotCertain, WatchdogFencing
from tests.simulation.patching import replaced


def failover_before_the_watchdog_fires() -> AbstractContextManager[None]:
    """Treat a lost node as reset half a second after the majority has excluded it."""

    def down_at(own_resets: WatchdogFencing, target: str, life: int) -> Milliseconds:
        since = own_resets.promised(target, life).without_since
        if since is None:
            raise NotCertain
        return Milliseconds(since + 500)

    return replaced((WatchdogFencing, "down_at", down_at))


def isolated_node_feeds_its_watchdog() -> AbstractContextManager[None]:
    """Make a node feed its watchdog even if it has lost contact with the majority."""

    def holds(_promise: ResetPromise, _voters: Collection[str], _down: Collection[str], _now: Milliseconds) -> bool:
        return True

    return replaced((ResetPromise, "holds", holds))


CORES: dict[str, Callable[[], AbstractContextManager[None]]] = {
    make.__name__: make for make in (failover_before_the_watchdog_fires, isolated_node_feeds_its_watchdog)
}
