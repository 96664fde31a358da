"""Computes the fencing delay that prevents the nodes of a two-node cluster from fencing each other.

Both nodes know from the CIB which of them ran more resources. The node with fewer resources waits, so its peer fences
it first if the peer is alive. The fencer skips the delay if a device reports that the target is already off.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from heartbeat.messages import Quorum

FENCING_DELAY_MS = 5000
"""The default delay, which is longer than most devices need.

`pcmk_delay_base` and `priority-fencing-delay` replace it.
"""


def fencing_delay_ms(
    quorum: Quorum, members: Collection[str], me: str, target: str, running_on: Callable[[str], int]
) -> int:
    """Return how long to wait before fencing `target`, so that the nodes of a split two-node cluster do not fence each
    other at once.

    The node that runs fewer resources waits. `running_on` returns the number of resources last known to run on a node.
    """
    if quorum.expected != 2 or quorum.basis != "two_node" or quorum.undisputed or target in members:
        return 0
    mine, its = running_on(me), running_on(target)
    return FENCING_DELAY_MS if (-its, target) < (-mine, me) else 0
