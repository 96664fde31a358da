"""Determines from the configuration alone which resources are unmanaged on a node.

A node uses this when it must shut down without a scheduler run. Unlike the scheduler, it ignores attribute sets that
have rules.
"""

from __future__ import annotations

from cib.configuration import cluster_options, nodes
from cib.document import Document
from cib.tree.nvpairs import values_of
from cib.values.scalars import boolean_or
from cib.values.xml_element_interface import Element


def unmanaged(document: Document, node: str) -> frozenset[str]:
    """Return the ids of the primitives that are unmanaged or in maintenance on a node."""
    section = document.section("resources")
    if section is None:
        return frozenset()
    options = cluster_options(document)
    by_node = {each.uname: each.attributes for each in nodes(document)}.get(node, {})
    primitives = list(section.iterdescendants("primitive"))
    if options.maintenance_mode or boolean_or(by_node.get("maintenance"), default=False):
        return frozenset(each.get("id", "") for each in primitives)
    defaults = document.section("rsc_defaults")
    general = values_of([defaults], "meta_attributes") if defaults is not None else {}
    return frozenset(each.get("id", "") for each in primitives if not _is_managed(each, section, general))


def _is_managed(primitive: Element, resources: Element, general: dict[str, str]) -> bool:
    """Return whether a primitive is managed. Its meta attributes override its parents', which override the defaults."""
    parents = [primitive]
    while (parent := parents[-1].getparent()) is not None and parent is not resources:
        parents.append(parent)
    meta = {**general, **values_of(parents, "meta_attributes")}
    return boolean_or(meta.get("is-managed"), default=True) and not boolean_or(meta.get("maintenance"), default=False)
