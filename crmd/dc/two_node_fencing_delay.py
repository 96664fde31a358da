"""Computes the fencing delay that prevents the nodes of a two-node cluster from fencing each other.

Both nodes know from the CIB which of them ran more resources. The node with fewer resources waits, so its peer fences
it first if the peer is alive. The fencer skips the delay if a device reports that the target is already off.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from heartbeat.messages import Quorum
from stonith.timeline import race_delay_ms, race_winner


def fencing_delay_ms(
    quorum: Quorum, members: Collection[str], me: str, target: str, running_on: Callable[[str], int], deadtime_ms: int
) -> int:
    """Return how long to wait before fencing `target`, so that the nodes of a split two-node cluster do not fence each
    other at once.

    The node that runs fewer resources waits. `running_on` returns the number of resources last known to run on a node.
    """
    if quorum.expected != 2 or quorum.basis != "two_node" or quorum.undisputed or target in members:
        return 0
    return race_delay_ms(deadtime_ms) if race_winner((me, target), running_on) == target else 0
