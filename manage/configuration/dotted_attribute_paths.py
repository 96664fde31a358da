"""Resolve dotted paths such as `web.monitor.timeout` for `crm configure set`."""

from __future__ import annotations

from typing import Protocol

from cib.tree.xml import Element, children, descendants
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.sections import object_id


class HasNames(Protocol):
    """A collection in which configuration objects can be looked up by name."""

    def find(self, identifier: str) -> Element | None:
        """Return the object with this name, or None."""


def find_value(copy: HasNames, path: str) -> tuple[Element, str]:
    """Return the element and attribute for the path `ID.NAME` or `ID.OPERATION[.INTERVAL].NAME`.

    Raises LanguageError.
    """
    element, words = _longest_id(copy, path)
    if element is None or not words:
        raise LanguageError("set", f"'{path}' is not ID.NAME, ID.OPERATION.NAME or ID.OPERATION.INTERVAL.NAME")
    if len(words) == 1:
        for child in children(element):
            for pair in (child, *children(child)):
                if pair.tag == "nvpair" and pair.get("name") == words[0]:
                    return pair, "value"
        if words[0] in element.attrib and words[0] not in ("id", "class", "provider", "type"):
            return element, words[0]
        for part in _bundle_settings(element):
            if words[0] in part.attrib:
                return part, words[0]
    else:
        for operation in descendants(element):
            interval = words[1] if len(words) == 3 else operation.get("interval")
            if operation.tag == "op" and operation.get("name") == words[0]:
                if operation.get("interval") != interval:
                    continue
                if words[-1] in operation.attrib:
                    return operation, words[-1]
                for pair in descendants(operation):
                    if pair.tag == "nvpair" and pair.get("name") == words[-1]:
                        return pair, "value"
    names = [e.get("name", "") for e in descendants(element) if e.tag == "nvpair"]
    names += [str(name) for part in _bundle_settings(element) for name in part.attrib]
    raise LanguageError("set", f"'{object_id(element)}' has no '{'.'.join(words)}'{did_you_mean(words[-1], names)}")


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
