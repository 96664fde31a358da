"""Choose names for the node attributes in which imported health checks store their results."""

from __future__ import annotations

import re

from cib.document import Document
from cib.typed_views.transient_node_attributes import may_affect_scheduling
from manage.configuration.editing.value_owners import is_cluster_attribute

_RULE_WORDS = ("rule", "and", "or", "date", "defined", "not_defined", "inf", "infinity", "mandatory", "advisory")
_OTHER_NAMES = ("probe_complete", "pingd", "red", "yellow", "green")
"""Attributes that Pacemaker and its ping agent set by default, and the names of node health scores."""


def is_available(document: Document, name: str) -> bool:
    """Return whether a name is valid for a node attribute, and has no meaning yet for the cluster or in a rule."""
    in_use = "(//node | //transient_attributes)/*/nvpair[@name=$name] | //nvpair[@name='name'][@value=$name]"
    return not (
        not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_.-]*", name)
        or name.lower() in (*_RULE_WORDS, *_OTHER_NAMES)
        or is_cluster_attribute(name)
        or any(may_affect_scheduling(document, each) for each in {name, name.lower()})
        or document.root.xpath(in_use, name=name)
    )
