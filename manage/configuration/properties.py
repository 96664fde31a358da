"""What holds for a cluster property."""

from __future__ import annotations

from cib.catalogue.cluster_options import OPTION_BY_NAME
from manage.configuration.working_copy import WorkingCopy

PROPERTY_DEFAULTS = {name: option.default for name, option in OPTION_BY_NAME.items() if not option.private}
"""By all names that an option has."""


def property_value(copy: WorkingCopy, name: str) -> str | None:
    """Return what holds for a cluster property: its value or its default; None where there is no such property."""
    option = OPTION_BY_NAME.get(name)
    names = (name,) if option is None else (name, *option.names)
    set_ones: dict[str, str] = {}
    for element in copy.objects():
        if element.tag == "cluster_property_set":
            for pair in element:
                set_ones.setdefault(pair.get("name", ""), pair.get("value", ""))
    found = next((set_ones[each] for each in names if each in set_ones), None)
    return PROPERTY_DEFAULTS.get(name) if found is None else found
