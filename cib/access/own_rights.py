"""What somebody is told of his own rights who may not read everything, and so perhaps not the lists either."""

from __future__ import annotations

import msgspec

OPTIONS, CONSTRAINTS, STATUS = "/crm_config", "/constraints", "/status"


class Part(msgspec.Struct, frozen=True):
    """Goes with a document of which access lists may hide something."""

    writes: tuple[str, ...] = ()
    """Where he may write anything: ids of resources, names of nodes, and sections with a slash before them.

    `/status/NODE` means that the user may write the whole status of that node.
    """

    def may_fence(self, node: str) -> bool:
        """Return whether the controller would accept this user's fencing requests for a node."""
        return f"{STATUS}/{node}" in self.writes
