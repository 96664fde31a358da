"""Warn about probable mistakes in valid configuration lines, such as misspelt names."""

from __future__ import annotations

import re
from collections.abc import Iterable
from difflib import get_close_matches

from cib.catalogue.setting_names import META_NAMES, OPERATION_NAMES, OPTION_NAMES, intended_name
from manage.configuration.language.parsed_objects import (
    Alert,
    AttributeSet,
    ConfigurationObject,
    Container,
    Node,
    Operations,
    Primitive,
    Properties,
)
from manage.configuration.language.paste_errors import typographic_quote

_KEYWORDS = ("params", "meta", "op", "utilization", "operations", "op_params", "op_meta", "rule")

_SETTING_NAMES = {
    "property": OPTION_NAMES,
    **dict.fromkeys(("meta", "rsc_defaults"), META_NAMES),
    **dict.fromkeys(("op_params", "op_meta", "op_defaults"), OPERATION_NAMES),
}

_PLACEHOLDER = re.compile(r"<[^<>]*[^<>/]>$")
"""Matches a placeholder such as `<address>` that was copied from a manual."""

STANDARD_OPERATIONS = ("monitor", "start", "stop", "promote", "demote", "notify", "migrate_to", "migrate_from",
                       "reload", "reload-agent", "validate-all", "meta-data")  # fmt: skip


def warnings_for_object(thing: ConfigurationObject, is_typed: bool = False) -> list[str]:
    """Return warnings about probable typos and omissions in a configuration object.

    Set `is_typed` while the user is still typing the line, to suppress the warning about a missing monitor interval.
    Misspelt settings are included only then, because the checks of a commit report them.
    """
    if isinstance(thing, Properties):
        unknown = _misspelt_settings(thing.keyword, thing.content) if is_typed else []
        return unknown + _check_quotes(thing.keyword, ((pair.name, pair.value) for pair in thing.content.pairs))
    if isinstance(thing, (Node, Alert)):
        return [
            f"'{pair.name}' is set as an attribute: if you meant a comment, put it on its own line"
            for content in (thing.sets if isinstance(thing, Node) else thing.parts)
            if isinstance(content, AttributeSet)
            for pair in content.pairs
            if pair.name.startswith("#") and not pair.name.startswith("#health")
        ]
    sets: list[AttributeSet] = []
    warnings: list[str] = []
    if isinstance(thing, Container):
        sets += thing.sets
    elif isinstance(thing, Primitive):
        for part in thing.parts:
            if isinstance(part, Operations):
                warnings += _unknown_operations(thing.id, part)
                warnings += [] if thing.template or is_typed else _check_monitor_interval(thing.id, part)
                warnings += _check_quotes(thing.id, (given for each in part.operations for given in each.attributes))
                sets += [content for operation in part.operations for content in operation.sets]
            else:
                sets.append(part)
    for content in sets:
        warnings += _check_quotes(thing.id, ((pair.name, pair.value) for pair in content.pairs))
        if is_typed:
            warnings += _misspelt_settings(content.keyword, content)
        for pair in content.pairs:
            if _PLACEHOLDER.match(pair.value or ""):
                warnings.append(
                    f"{pair.name} of '{thing.id}' is the placeholder {pair.value}: replace it with the real value"
                )
            close = get_close_matches(pair.name.lower(), _KEYWORDS, n=1, cutoff=0.75) if pair.value is None else []
            if close and not pair.reference:
                warnings.append(
                    f"'{pair.name}' in '{thing.id}' is parsed as a name without a value; did you mean '{close[0]}'?"
                )
    return warnings


def _check_quotes(identifier: str, values: Iterable[tuple[str, str | None]]) -> list[str]:
    """Warn about typographic quotes in values. The message omits the value, which may be a password."""
    return [
        f"the value of {name} in '{identifier}' contains a literal {sign}: to quote a value, use \""
        for name, value in values
        if (sign := typographic_quote(value or ""))
    ]


def _unknown_operations(identifier: str, operations: Operations) -> list[str]:
    """Warn about operation names that look like misspelt standard names.

    Other unknown names may be specific to the agent, and get no warning.
    """
    return [
        f"'{name}' in '{identifier}' is not a standard operation; did you mean '{close[0]}'?"
        for name in (operation.name for operation in operations.operations)
        if name not in STANDARD_OPERATIONS and (close := get_close_matches(name, STANDARD_OPERATIONS, n=1, cutoff=0.75))
    ]


def _check_monitor_interval(identifier: str, operations: Operations) -> list[str]:
    """Warn if none of a resource's monitors has an interval. Such a resource is probed but not monitored regularly."""
    intervals = [dict(each.attributes).get("interval", "") for each in operations.operations if each.name == "monitor"]
    if not intervals or any(interval.strip("0sm") for interval in intervals):
        return []
    return [f"the monitor of '{identifier}' has no interval, so failures go unnoticed: add interval=10s"]


def _misspelt_settings(keyword: str, content: AttributeSet) -> list[str]:
    return [
        f"the cluster ignores '{pair.name}'; did you mean '{meant}'?"
        for pair in content.pairs
        if (meant := intended_name(pair.name, _SETTING_NAMES.get(keyword, frozenset())))
    ]
