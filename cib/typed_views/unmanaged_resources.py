"""Determines from the configuration alone which resources are unmanaged on a node.

A node uses this when it must stop resources without a scheduler run. Unlike the scheduler, it ignores attribute sets
that have rules.
"""

from __future__ import annotations

from collections.abc import Collection

from cib.configuration import cluster_options, nodes, parts_among
from cib.document import Document
from cib.typed_views.inherited_meta import inherited_meta
from cib.values.attribute_names import base_name
from cib.values.scalars import boolean_or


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
    metas = inherited_meta(document)
    by_node = {each.uname: each.attributes for each in nodes(document)}.get(node, {})
    if cluster_options(document).maintenance_mode or boolean_or(by_node.get("maintenance"), default=False):
        return frozenset(metas)
    return frozenset(name for name, meta in metas.items() if not _is_managed(meta))


def _is_managed(meta: dict[str, str]) -> bool:
    return boolean_or(meta.get("is-managed"), default=True) and not boolean_or(meta.get("maintenance"), default=False)
