"""Resolve dotted paths such as `web.monitor.timeout` for `crm configure set`."""

from __future__ import annotations

from typing import Protocol

from cib.tree.xml import Element, children, descendants
from cib.values.scalars import interval_ms_or
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.editing.sections import object_id
from manage.configuration.language.object_types.cluster import DEFAULT_SET_IDS
from manage.configuration.language.object_types.resources import OPERATION_ATTRIBUTES


class HasNames(Protocol):
    """A collection in which configuration objects can be looked up by name."""

    def find(self, identifier: str) -> Element | None:
        """Return the object with this name, or None."""


def find_value(copy: HasNames, path: str) -> tuple[Element, str]:
    """Return the element and attribute for the path `ID.NAME` or `ID.OPERATION[.INTERVAL].NAME`.

    Raises LanguageError.
    """
    element, words = _longest_id(copy, path)
    if element is None and "." in path:
        missing, _, setting = path.partition(".")
        keyword = next((word for word, default in DEFAULT_SET_IDS.items() if default == missing), "")
        advice = f": create it with 'crm configure {keyword} {setting}=VALUE'" if keyword else ""
        raise LanguageError("set", f"there is no object '{missing}'{advice}")
    if element is None:
        raise LanguageError("set", f"'{path}' is not ID.NAME, ID.OPERATION.NAME or ID.OPERATION.INTERVAL.NAME")
    found = _own_values(element, ".".join(words)) or _operation_values(element, words)
    if len(found) > 1:
        text = f"'{path}' matches {len(found)} values: use 'crm configure edit {object_id(element)}'"
        raise LanguageError("set", text)
    if found:
        return found[0]
    names = [e.get("name", "") for e in descendants(element) if e.tag == "nvpair"]
    names += [str(name) for part in _bundle_settings(element) for name in part.attrib]
    raise LanguageError("set", f"'{object_id(element)}' has no '{'.'.join(words)}'{did_you_mean(words[-1], names)}")


def _own_values(element: Element, name: str) -> list[tuple[Element, str]]:
    if pairs := _pairs(element, name):
        return pairs
    holders = [] if name in ("id", "class", "provider", "type") else [element, *_bundle_settings(element)]
    return [(each, name) for each in holders if name in each.attrib]


def _pairs(element: Element, name: str) -> list[tuple[Element, str]]:
    inside = (pair for child in children(element) for pair in (child, *children(child)))
    return [(pair, "value") for pair in inside if pair.tag == "nvpair" and pair.get("name") == name]


def _operation_values(element: Element, words: list[str]) -> list[tuple[Element, str]]:
    """Resolve `OPERATION[.INTERVAL].NAME`. A standard attribute of the operation does not have to exist yet."""
    if len(words) not in (2, 3):
        return []
    operations = [each for each in element.iter("op") if each.get("name") == words[0]]
    if len(words) == 3:
        operations = [each for each in operations if has_interval(each, words[1])]
    intervals, name = list(dict.fromkeys(each.get("interval", "0") for each in operations)), words[-1]
    if len(intervals) > 1 and len(words) == 2:
        raise LanguageError(
            "set",
            f"'{object_id(element)}' has {words[0]} operations with the intervals {', '.join(intervals)}: specify "
            f"one, as in {object_id(element)}.{words[0]}.{intervals[0]}.{name}",
        )
    found: list[tuple[Element, str]] = []
    for each in operations:
        pairs = [] if name in each.attrib else _pairs(each, name)
        found += pairs or ([(each, name)] if name in OPERATION_ATTRIBUTES else [])
    return found


def has_interval(operation: Element, interval: str) -> bool:
    """Return whether an `op` element has an interval, in any spelling, such as 60, 60s or 1min."""
    own = operation.get("interval", "0")
    return own == interval or interval_ms_or(own, -1) == interval_ms_or(interval, -2)


def _bundle_settings(element: Element) -> list[Element]:
    """Return the children of a bundle whose attributes are its container and network settings."""
    return [child for child in children(element) if child.tag in ("docker", "podman", "rkt", "network")]


def _longest_id(copy: HasNames, path: str) -> tuple[Element | None, list[str]]:
    """Split a dotted path, such as `ID.NAME`, into the configuration object that it names and the remaining parts.

    IDs may contain dots themselves, so the longest matching ID is used.
    """
    parts = path.split(".")
    for length in range(len(parts) - 1, 0, -1):
        if (element := copy.find(".".join(parts[:length]))) is not None:
            return element, parts[length:]
    return None, []
