"""The elements of a configuration that people make and name: where each lives, and what it refers to."""

from __future__ import annotations

from typing import NamedTuple


class ObjectKind(NamedTuple):
    """One such element."""

    keyword: str
    """What its line in the shell begins with."""
    heading: str
    """What stands above a list of them."""
    section: str
    """Empty: it is a section itself."""
    rank: int
    """`configure show` prints lower ones first."""
    refers_by: tuple[str, ...] = ()
    """Its attributes that name a resource or a template."""
    members: str = ""
    """The elements that it is there for."""
    least: int = 1
    """How many of those it takes."""


OBJECTS = {
    "node": ObjectKind("node", "Nodes", "nodes", 1),
    "template": ObjectKind("rsc_template", "Templates", "resources", 2),
    "primitive": ObjectKind("primitive", "Resources", "resources", 3, ("template",)),
    "bundle": ObjectKind("bundle", "Bundles", "resources", 4),
    "group": ObjectKind("group", "Groups", "resources", 5, members="primitive"),
    "master": ObjectKind("ms", "Promotable clones", "resources", 6, members="primitive"),
    "clone": ObjectKind("clone", "Clones", "resources", 7, members="primitive"),
    "tag": ObjectKind("tag", "Tags", "tags", 8, members="obj_ref"),
    "rsc_location": ObjectKind("location", "Where resources run", "constraints", 9, ("rsc",), "resource_ref"),
    "rsc_colocation": ObjectKind(
        "colocation", "What runs together", "constraints", 9, ("rsc", "with-rsc"), "resource_ref", 2
    ),
    "rsc_order": ObjectKind("order", "What starts first", "constraints", 9, ("first", "then"), "resource_ref", 2),
    "rsc_ticket": ObjectKind("rsc_ticket", "Tickets", "constraints", 10, ("rsc",), "resource_ref"),
    "fencing-topology": ObjectKind("fencing_topology", "Levels of fencing", "", 11),
    "cluster_property_set": ObjectKind("property", "Cluster options", "crm_config", 12),
    "acl_role": ObjectKind("role", "Access: roles", "acls", 15),
    "acl_target": ObjectKind("acl_target", "Access: users", "acls", 16),
    "acl_group": ObjectKind("acl_group", "Access: groups", "acls", 16),
    "acl_user": ObjectKind("user", "Access: users of earlier versions", "acls", 16),
    "alert": ObjectKind("alert", "Alerts", "alerts", 17),
}
"""By their tags."""
DEFAULTS = {"rsc_defaults": 13, "op_defaults": 14}
"""The sections whose `meta_attributes` are objects, each with its rank; its name is their keyword."""
CONSTRAINTS = tuple(tag for tag, kind in OBJECTS.items() if kind.section == "constraints")


def section_of(tag: str) -> str:
    """Where an element lives; empty where that does not follow from its tag."""
    return OBJECTS[tag].section if tag in OBJECTS else ""
