"""Masks the secret values of a configuration for display."""

from __future__ import annotations

from cib.tree.xml import Element, clone, descendants
from ipc.secret_text import MASK, PATTERNS, is_masked, is_secret, masked_text

__all__ = ["MASK", "PATTERNS", "is_masked", "is_secret", "masked_text", "shown", "without_secrets"]


def shown(name: str, value: str, patterns: tuple[str, ...] = PATTERNS) -> str:
    """What is shown of a value. Every way out of a configuration goes through this: lines, JSON, XML, reports."""
    return MASK if is_masked(name, value, patterns) else value


def without_secrets(element: Element, patterns: tuple[str, ...] = PATTERNS) -> Element:
    """A copy of an element, or of a whole document, as it is shown."""
    copy = clone(element)
    for pair in descendants(copy):
        if pair.tag == "nvpair" and "value" in pair.attrib:
            pair.set("value", shown(pair.get("name", ""), pair.get("value", ""), patterns))
    return copy
