"""What a DC waits for where nothing fences: nodes that left the cluster and still stop what they ran (pure core).

When the messaging process of a node dies alone, the node's executor stops everything, and somebody there tells the
others how far that is (heartbeat's last words). Whatever the policy engine decided before the end could start a second
time what still runs there: so it is not asked, but for the stops of a DC without quorum. How long that may last is the
messaging layer's business.
"""

from __future__ import annotations

from crmd.states import State


def holds_back(emptying: tuple[str, ...], state: State, *, fencing: bool) -> bool:
    """Whether nothing is to be decided now. With fencing such a node is fenced, which is quicker and certain."""
    return bool(emptying) and not fencing and state is State.POLICY_ENGINE


def sentences(emptying: tuple[str, ...], *, fencing: bool) -> tuple[str, ...]:
    """What people are told meanwhile."""
    if not emptying or fencing:
        return ()
    names = ", ".join(emptying)
    return (f"heartbeat died on {names}: nothing is started elsewhere before what runs there is stopped.",)
