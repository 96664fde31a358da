"""What keeps Pacemaker from starting anything while some nodes of its ring are ours. Pure.

It has quorum by their votes, takes them for nodes on which nothing runs, and would start their services as soon as
somebody ended its maintenance mode. So each node is in maintenance, too, by a set that goes before any other of its
attributes, and that no usual command touches. Source: Pacemaker Explained, "Node Attributes".
"""

from __future__ import annotations

from cib.document import Document
from cib.tree.xml import Element, add_element, new_element, to_line

_SET = "pacekeeper-holds-"
ALL = f"/cib/configuration/nodes/node/instance_attributes[starts-with(@id,'{_SET}')]"


def marking(document: Document) -> bytes:
    """What is to be merged into its section `nodes`."""
    section = new_element("nodes")
    for node in document.root.iterfind("configuration/nodes/node"):
        _mark(add_element(section, "node", {"id": node.get("id", "")}))
    return to_line(section).encode()


def are_in(document: Document) -> bool:
    """Whether any node has one."""
    return bool(document.root.xpath(ALL))


def _mark(node: Element) -> None:
    name = f"{_SET}{node.get('id')}"
    attributes = add_element(node, "instance_attributes", {"id": name, "score": "INFINITY"})
    add_element(attributes, "nvpair", {"id": f"{name}-maintenance", "name": "maintenance", "value": "true"})
