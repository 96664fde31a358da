"""Follows replication while a drill runs (pure)."""

from __future__ import annotations

from collections.abc import Sequence

from manage.resources.replication.replica_sync_state import Replica


class ReplicationWatch:
    """Compares the state of database replication during a live drill with the state before the drill.

    Resources whose earlier replication state is unknown are ignored.
    """

    def __init__(self, before: Sequence[Replica]) -> None:
        self._verified = {
            each.instance.resource for each in before if each.sync.is_healthy and not each.instance.is_promoted
        }
        self._histories = {each.instance.resource: each.histories[0] for each in before if each.histories}
        self.losses: list[str] = []
        """A sentence for each new primary that did not get its data from the previous primary."""

    @property
    def is_needed(self) -> bool:
        """Whether the replication state of any resource was known before the drill, so that it can be compared."""
        return bool(self._verified or self._histories)

    def observe(self, replicas: Sequence[Replica]) -> tuple[str, ...]:
        """Check the current state of the database replicas, and return a description of each that is not known to be in
        sync.

        If a new primary has not replicated from the previous one, add a warning about data loss to `losses`.
        """
        waiting = []
        for each in replicas:
            name, place = each.instance.resource, each.instance.place
            if name in self._verified and not each.sync.is_healthy:
                waiting.append(f"{name} on {place} ({each.detail})")
            elif name in self._histories and each.instance.is_promoted:
                if not each.histories:
                    waiting.append(f"{name} on {place} (the primary cannot be queried)")
                    continue
                if self._histories[name] not in each.histories:
                    cause = f"the new primary on {place} has not replicated from the previous primary"
                    self.losses.append(f"{name} may have lost data: {cause}")
                self._histories[name] = each.histories[0]
        return tuple(waiting)
