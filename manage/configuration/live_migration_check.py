"""Warns about live migration in a cluster without fencing."""

from __future__ import annotations

from collections.abc import Iterator

from cib.configuration import cluster_options
from cib.document import Document
from cib.tree.xml import tag_of
from cib.values.scalars import is_true
from cib.values.validation_reports import Report

_TEXT = (
    "allow-migrate is enabled, but fencing is disabled. A migration can complete after its source node is lost, and "
    "the resource can then run on two nodes. Enable fencing, or set allow-migrate=false"
)


def check_migration(document: Document) -> Iterator[Report]:
    """Yield a warning for each resource, template or set of defaults that enables live migration without fencing."""
    if cluster_options(document).stonith_enabled:
        return
    for holder in document.root.iterfind("configuration//*[meta_attributes]"):
        if (holder.get("provider"), holder.get("type")) == ("pacemaker", "remote"):
            continue  # a remote node accepts only one connection at a time
        for pair in holder.iterfind("meta_attributes/nvpair[@name='allow-migrate']"):
            if is_true(pair.get("value")):
                named = holder if holder.get("id") else pair
                line = pair.sourceline or 0
                yield Report("fencing.migration", "warning", _TEXT, tag_of(named), named.get("id", ""), line)
