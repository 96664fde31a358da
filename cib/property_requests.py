"""Builds CIB requests that set cluster properties and permanent node attributes, and that add or remove nodes."""

from __future__ import annotations

from cib.document import Document
from cib.requests import Request
from cib.status import tag
from cib.tree.nvpairs import BOOTSTRAP_OPTIONS
from cib.values.attribute_names import attribute_id


def set_property(name: str, value: str) -> Request:
    """Set a cluster property."""
    pair = tag("nvpair", [("id", attribute_id(BOOTSTRAP_OPTIONS, name)), ("name", name), ("value", value)])
    inside = f"{tag('cluster_property_set', [('id', BOOTSTRAP_OPTIONS)])}>{pair}/></cluster_property_set>"
    return _modify("crm_config", inside)


def set_node_attribute(node_id: str, name: str, value: str, set_id: str = "", pair_id: str = "") -> Request:
    """Return a request that sets a permanent attribute of a configured node. `value++` and `value+=N` increment it.

    Pass `set_id` and `pair_id` to update an existing nvpair.
    """
    used = set_id or f"nodes-{node_id}"
    pair = tag("nvpair", [("id", pair_id or attribute_id(used, name)), ("name", name), ("value", value)])
    inside = f"{tag('instance_attributes', [('id', used)])}>{pair}/></instance_attributes>"
    return _modify("nodes", f"{tag('node', [('id', node_id)])}>{inside}</node>", score_update=True)


def delete_node_attribute(node_id: str, name: str) -> Request:
    """Return a request that deletes a permanent node attribute from all of the node's attribute sets."""
    path = f"/cib/configuration/nodes/node[@id='{node_id}']/instance_attributes/nvpair[@name='{name}']"
    return Request("delete", xpath=path, multiple=True)


def delete_empty_attribute_set(document: Document, node_id: str) -> list[Request]:
    """Return the request that deletes the set that `set_node_attribute` creates, if it is empty and unreferenced."""
    set_id = f"nodes-{node_id}"
    # The controller would reject a search for references in the request's own XPath as too costly on a large CIB.
    if document.root.xpath("configuration//*[@id-ref = $id]", id=set_id):
        return []
    path = f"/cib/configuration/nodes/node[@id='{node_id}']/instance_attributes[@id='{set_id}']"
    return [Request("delete", xpath=f"{path}[not(*)][not(comment())]", multiple=True)]


def add_node(node_id: str, uname: str) -> Request:
    """Return a request that adds a cluster node. The node gets a vote once the change is committed."""
    return _modify("nodes", f"{tag('node', [('id', node_id), ('uname', uname)])}/>")


def add_remote_node(name: str) -> Request:
    """Return a request that adds an entry for a remote node, which can hold attributes but has no vote."""
    return _modify("nodes", f"{tag('node', [('id', name), ('uname', name), ('type', 'remote')])}/>")


def _modify(section: str, inside: str, *, score_update: bool = False) -> Request:
    xml = f"<{section}>{inside}</{section}>".encode()
    return Request("modify", section=section, xml=xml, allow_create=True, score_update=score_update)
