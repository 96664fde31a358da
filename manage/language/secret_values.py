"""Masks the secret values of a configuration for display."""

from __future__ import annotations

from cib.tree.xml import Element, clone, descendants
from ipc.access.secret_masking import MASK, PATTERNS, is_masked, is_secret, masked_text

__all__ = ["MASK", "PATTERNS", "is_masked", "is_secret", "masked_text", "shown", "without_secrets"]


def shown(name: str, value: str, patterns: tuple[str, ...] = PATTERNS) -> str:
    """Return a value for display, masked if it is secret. All output formats must use this function."""
    return MASK if is_masked(name, value, patterns) else value


def without_secrets(element: Element, patterns: tuple[str, ...] = PATTERNS) -> Element:
    """Return a copy of an element or document with its secret values masked."""
    copy = clone(element)
    for pair in descendants(copy):
        if pair.tag == "nvpair" and "value" in pair.attrib:
            pair.set("value", shown(pair.get("name", ""), pair.get("value", ""), patterns))
    return copy
