"""Which values are secret by their names, and what is shown in their place."""

from __future__ import annotations

from fnmatch import fnmatchcase

from cib.tree.xml import Element, clone, descendants

MASK = "******"
PATTERNS = ("*passw*", "*passphrase*", "*secret*", "*api_key*", "*apikey*", "community")
"""Names whose values are not shown unless that is asked for; `community` is the password of SNMP."""


def is_secret(name: str, patterns: tuple[str, ...] = PATTERNS) -> bool:
    """Whether the value of a parameter or attribute is to be masked; large and small letters are the same."""
    return any(fnmatchcase(name.lower(), pattern.lower()) for pattern in patterns)


def shown(name: str, value: str, patterns: tuple[str, ...] = PATTERNS) -> str:
    """What is shown of a value. Every way out of a configuration goes through this: lines, JSON, XML, reports."""
    return MASK if is_secret(name, patterns) else value


def without_secrets(element: Element, patterns: tuple[str, ...] = PATTERNS) -> Element:
    """A copy of an element, or of a whole document, as it is shown."""
    copy = clone(element)
    for pair in descendants(copy):
        if pair.tag == "nvpair" and "value" in pair.attrib:
            pair.set("value", shown(pair.get("name", ""), pair.get("value", ""), patterns))
    return copy
