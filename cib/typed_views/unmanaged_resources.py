"""Determines from the configuration alone which resources are unmanaged on a node.

A node uses this when it must stop resources without a scheduler run. Unlike the scheduler, it ignores attribute sets
that have rules.
"""

from __future__ import annotations

from collections.abc import Collection

from cib.configuration import cluster_options, nodes, parts_among
from cib.document import Document
from cib.tree.nvpairs import values_of
from cib.values.attribute_names import base_name
from cib.values.scalars import boolean_or
from cib.values.xml_element_interface import Element


def unmanaged_among(document: Document, node: str, names: Collection[str]) -> frozenset[str]:
    """Return the unmanaged resources among the names in a node's executor, including the parts of bundles."""
    ids, section = unmanaged(document, node), document.section("resources")
    found = {name for name in names if base_name(name.partition("@")[0]) in ids}
    for bundle in section.iterchildren("bundle") if section is not None else ():
        if any(each.get("id") in ids for each in (bundle, *bundle.iterchildren("primitive"))):
            found |= parts_among(bundle.get("id", ""), names)
    return frozenset(found)


def unmanaged(document: Document, node: str) -> frozenset[str]:
    """Return the ids of the primitives and bundles that are unmanaged or in maintenance on a node."""
    section = document.section("resources")
    if section is None:
        return frozenset()
    options = cluster_options(document)
    by_node = {each.uname: each.attributes for each in nodes(document)}.get(node, {})
    resources = [*section.iterdescendants("primitive"), *section.iterchildren("bundle")]
    if options.maintenance_mode or boolean_or(by_node.get("maintenance"), default=False):
        return frozenset(each.get("id", "") for each in resources)
    defaults = document.section("rsc_defaults")
    general = values_of([defaults], "meta_attributes") if defaults is not None else {}
    return frozenset(each.get("id", "") for each in resources if not _is_managed(each, section, general))


def _is_managed(resource: Element, resources: Element, general: dict[str, str]) -> bool:
    """Return whether a resource is managed. Its meta attributes override its parents', which override the defaults."""
    parents = [resource]
    while (parent := parents[-1].getparent()) is not None and parent is not resources:
        parents.append(parent)
    meta = {**general, **values_of(parents, "meta_attributes")}
    return boolean_or(meta.get("is-managed"), default=True) and not boolean_or(meta.get("maintenance"), default=False)
