"""Changing what tools and daemons set most: cluster properties, permanent node attributes, node entries."""

from __future__ import annotations

from cib.requests import Request
from cib.status import tag
from cib.tree.name_values import BOOTSTRAP_OPTIONS
from cib.values.attribute_names import attribute_id


def set_property(name: str, value: str) -> Request:
    """Set a cluster property."""
    pair = tag("nvpair", [("id", attribute_id(BOOTSTRAP_OPTIONS, name)), ("name", name), ("value", value)])
    inside = f"{tag('cluster_property_set', [('id', BOOTSTRAP_OPTIONS)])}>{pair}/></cluster_property_set>"
    return _modify("crm_config", inside)


def set_node_attribute(node_id: str, name: str, value: str, set_id: str = "", pair_id: str = "") -> Request:
    """Set a permanent attribute of a node that has an entry; `value++` and `value+=N` add to a present value.

    `pair_id`: that of the value in a set where it stands already.
    """
    used = set_id or f"nodes-{node_id}"
    pair = tag("nvpair", [("id", pair_id or attribute_id(used, name)), ("name", name), ("value", value)])
    inside = f"{tag('instance_attributes', [('id', used)])}>{pair}/></instance_attributes>"
    return _modify("nodes", f"{tag('node', [('id', node_id)])}>{inside}</node>", score_update=True)


def delete_node_attribute(node_id: str, name: str) -> Request:
    """Delete a permanent attribute of a node, in whichever set it stands."""
    path = f"/cib/configuration/nodes/node[@id='{node_id}']/instance_attributes/nvpair[@name='{name}']"
    return Request("delete", xpath=path, multiple=True)


def add_node(node_id: str, uname: str) -> Request:
    """Enter a node; it has a vote as soon as the change is in force."""
    return _modify("nodes", f"{tag('node', [('id', node_id), ('uname', uname)])}/>")


def add_remote_node(name: str) -> Request:
    """Enter a node without a vote, so that it can have attributes."""
    return _modify("nodes", f"{tag('node', [('id', name), ('uname', name), ('type', 'remote')])}/>")


def remove_node(node_id: str) -> Request:
    """Delete a node's entry and with it its vote."""
    return Request("delete", xpath=f"/cib/configuration/nodes/node[@id='{node_id}']")


def _modify(section: str, inside: str, *, score_update: bool = False) -> Request:
    xml = f"<{section}>{inside}</{section}>".encode()
    return Request("modify", section=section, xml=xml, allow_create=True, score_update=score_update)
