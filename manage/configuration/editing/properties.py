"""Look up the values and defaults of cluster properties."""

from __future__ import annotations

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.configuration import cluster_options, quorum_policy
from cib.tree.nvpairs import BOOTSTRAP_OPTIONS, values_of
from cib.tree.xml import Element
from manage.configuration.editing.property_synonyms import property_names
from manage.configuration.editing.working_copy import WorkingCopy

PROPERTY_DEFAULTS = {name: option.default for name, option in OPTION_BY_NAME.items() if not option.private}
"""The default of each cluster property, under both its current and its older names."""


def property_value(copy: WorkingCopy, name: str) -> str | None:
    """Return the value of a cluster property that is in effect.

    If the property is not set, return its default, or None if the property is unknown.
    """
    options = cluster_options(copy.document)
    values = configured_properties(copy.root) | options.values
    if name == "no-quorum-policy" and name not in values:
        return quorum_policy(copy.document, options)
    return next((values[each] for each in property_names(name) if each in values), PROPERTY_DEFAULTS.get(name))


def configured_properties(configuration: Element) -> dict[str, str]:
    """Return the cluster properties that are set without a rule."""
    return values_of(configuration.iterchildren("crm_config"), "cluster_property_set", BOOTSTRAP_OPTIONS)


def naming_notice(copy: WorkingCopy, name: str) -> str:
    """Return which name provides a configured property's value if an older name is involved, otherwise ""."""
    option, values = OPTION_BY_NAME.get(name), configured_properties(copy.root)
    if option is None:
        return ""
    configured = [each for each in option.names if each in values]
    older = [each for each in (name, *configured) if each != option.name]
    if not configured or not older:
        return ""
    return f"{older[0]} is an older name of {option.name}; the cluster uses the value of {configured[0]}"


def mixed_naming_notices(copy: WorkingCopy) -> list[str]:
    """Return notices about older property names in a configuration that has adopted the current names.

    A property is reported if it is also set under its current name, or if `fencing-enabled` is set.
    """
    values = configured_properties(copy.root)
    older = [option for name in values if (option := OPTION_BY_NAME.get(name)) and name != option.name]
    return [naming_notice(copy, each.name) for each in older if each.name in values or "fencing-enabled" in values]
