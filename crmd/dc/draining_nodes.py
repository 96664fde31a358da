"""Delays scheduling while a lost node drains, if fencing is disabled.

If only a node's heartbeat daemon dies, its executor stops all resources and a helper process reports the progress in
crash announcements. Until the drain ends, a transition could start a resource that is still running there. The
scheduler is therefore not run, except for the stops of a DC without quorum. The cluster stack limits the wait.
"""

from __future__ import annotations

from crmd.states import State


def blocks_scheduling(draining: tuple[str, ...], state: State, *, fencing: bool) -> bool:
    """Return whether the scheduler must wait for a node that dropped out of the cluster to finish stopping its
    resources.

    There is no wait if fencing is enabled, because such a node is fenced.
    """
    return bool(draining) and not fencing and state is State.POLICY_ENGINE


def drain_notices(draining: tuple[str, ...], *, fencing: bool) -> tuple[str, ...]:
    """Return the status message that explains that the DC is waiting for lost nodes to stop their resources."""
    if not draining or fencing:
        return ()
    names = ", ".join(draining)
    return (f"heartbeat died on {names}. Failover is delayed until the resources there have stopped.",)
