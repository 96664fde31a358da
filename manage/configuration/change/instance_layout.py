"""Excludes most changes as removals from the configuration alone, without the cost of reading the status."""

from __future__ import annotations

from cib.tree.xml import Element, finder
from manage.configuration.editing.sections import configuration_in

_UNIQUENESS = finder(".//nvpair[@name='globally-unique' or @name='clone-node-max']")


def may_remove_instances(before: Element, after: Element) -> bool:
    """Return whether a change between two CIBs removes a resource, or may change the names of its instances."""
    old = configuration_in(before)
    new = configuration_in(after)
    return not resource_ids(old) <= resource_ids(new) or _instance_settings(old) != _instance_settings(new)


def resource_ids(configuration: Element) -> set[str]:
    """Return the IDs of the primitives and bundles."""
    return {each.get("id", "") for each in configuration.iter("primitive", "bundle")}


def _instance_settings(configuration: Element) -> set[tuple[str | None, str | None]]:
    """Return the settings that make a clone globally unique, and the parent of each primitive that they can affect."""
    found = {(each.get("id"), each.get("value")) for each in _UNIQUENESS(configuration)}
    parents = configuration.iter("bundle", "clone", "master") if found else configuration.iter("bundle")
    return found | {(each.get("id"), parent.get("id")) for parent in parents for each in parent.iter("primitive")}
