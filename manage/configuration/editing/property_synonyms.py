"""Keeps the older and the current name of a cluster property at the same value.

The current name takes precedence. Without this, `stonith-enabled=true` would leave `fencing-enabled=false` in effect.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.legacy_option_names import CLUSTER_NAMES
from cib.document import Document
from manage.configuration.editing.attribute_precedence import has_rule
from manage.configuration.language.parsed_objects import ConfigurationObject, Properties


def property_names(name: str) -> tuple[str, ...]:
    """Return all names of a cluster property in order of precedence."""
    option = OPTION_BY_NAME.get(CLUSTER_NAMES.get(name, name))
    return tuple(dict.fromkeys((*(option.names if option else ()), name)))


def assigned_properties(things: Iterable[ConfigurationObject]) -> dict[str, str]:
    """Return the cluster properties that parsed objects set without a rule."""
    return {
        pair.name: pair.value
        for thing in things
        if isinstance(thing, Properties) and thing.keyword == "property" and not thing.content.rules
        for pair in thing.content.pairs
        if pair.value is not None
    }


def update_synonyms(document: Document, assigned: Mapping[str, str]) -> list[str]:
    """Copy newly assigned property values to their other configured names, and return notices for the user.

    Names that were themselves assigned and sets with a rule are left unchanged.
    """
    sources = {other: name for name in assigned for other in property_names(name) if other not in assigned}
    notices = []
    for content in document.root.iterfind("configuration/crm_config/cluster_property_set") if sources else ():
        for pair in () if has_rule(content) else content.iterchildren("nvpair"):
            name = sources.get(pair.get("name", ""))
            if name is not None and pair.get("value") != assigned[name]:
                document.set_attribute(pair, "value", assigned[name])
                notices.append(
                    f"{pair.get('name')} was also set to {assigned[name]}, because it is a synonym of {name}"
                )
    return notices
