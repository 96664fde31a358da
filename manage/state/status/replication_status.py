"""The replication state of a database instance, as the health check computes it and every interface shows it."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct


class WalStatus(Struct, frozen=True):
    """The values that a PostgreSQL server reports about its write-ahead log (WAL)."""

    role: Literal["primary", "standby"]
    timeline: int
    receive_lag_bytes: int | None = None
    """The WAL that the primary had written when the check began and that this standby has not received, if known."""
    replay_lag_bytes: int | None = None
    """The WAL that the primary had written when the check began and that this standby has not replayed, if known."""
    is_replay_paused: bool = False
    blocked_commits: int = 0
    """The commits that waited for a synchronous standby for at least three seconds."""
    receiver_error: str = ""
    """The last error of a standby that receives no WAL, if its log is a readable file."""

    @property
    def text(self) -> str:
        """The timeline and the lag, for display."""
        lags = (("receive", self.receive_lag_bytes), ("replay", self.replay_lag_bytes))
        known = (f"{name} lag {_size(lag)}" for name, lag in lags if lag is not None)
        return ", ".join([f"timeline {self.timeline}", *known])


class ReplicaStatus(Struct, frozen=True):
    """The replication state of one running instance of a promotable resource."""

    resource: str
    node: str
    """For a bundle, the name of the replica."""
    is_promoted: bool
    sync: str
    """`primary`, `in-sync`, `asynchronous`, `behind`, `broken` or `unknown`."""
    level: str
    """The level of the instance's health finding."""
    problem: str
    """The cause of that finding, for display. Empty if the instance is healthy."""
    checked_at: int
    """The time of the check, in seconds since the epoch."""
    wal: WalStatus | None = None
    """Null unless a PostgreSQL server answered."""

    @property
    def label(self) -> str:
        """The state for display."""
        return self.sync.replace("-", " ")

    @property
    def figures(self) -> str:
        """The timeline and the lag for display, or an empty string."""
        return self.wal.text if self.wal is not None else ""


def _size(count: int) -> str:
    for unit, shift in (("GiB", 30), ("MiB", 20), ("KiB", 10)):
        if count >> shift:
            return f"{count / (1 << shift):.1f} {unit}"
    return f"{count} B"
