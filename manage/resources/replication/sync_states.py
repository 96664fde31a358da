"""The replication states of an instance."""

from __future__ import annotations

from enum import StrEnum


class Sync(StrEnum):
    """The replication state of an instance."""

    PRIMARY = "primary"
    IN_SYNC = "in-sync"
    ASYNCHRONOUS = "asynchronous"
    """The instance replicates as configured, but may lack the latest commits."""
    BEHIND = "behind"
    BROKEN = "broken"
    UNKNOWN = "unknown"

    @property
    def has_all_data(self) -> bool:
        """Whether the instance is known to have the current data."""
        return self in (Sync.PRIMARY, Sync.IN_SYNC)

    @property
    def is_healthy(self) -> bool:
        """Whether the instance is known to work as configured."""
        return self.has_all_data or self is Sync.ASYNCHRONOUS
