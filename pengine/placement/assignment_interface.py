"""The interface for assigning a resource of any kind to a node.

Assigning one resource can require assigning another first, such as its parent or a colocation primary. The modules for
the different kinds call each other through this interface, which avoids import cycles.
"""

from __future__ import annotations

from pengine.placement.colocation_chains import ColocationChains
from pengine.working_set.cluster_model import Node, Resource


class Assigner:
    """Chooses nodes for resources."""

    chains: ColocationChains

    def assign(self, resource: Resource, prefer: Node | None, stop_if_fail: bool) -> Node | None:
        """Choose a node for a resource and return it. The resources that it depends on are assigned first.

        The node `prefer` is chosen if no other node has a higher score. If no node is suitable, `stop_if_fail` decides
        whether the resource is stopped or left for a later attempt.
        """
        raise NotImplementedError
