"""The kinds of configuration object (resources, constraints and so on), with their CIB sections and references."""

from __future__ import annotations

from typing import NamedTuple


class ObjectKind(NamedTuple):
    """The properties of one kind of configuration object, such as a group or a location constraint."""

    keyword: str
    """The keyword that defines such an object in `crm configure`."""
    heading: str
    """The heading for a list of such objects."""
    section: str
    """The CIB section that contains the object. Empty if the object is itself a section."""
    rank: int
    """The sort order in `configure show`, lowest first."""
    refers_by: tuple[str, ...] = ()
    """The attributes that refer to a resource or template."""
    members: str = ""
    """The tag of the object's members, if it is a container."""
    least: int = 1
    """The minimum number of members."""


OBJECTS = {
    "node": ObjectKind("node", "Nodes", "nodes", 1),
    "template": ObjectKind("rsc_template", "Templates", "resources", 2),
    "primitive": ObjectKind("primitive", "Resources", "resources", 3, ("template",)),
    "bundle": ObjectKind("bundle", "Bundles", "resources", 4),
    "group": ObjectKind("group", "Groups", "resources", 5, members="primitive"),
    "master": ObjectKind("ms", "Promotable clones", "resources", 6, members="primitive"),
    "clone": ObjectKind("clone", "Clones", "resources", 7, members="primitive"),
    "tag": ObjectKind("tag", "Tags", "tags", 8, members="obj_ref"),
    "rsc_location": ObjectKind("location", "Location constraints", "constraints", 9, ("rsc",), "resource_ref"),
    "rsc_colocation": ObjectKind(
        "colocation", "Colocation constraints", "constraints", 9, ("rsc", "with-rsc"), "resource_ref", 2
    ),
    "rsc_order": ObjectKind("order", "Order constraints", "constraints", 9, ("first", "then"), "resource_ref", 2),
    "rsc_ticket": ObjectKind("rsc_ticket", "Tickets", "constraints", 10, ("rsc",), "resource_ref"),
    "fencing-topology": ObjectKind("fencing_topology", "Fencing levels", "", 11),
    "cluster_property_set": ObjectKind("property", "Cluster options", "crm_config", 12),
    "acl_role": ObjectKind("role", "ACL roles", "acls", 15),
    "acl_target": ObjectKind("acl_target", "ACL users", "acls", 16),
    "acl_group": ObjectKind("acl_group", "ACL groups", "acls", 16),
    "acl_user": ObjectKind("user", "ACL users (legacy syntax)", "acls", 16),
    "alert": ObjectKind("alert", "Alerts", "alerts", 17),
}
"""The object kinds, keyed by XML tag."""
DEFAULTS = {"rsc_defaults": 13, "op_defaults": 14}
"""The sort order of the defaults sections. Their `meta_attributes` sets are objects, with the section as keyword."""
CONSTRAINTS = tuple(tag for tag, kind in OBJECTS.items() if kind.section == "constraints")


def section_of(tag: str) -> str:
    """Return the CIB section for elements with this tag, or an empty string if the tag does not determine it."""
    return OBJECTS[tag].section if tag in OBJECTS else ""
