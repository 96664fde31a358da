"""Identify resources that depend on Corosync, such as DLM and GFS2."""

from __future__ import annotations

from cib.tree.nvpairs import values_of
from cib.tree.xml import Element

_AGENTS = {
    "controld": "the distributed lock manager (DLM)",
    "dlm": "the distributed lock manager (DLM)",
    "lvmlockd": "lvmlockd",
    "clvm": "clustered LVM",
    "clvmd": "clustered LVM",
    "o2cb": "the lock manager of OCFS2",
}
"""The service that each agent type manages."""
_FILESYSTEMS = {"gfs2": "GFS2", "ocfs2": "OCFS2"}


def corosync_dependent_service(primitive: Element) -> str:
    """Return the display name of a resource's service if it requires Corosync, otherwise an empty string."""
    kind = (primitive.get("type") or "").lower()
    if kind == "filesystem":
        return _FILESYSTEMS.get(values_of([primitive], "instance_attributes").get("fstype", "").lower(), "")
    return _AGENTS.get(kind.removesuffix(".service"), "")
