"""Reads `rule` elements of a CIB into the types of `cib.values.rules`."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, tzinfo

from cib.values.dates import DatePattern, Duration, add_duration, is_time_alone, parse_moment
from cib.values.rules import (
    Condition,
    DateCondition,
    NodeCondition,
    OperationCondition,
    ResourceCondition,
    Rule,
)
from cib.values.scalars import ValueFormatError, interval_ms_or, leading_integer, parse_score, whole_number
from cib.values.xml_element_interface import Element
from ipc.text.integer_parsing import is_number

_NODE_OPERATIONS = frozenset({"defined", "not_defined", "eq", "ne", "lt", "lte", "gt", "gte"})
_NODE_TYPES = frozenset({"string", "integer", "number", "version"})
_VALUE_SOURCES = frozenset({"literal", "param", "meta"})
_PATTERN_UNITS = (
    "years",
    "months",
    "monthdays",
    "hours",
    "minutes",
    "seconds",
    "yeardays",
    "weekyears",
    "weeks",
    "weekdays",
)


_NO_INTERVAL = -1
"""Replaces an invalid interval. No operation has this interval, so the condition never matches."""


def parse_rule(
    element: Element,
    zone: tzinfo = UTC,
    resolve: Callable[[Element], Element] | None = None,
    within: tuple[str, ...] = (),
) -> Rule:
    """Parse a `rule` element. Malformed conditions evaluate to false.

    `resolve` follows the `id-ref` of nested rules. `within` holds the ids of the enclosing rules.
    """
    identity = element.get("id")
    conditions: list[Condition] = []
    for child in element:
        if child.tag == "rule":
            inner = resolve(child) if resolve is not None else child
            if inner.get("id") in (*within, identity):
                # A reference to an enclosing rule would recurse forever.
                inner = child
            conditions.append(parse_rule(inner, zone, resolve, (*within, identity or "")))
            continue
        condition = _parse_condition(child, zone)
        if condition is not None:
            conditions.append(condition)
    conjunction = (element.get("boolean-op") or "and").lower()
    return Rule(
        id=identity or "",
        conjunction=conjunction,
        conditions=tuple(conditions),
        score=_optional_score(element.get("score")),
        score_attribute=element.get("score-attribute"),
        role=element.get("role"),
        valid=identity is not None and conjunction in ("and", "or"),
    )


def _optional_score(text: str | None) -> int | None:
    if text is None:
        return None
    try:
        return parse_score(text)
    except ValueFormatError:
        return None


def _parse_condition(element: Element, zone: tzinfo) -> Condition | None:
    if element.tag == "expression":
        return _parse_node_condition(element)
    if element.tag == "date_expression":
        return parse_date_condition(element, zone)
    if element.tag == "rsc_expression":
        return ResourceCondition(element.get("class"), element.get("provider"), element.get("type"))
    if element.tag == "op_expression":
        interval = element.get("interval")
        return OperationCondition(
            element.get("name"), None if interval is None else interval_ms_or(interval, _NO_INTERVAL)
        )
    return None


def _parse_node_condition(element: Element) -> NodeCondition:
    operation = (element.get("operation") or "").lower()
    value = element.get("value")
    kind = element.get("type")
    kind = kind.lower() if kind is not None else None
    source = (element.get("value-source") or "literal").lower()
    unary = operation in ("defined", "not_defined")
    valid = (
        element.get("id") is not None
        and element.get("attribute") is not None
        and operation in _NODE_OPERATIONS
        and (value is None) == unary
        and kind in (None, *_NODE_TYPES)
        and source in _VALUE_SOURCES
    )
    return NodeCondition(
        attribute=element.get("attribute") or "",
        operation=operation,
        value=value,
        type=kind,
        source=source,
        valid=valid,
    )


def parse_date_condition(element: Element, zone: tzinfo) -> DateCondition:
    """Parse a `date_expression`. A malformed one gives a condition that never matches."""
    operation = (element.get("operation") or "in_range").lower()
    if element.get("id") is None or operation not in ("in_range", "gt", "lt", "date_spec"):
        return _NEVER
    if operation == "date_spec":
        child = element.find("date_spec")
        pattern = _parse_pattern(child) if child is not None else None
        return _NEVER if pattern is None else DateCondition(operation, pattern=pattern)
    try:
        start, start_zone = _parse_bound(element, "start", zone) if operation != "lt" else (None, zone)
        end, _ = _parse_bound(element, "end", zone) if operation != "gt" else (None, zone)
        child = element.find("duration") if operation == "in_range" and end is None else None
        duration = _parse_duration(child) if child is not None else None
    except ValueFormatError:
        return _NEVER
    if start is None and end is None:
        return _NEVER
    if duration is not None and isinstance(start, int):
        # Add the duration now, because months are counted in the start's time zone.
        return DateCondition(operation, start, add_duration(start, duration, start_zone))
    return DateCondition(operation, start, end, duration)


_NEVER = DateCondition("in_range", valid=False)


def _parse_bound(element: Element, name: str, zone: tzinfo) -> tuple[int | str | None, tzinfo]:
    """Parse the date in the attribute `name` of a `date_expression`, and return (Unix time, time zone).

    A time of day without a date is returned as text instead of a Unix time. A missing attribute gives None.
    """
    text = element.get(name)
    if text is None:
        return None, zone
    instant, there = parse_moment(text, zone, now=0)
    return (text if is_time_alone(text.strip()) else instant), there


def _parse_duration(element: Element) -> Duration:
    def amount(unit: str) -> int:
        text = element.get(unit, "0")
        number = leading_integer(text)
        if number is None or not -_AMOUNT_MAX <= number <= _AMOUNT_MAX:
            raise ValueFormatError(text, f"a number of {unit}")
        return number

    return Duration(
        years=amount("years"),
        months=amount("months"),
        weeks=amount("weeks"),
        days=amount("days"),
        hours=amount("hours"),
        minutes=amount("minutes"),
        seconds=amount("seconds"),
    )


_AMOUNT_MAX = 2**31 - 1


def _parse_pattern(element: Element) -> DatePattern | None:
    """Parse a `date_spec`. Return None if any of its ranges is malformed."""
    ranges: list[tuple[str, int | None, int | None]] = []
    for unit in _PATTERN_UNITS:
        text = element.get(unit)
        if text is None:
            continue
        low, dash, high = text.partition("-")
        if not (low or high) or any(part and not is_number(part.strip()) for part in (low, high)):
            return None
        first, last = whole_number(low) if low else None, whole_number(high) if high else None
        ranges.append((unit, first, last if dash else first))
    return DatePattern(tuple(ranges))
