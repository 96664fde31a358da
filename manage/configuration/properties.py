"""Look up the values and defaults of cluster properties."""

from __future__ import annotations

from cib.catalogue.cluster_options import OPTION_BY_NAME
from manage.configuration.working_copy import WorkingCopy

PROPERTY_DEFAULTS = {name: option.default for name, option in OPTION_BY_NAME.items() if not option.private}
"""The default of each cluster property, under both its current and its older names."""


def property_value(copy: WorkingCopy, name: str) -> str | None:
    """Return a cluster property's configured value or its default, or None if the property is unknown."""
    option = OPTION_BY_NAME.get(name)
    names = (name,) if option is None else (name, *option.names)
    set_ones: dict[str, str] = {}
    for element in copy.objects():
        if element.tag == "cluster_property_set":
            for pair in element:
                set_ones.setdefault(pair.get("name", ""), pair.get("value", ""))
    found = next((set_ones[each] for each in names if each in set_ones), None)
    return PROPERTY_DEFAULTS.get(name) if found is None else found
