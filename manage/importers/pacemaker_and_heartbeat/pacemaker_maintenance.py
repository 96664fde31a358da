"""Builds the node attributes that stop Pacemaker from starting resources while it shares Corosync with Pacekeeper.

Pacemaker gets quorum from the migrated nodes' votes but assumes that they run nothing. If a user ended maintenance
mode, it would start their services a second time. Each node is therefore also put in maintenance, with an attribute set
that has the highest precedence and that ordinary commands do not modify. Source: Pacemaker Explained, "Node
Attributes".
"""

from __future__ import annotations

from cib.document import Document
from cib.tree.xml import Element, add_element, new_element, to_line

_SET = "pacekeeper-holds-"
ALL = f"/cib/configuration/nodes/node/instance_attributes[starts-with(@id,'{_SET}')]"


def nodes_section_xml(document: Document) -> bytes:
    """Return XML for the CIB's `nodes` section that puts every node in maintenance."""
    section = new_element("nodes")
    for node in document.root.iterfind("configuration/nodes/node"):
        _mark(add_element(section, "node", {"id": node.get("id", "")}))
    return to_line(section).encode()


def is_set_in(document: Document) -> bool:
    """Return whether any node still has the maintenance attribute that was added for a migration from or to
    Pacemaker.
    """
    return bool(document.root.xpath(ALL))


def _mark(node: Element) -> None:
    name = f"{_SET}{node.get('id')}"
    attributes = add_element(node, "instance_attributes", {"id": name, "score": "INFINITY"})
    add_element(attributes, "nvpair", {"id": f"{name}-maintenance", "name": "maintenance", "value": "true"})
