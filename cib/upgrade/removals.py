"""From pacemaker-3.10 to 4.0: resources of kinds that are gone are removed, with all that depends on them."""

from __future__ import annotations

from cib.tree.xml import Element, name_of, remove_element
from cib.upgrade.reports import UpgradeReports

_GONE_CLASSES = frozenset({"nagios", "upstart"})
_REFERENCES = ("rsc", "with-rsc", "first", "then")


def remove_unsupported(configuration: Element, told: UpgradeReports) -> None:
    """Remove resources that no version from 4.0 on can run."""
    gone: set[str] = set()
    for resource in [*configuration.iter("template"), *configuration.iter("primitive")]:
        standard = resource.get("class", "").lower()
        if standard in _GONE_CLASSES:
            told.lost(resource, f"it is dropped: there is no class {standard} any more; use systemd or ocf")
            _remove(resource, gone)
        elif resource.get("template") in gone:
            told.lost(resource, f"it is dropped with its template '{resource.get('template')}'")
            _remove(resource, gone)
    for container in list(configuration.iter("rkt")):
        bundle = container.getparent()
        assert bundle is not None
        told.lost(bundle, "it is dropped: there are no rkt containers any more; use podman or docker")
        _remove(bundle, gone)
    for group in [*configuration.iter("group"), *configuration.iter("clone")]:
        if group.find("primitive") is None and group.find("group") is None:
            told.lost(group, "it is dropped: nothing is left in it")
            _remove(group, gone)
    if gone:
        _remove_constraints(configuration, gone)


def _remove(element: Element, gone: set[str]) -> None:
    gone |= {each.get("id", "") for each in element.iter("primitive", "template", "group", "clone", "bundle")}
    remove_element(element)


def _remove_constraints(configuration: Element, gone: set[str]) -> None:
    """Remove constraints of what is gone; those with sets stay as long as anything is left in one."""
    for reference in list(configuration.iter("resource_ref")):
        if reference.get("id") in gone:
            _drop(reference)
    empty = {each.get("id", "") for each in configuration.iter("resource_set") if _is_empty(each)}
    for holder in list(configuration.iter("resource_set")):
        if _is_empty(holder) or holder.get("id-ref") in empty:
            parent = holder.getparent()
            _drop(holder)
            if parent is not None and parent.find("resource_set") is None:
                _drop(parent)
    for constraint in list(configuration.iterfind("constraints/*")):
        if any(constraint.get(name) in gone for name in _REFERENCES):
            _drop(constraint)


def _is_empty(holder: Element) -> bool:
    return name_of(holder) == "resource_set" and holder.get("id-ref") is None and holder.find("resource_ref") is None


def _drop(element: Element) -> None:
    parent = element.getparent()
    if parent is not None:
        parent.remove(element)
