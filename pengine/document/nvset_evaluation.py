"""Evaluate name/value sets and their rules to obtain the effective values."""

from __future__ import annotations

from collections.abc import Mapping

from cib.values.rules import RuleContext, passes
from pengine.document.cluster_state import NameValueBlock

_CANCELLED = "#default"


def evaluate(block: NameValueBlock, context: RuleContext) -> dict[str, str]:
    """Return the name/value pairs of the attribute sets whose rules are satisfied.

    If a name is repeated, the first wins.
    """
    values: dict[str, str] = {}
    for item in block.sets:
        if item.rule is not None and not passes(item.rule, context):
            continue
        for name, value in item.pairs:
            if value == _CANCELLED:
                values.pop(name, None)
            elif name not in values:
                values[name] = value
    return values


def merge_missing(target: dict[str, str], values: Mapping[str, str]) -> None:
    """Copy values into `target` without overwriting existing keys."""
    for name, value in values.items():
        target.setdefault(name, value)
