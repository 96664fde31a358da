"""Precompute which clone instance is promoted if the node of a promoted instance becomes unavailable."""

from __future__ import annotations

from collections.abc import Collection

from pengine.constants import PROMOTED, UNKNOWN
from pengine.placement.clone_instances import instance_number
from pengine.working_set.cluster_model import Resource

_NONE: frozenset[int] = frozenset()


class PromotionCandidates:
    """The promoted instances of a clone, and the instances to promote if they are lost. Used by the scheduler's cache.

    `promoted` holds the indices of the nodes with a promoted instance. `_next` holds the node indices of the
    candidates, best first. `is_settled` is true if this ranking can be used without rescheduling the clone.
    """

    __slots__ = ("_max", "_next", "is_settled", "promoted")

    def __init__(self, resource: Resource) -> None:
        self._max = resource.settings.promoted_max
        self._next: tuple[int, ...] = ()
        self.promoted = _NONE
        self.is_settled = False
        if not resource.settings.promotable:
            return
        instances = [instance for instance in resource.children if instance.found.running_on]
        self.promoted = frozenset(
            instance.found.running_on[0].index
            for instance in instances
            if any(one.found.orig_role == PROMOTED for one in instance.children or (instance,))
        )
        self.is_settled = resource.settings.promoted_node_max > 0 and all(
            not instance.children and instance.settings.target_role == UNKNOWN for instance in instances
        )
        if self.is_settled:
            # This matches `pengine.placement.promotion` when only scores and instance numbers differ.
            heirs = [one for one in instances if one.placement.promotion_priority >= 0 and one.priority >= 0]
            heirs.sort(key=lambda one: (-one.placement.promotion_priority, -one.priority, instance_number(one)))
            self._next = tuple(
                one.found.running_on[0].index for one in heirs if one.found.running_on[0].index not in self.promoted
            )

    def successors(self, staying: Collection[int]) -> frozenset[int]:
        """Return the indices of the nodes whose instance must be promoted if only the nodes in `staying` remain."""
        vacant = self._max - len(self.promoted.intersection(staying))
        return frozenset([index for index in self._next if index in staying][:vacant])
