"""ACL checks for private node attributes, which are treated as if they were transient attributes in the CIB."""

from __future__ import annotations

from collections.abc import Sequence

from cib.access.acls import Access, Subject, acls_apply
from cib.access.element_permissions import NOTHING, Rights
from cib.document import Document
from cib.tree.xml import Element, add_element
from cib.values.attribute_names import attribute_id


def rights_to(document: Document, subject: Subject, attributes: Sequence[tuple[str, str, str]]) -> list[Rights]:
    """Return a user's rights to each attribute, given as (node id, name, value).

    Raise `CostlyExpression` if a permission's XPath is too expensive to evaluate.
    """
    if not attributes or not acls_apply(document, subject):
        return [Rights(read=True, write=True)] * len(attributes)
    supposed = document.copy()
    pairs = [_insert_attribute(supposed, *attribute) for attribute in attributes]
    access = Access(supposed, subject)
    return [NOTHING if pair is None else access.rights_of(pair) for pair in pairs]


def _insert_attribute(document: Document, node_id: str, name: str, value: str) -> Element | None:
    """Insert an attribute into the status section and return its element, or None if that is impossible."""
    status = document.section("status")
    if status is None:
        return None
    state = next((each for each in status.iterchildren("node_state") if each.get("id") == node_id), None)
    if state is None:
        state = add_element(status, "node_state", id=node_id)
    set_id = f"status-{node_id}"
    content = add_element(add_element(state, "transient_attributes", id=node_id), "instance_attributes", id=set_id)
    try:
        return add_element(content, "nvpair", id=attribute_id(set_id, name), name=name, value=value)
    except ValueError:
        return None  # The name or value contains characters that XML forbids.
