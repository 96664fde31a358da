"""A summary of a restricted user's own write access, for users who may be unable to read the ACLs."""

from __future__ import annotations

import msgspec

OPTIONS, CONSTRAINTS, STATUS = "/crm_config", "/constraints", "/status"


class Part(msgspec.Struct, frozen=True):
    """The list of objects that a restricted user may write. It is sent along with the user's ACL-filtered CIB."""

    writes: tuple[str, ...] = ()
    """Objects that the user may write at least in part: resource ids, node names, and sections as `/SECTION`.

    `/status/NODE` means that the user may write the whole status of that node.
    """

    def may_fence(self, node: str) -> bool:
        """Return whether the controller would accept this user's fencing requests for a node."""
        return f"{STATUS}/{node}" in self.writes
