"""Reads transient node attributes, including those that other programs wrote with their own element ids."""

from __future__ import annotations

from collections.abc import Iterator

from cib.document import Document
from cib.tree.xml import Element
from cib.values.attribute_names import (
    FAIL_COUNT,
    LAST_FAILURE,
    NOT_READY,
    PROMOTION_SCORE,
    SHUTDOWN,
    attribute_id,
    transient_name,
    transient_place,
)

_BUILT_IN = (SHUTDOWN, NOT_READY, "standby", "maintenance", "terminate", "site-name", "resource-discovery-enabled")
_BUILT_IN_PREFIXES = ("#", FAIL_COUNT, LAST_FAILURE, PROMOTION_SCORE)
_NAMING = {
    "expression": "attribute",
    "rule": "score-attribute",
    "rsc_colocation": "node-attribute",
    "fencing-level": "target-attribute",
}
"""Maps each tag that can refer to a node attribute to the XML attribute that holds the name."""


def transient_values(document: Document, node_id: str) -> dict[str, str]:
    """Return a node's transient attributes by name."""
    return {
        prefix + pair.get("name", ""): pair.get("value", "")
        for _, content, prefix in _sets(document, node_id)
        for pair in content.iterchildren("nvpair")
    }


def foreign_names(document: Document, node_id: str) -> set[str]:
    """Return the names of a node's transient attributes whose XML ids differ from those that Pacekeeper would
    assign.
    """
    found: set[str] = set()
    for block, content, prefix in _sets(document, node_id):
        _, set_id, _ = transient_place(node_id, prefix)
        is_ours = (block.get("id"), content.get("id")) == (node_id, set_id)
        pairs = content.iterchildren("nvpair")
        found.update(prefix + pair.get("name", "") for pair in pairs if not (is_ours and _has_our_id(pair, set_id)))
    return found


def _has_our_id(pair: Element, set_id: str) -> bool:
    name = pair.get("name", "")
    # The first comparison is cheaper and covers nearly all names.
    return pair.get("id") == f"{set_id}-{name.replace('#', '.')}" or pair.get("id") == attribute_id(set_id, name)


def _sets(document: Document, node_id: str) -> Iterator[tuple[Element, Element, str]]:
    """Yield the parent, the element and the name prefix of each set of transient attributes."""
    state = document.find(f"/cib/status/node_state[@id='{node_id}']")
    for block in () if state is None else state.iterchildren("transient_attributes"):
        for content in block.iterchildren("instance_attributes", "utilization"):
            yield block, content, transient_name(content.tag, "")


def may_affect_scheduling(document: Document, name: str) -> bool:
    """Return whether a node attribute can affect scheduling, because it is built in or the configuration refers to it.

    Names are converted to their XML id form before they are compared. This is needed for deleted attributes, which a
    CIB patch identifies only by id.
    """
    configuration = document.section("configuration")
    naming = () if configuration is None else configuration.iter(*_NAMING)
    named = {element.get(_NAMING[str(element.tag)], "") for element in naming}
    if any("%" in each for each in named):
        return True  # The name depends on a pattern submatch, so it could be any attribute.
    wanted = attribute_id("", name)
    prefixes = tuple(attribute_id("", prefix) for prefix in _BUILT_IN_PREFIXES)
    return wanted.startswith(prefixes) or any(attribute_id("", each) == wanted for each in (*_BUILT_IN, *named))
