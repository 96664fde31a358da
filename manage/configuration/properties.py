"""Look up the values and defaults of cluster properties."""

from __future__ import annotations

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.tree.nvpairs import BOOTSTRAP_OPTIONS, values_of
from manage.configuration.working_copy import WorkingCopy

PROPERTY_DEFAULTS = {name: option.default for name, option in OPTION_BY_NAME.items() if not option.private}
"""The default of each cluster property, under both its current and its older names."""


def property_value(copy: WorkingCopy, name: str) -> str | None:
    """Return the configured value of a cluster property, ignoring values that depend on a rule.

    If the property is not set, return its default, or None if the property is unknown.
    """
    option = OPTION_BY_NAME.get(name)
    values = values_of(copy.root.iterchildren("crm_config"), "cluster_property_set", BOOTSTRAP_OPTIONS)
    names = (name,) if option is None else option.names
    return next((values[each] for each in names if each in values), PROPERTY_DEFAULTS.get(name))
