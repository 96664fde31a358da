"""Finds the configuration objects that a working copy changes."""

from __future__ import annotations

from cib.tree.xml import Element, children, clone, to_canonical
from manage.configuration.editing.sections import (
    CONTAINERS,
    RESOURCES,
    configuration_in,
    kind_of,
    object_id,
    objects_of,
)
from manage.configuration.editing.working_copy import WorkingCopy

_NAMES_SHOWN = 6


def touched_names(copy: WorkingCopy) -> list[str]:
    """Names of objects that are new, changed or removed."""
    before, after = _all(configuration_in(copy.base)), _all(copy.root)
    return [key[1] for key in {**before, **after} if before.get(key) != after.get(key)]


def short_list(names: list[str]) -> str:
    """Return the first few names of changed objects, for a message."""
    more = f" and {len(names) - _NAMES_SHOWN} more" if len(names) > _NAMES_SHOWN else ""
    return ", ".join(names[:_NAMES_SHOWN]) + more or "the configuration"


def _all(root: Element) -> dict[tuple[str, str], str]:
    return {(kind_of(e), object_id(e)): own_text(e) for e in objects_of(root)}


def own_text(element: Element) -> str:
    """Serialise a configuration object for comparison, keeping only the IDs of its member resources.

    An edit to a member therefore does not count as a change to its group or clone.
    """
    if element.tag not in CONTAINERS:
        return to_canonical(element)
    copy = clone(element)
    for child in children(copy):
        if child.tag in RESOURCES:
            name = child.get("id", "")
            for inner in list(child):
                child.remove(inner)
            child.attrib.clear()
            child.set("id", name)
    return to_canonical(copy)
