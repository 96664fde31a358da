"""The interface for assigning a resource of any kind to a node.

Assigning one resource can require assigning another first, such as its parent or a colocation primary. The modules for
the different kinds call each other through this interface, which avoids import cycles.
"""

from __future__ import annotations

from pengine.working_set.cluster_model import Node, Resource


class Assigner:
    """Chooses nodes for resources."""

    def assign(self, resource: Resource, prefer: Node | None, stop_if_fail: bool) -> Node | None:
        """Assign a resource after the resources that it depends on, and return its node.

        `prefer` is chosen if it has the best score. If no node is found and `stop_if_fail` is true, the resource will
        be stopped. Otherwise it may still be assigned later.
        """
        raise NotImplementedError
