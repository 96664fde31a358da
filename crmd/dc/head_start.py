"""Two nodes that lost each other, and may both be alive: only one of them may have the other one fenced.

Both know from the CIB who ran more. The one that ran less gives the other a head start: if that one is alive, it has us
fenced meanwhile. The fencer does not wait where a device says that the target is off.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from heartbeat.messages import Quorum

HEAD_START_MS = 5000
"""Longer than most devices take. `pcmk_delay_base` and `priority-fencing-delay` replace it."""


def head_start_ms(
    quorum: Quorum, members: Collection[str], me: str, target: str, running_on: Callable[[str], int]
) -> int:
    """How long the target is spared. `running_on`: how many resources a node had when both last knew."""
    if quorum.expected != 2 or quorum.basis != "two_node" or quorum.undisputed or target in members:
        return 0
    mine, its = running_on(me), running_on(target)
    return HEAD_START_MS if (-its, target) < (-mine, me) else 0
