"""A deliberate scheduler defect that ignores the target of a live migration.

Only seeds with migrating guests can detect it (`scenario.FIRST_WITH_ROUTINES`).
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager

from pengine.status import migration_history, status_reader
from pengine.working_set.cluster_model import Cluster, Node, Resource
from tests.simulation.patching import replaced


def migration_target_is_ignored() -> AbstractContextManager[None]:
    """Make the scheduler ignore that a migrating guest may already be on its target."""

    def add_target(_cluster: Cluster, _resource: Resource, _target: Node, *, failed: bool) -> None:
        del failed

    return replaced(
        (migration_history, "_add_target", add_target),
        (status_reader, "resolve_possible_arrivals", lambda _cluster: None),
    )


CORES: dict[str, Callable[[], AbstractContextManager[None]]] = {
    migration_target_is_ignored.__name__: migration_target_is_ignored
}
