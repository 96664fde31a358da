"""The lease that limits how long a remote node runs resources without contact to a cluster that has no fencing.

| Input                                   | NONE      | HELD      | SUSPENDED | REVOKED |
|-----------------------------------------|-----------|-----------|-----------|---------|
| a beat with a lease                     | HELD      | HELD      | HELD      | REVOKED |
| a beat without a lease (fencing is on)  | NONE      | NONE      | NONE      | REVOKED |
| a beat in maintenance                   | SUSPENDED | SUSPENDED | SUSPENDED | REVOKED |
| the owner releases the node             | NONE      | NONE      | SUSPENDED | REVOKED |
| the executor has finished its self-stop | NONE      | HELD      | SUSPENDED | NONE    |

Every state becomes REVOKED when the node decides to stop all resources. A daemon restart changes no state.
"""

from __future__ import annotations

from enum import Enum

import msgspec

from crmd.remote_messages import Beat

BACKSTOP_MS = 1000
"""How long after the end of a lease the executor and systemd act in place of a daemon that hangs."""


class LeaseState(Enum):
    """The state of a remote node's lease, which determines whether it must stop its resources when it loses the
    cluster.
    """

    NONE = "none"
    """No action is required, because fencing protects the resources or the node is not in use."""
    HELD = "held"
    """Stop all resources at `Lease.ends_at`."""
    SUSPENDED = "suspended"
    """The node is in maintenance. Keep the resources running, even when the daemon is stopped."""
    REVOKED = "revoked"
    """Stop all resources now: the lease has expired, the node counts as fenced, or the daemon is shutting down."""


class Lease(msgspec.Struct, frozen=True):
    """A time limit on how long a remote node may run resources after it loses contact with the cluster.

    It is used in clusters that have no fencing.
    """

    state: LeaseState = LeaseState.NONE
    ends_at: int = 0
    """CLOCK_BOOTTIME in milliseconds. Used only in the state HELD."""

    @property
    def is_held(self) -> bool:
        """Whether the remote node holds a lease, and so must stop its resources unless the cluster renews the lease in
        time.
        """
        return self.state is LeaseState.HELD

    @property
    def is_binding(self) -> bool:
        """Whether the cluster may rely on this node to stop its resources by itself."""
        return self.state in (LeaseState.HELD, LeaseState.REVOKED)

    @property
    def backstop_at(self) -> int:
        """The fallback deadline for stopping resources after the lease has expired, or 0 if there is none.

        If this daemon has not acted by then, the executor and systemd enforce the stop.
        """
        return self.ends_at + BACKSTOP_MS if self.is_held else 0

    def requires_stop(self, now: int) -> bool:
        """Return whether all resources must be stopped."""
        return self.state is LeaseState.REVOKED or (self.is_held and now >= self.ends_at)

    def after_beat(self, beat: Beat, now: int, *, is_fresh: bool) -> Lease:
        """Return the lease as updated by a heartbeat from the cluster node that controls this remote node.

        An existing lease is extended only if that cluster node is allowed to run resources and `is_fresh` is true. A
        heartbeat is not fresh if it may have been waiting in a backlog.
        """
        if self.state is LeaseState.REVOKED:
            return self
        if not beat.lease_ms:
            return Lease(LeaseState.SUSPENDED if beat.in_maintenance else LeaseState.NONE)
        if (beat.renews and is_fresh) or not self.is_held:
            return Lease(LeaseState.HELD, now + beat.lease_ms)
        return self

    def after_release(self) -> Lease:
        """Return the lease after the cluster has stopped the connection cleanly."""
        return NO_LEASE if self.is_held else self

    def after_self_stop(self) -> Lease:
        """Return the new lease state for when the executor has run the stop action of every resource and exited."""
        return NO_LEASE if self.state is LeaseState.REVOKED else self


NO_LEASE = Lease()
REVOKED_LEASE = Lease(LeaseState.REVOKED)
