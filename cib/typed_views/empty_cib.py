"""The empty CIB of a new cluster, in the same form as Pacemaker's."""

from __future__ import annotations

from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS
from cib.document import Document
from cib.values.parameter_digests import FEATURE_SET

NEWEST_SCHEMA = "pacemaker-3.9"
"""The schema of new documents. Pacemaker 2.1.6 and later support it."""

_EMPTY = (
    '<cib crm_feature_set="{feature_set}" validate-with="{schema}" epoch="0" num_updates="0" admin_epoch="0">'
    "<configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"
)
_AUTOMATIC_ELEMENTS = ("cluster_property_set", "node", "meta_attributes")
_AUTOMATIC_PROPERTIES = ("cluster-infrastructure", "dc-version", "have-watchdog", "last-node-id", "cluster-name")


def empty_document() -> Document:
    """Return an empty CIB at version 0.0.0."""
    return Document.from_bytes(_EMPTY.format(feature_set=FEATURE_SET, schema=NEWEST_SCHEMA).encode())


def is_unconfigured(document: Document) -> bool:
    """Return whether the configuration contains only the entries that the DC or `crm cluster init` adds automatically.

    This is the case on a new node that briefly ran alone, as its own DC, before it joined the cluster.
    """
    return all(
        each.get("name") in _AUTOMATIC_PROPERTIES
        or (each.get("name"), each.get("value")) in INITIAL_RESOURCE_DEFAULTS.items()
        if each.tag == "nvpair"
        else each.tag in _AUTOMATIC_ELEMENTS
        for each in document.root.iterfind("configuration/*//*")
    )
