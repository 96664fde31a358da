"""Evaluates CIB rules, the conditions that enable location preferences and nvpair sets.

`cib.tree.rules` parses `rule` elements into these types, and `passes` evaluates them in a context. The scheduler, the
controller and the tools share this evaluator.

Source: Pacemaker Explained, "Rules".
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, tzinfo

import msgspec

from cib.values.dates import (
    DatePattern,
    Duration,
    add_duration,
    compare_with_pattern,
    next_pattern_change,
    parse_moment,
)
from cib.values.scalars import compare_versions, leading_integer, leading_number
from ipc.text.integer_parsing import is_number


class NodeCondition(msgspec.Struct):
    """`expression`: compares a node attribute with a literal, a parameter or a meta-attribute."""

    attribute: str
    operation: str
    value: str | None = None
    type: str | None = None
    source: str = "literal"
    valid: bool = True


class DateCondition(msgspec.Struct):
    """A `date_expression`. `start` and `end` are Unix times, or strings for a time that recurs daily."""

    operation: str
    start: int | str | None = None
    end: int | str | None = None
    duration: Duration | None = None
    pattern: DatePattern | None = None
    valid: bool = True


class ResourceCondition(msgspec.Struct):
    """An `rsc_expression`, which matches the agent's class, provider and type. None matches any."""

    standard: str | None = None
    provider: str | None = None
    type: str | None = None


class OperationCondition(msgspec.Struct):
    """An `op_expression`, which matches an operation's name and, optionally, its interval."""

    name: str | None
    interval_ms: int | None = None


class Rule(msgspec.Struct):
    """Conditions joined by `and` or `or`, with the score and role to apply in a location constraint."""

    id: str
    conjunction: str = "and"
    conditions: tuple[Condition, ...] = ()
    score: int | None = None
    score_attribute: str | None = None
    role: str | None = None
    valid: bool = True


BEFORE, DURING, AFTER, MALFORMED = "before", "during", "after", "malformed"
"""The position of the current time relative to a date condition. A malformed condition never matches."""

Condition = NodeCondition | DateCondition | ResourceCondition | OperationCondition | Rule

_NO_VALUES: Mapping[str, str] = {}


class RuleContext(msgspec.Struct):
    """The inputs for evaluating rules. `recheck_at` collects the earliest time at which a result can change."""

    now: int
    node_attributes: Mapping[str, str] | None = None
    standard: str | None = None
    provider: str | None = None
    type: str | None = None
    operation: str | None = None
    interval_ms: int = 0
    parameters: Mapping[str, str] = _NO_VALUES
    meta: Mapping[str, str] = _NO_VALUES
    submatches: tuple[str, ...] = ()
    zone: tzinfo = UTC
    recheck_at: int | None = None

    def note_recheck(self, instant: int) -> None:
        """Record that a rule's result changes at `instant`, if that is in the future."""
        if instant > self.now and (self.recheck_at is None or instant < self.recheck_at):
            self.recheck_at = instant


def passes(rule: Rule, context: RuleContext) -> bool:
    """Evaluate a rule. A rule without conditions is true, and a malformed one is false."""
    if not rule.valid:
        return False
    if not rule.conditions:
        return True
    if rule.conjunction == "or":
        return any(_condition_passes(condition, context) for condition in rule.conditions)
    return all(_condition_passes(condition, context) for condition in rule.conditions)


def uses_node_attributes(rule: Rule) -> bool:
    """Return whether a rule tests node attributes, so that its result can differ between nodes."""
    for condition in rule.conditions:
        if isinstance(condition, NodeCondition):
            return True
        if isinstance(condition, Rule) and uses_node_attributes(condition):
            return True
    return False


def differs_between_resources(condition: Condition) -> bool:
    """Return whether a rule's result or score can depend on the resource's settings or name."""
    if isinstance(condition, Rule):
        return "%" in (condition.score_attribute or "") or any(map(differs_between_resources, condition.conditions))
    if isinstance(condition, NodeCondition):
        return condition.source != "literal" or "%" in condition.attribute
    return not isinstance(condition, DateCondition)


def _condition_passes(condition: Condition, context: RuleContext) -> bool:
    if isinstance(condition, Rule):
        return passes(condition, context)
    if isinstance(condition, NodeCondition):
        return _node_condition_passes(condition, context)
    if isinstance(condition, DateCondition):
        return compare_with_date(condition, context) == DURING
    if isinstance(condition, ResourceCondition):
        return (
            condition.standard in (None, context.standard)
            and condition.provider in (None, context.provider)
            and condition.type in (None, context.type)
        )
    return condition.name == context.operation and condition.interval_ms in (None, context.interval_ms)


def expand_submatches(text: str, submatches: tuple[str, ...]) -> str:
    """Replace %0 to %9 with the groups that a location constraint's `rsc-pattern` captured."""
    if "%" not in text or not submatches:
        return text
    parts: list[str] = []
    position = 0
    while position < len(text):
        following = text[position + 1 : position + 2]
        if text[position] == "%" and is_number(following):
            index = int(following)
            parts.append(submatches[index] if index < len(submatches) else "")
            position += 2
        else:
            parts.append(text[position])
            position += 1
    return "".join(parts)


def _node_condition_passes(condition: NodeCondition, context: RuleContext) -> bool:
    if not condition.valid:
        return False
    attribute = expand_submatches(condition.attribute, context.submatches)
    actual = context.node_attributes.get(attribute) if context.node_attributes is not None else None
    if condition.operation == "defined":
        return actual is not None
    if condition.operation == "not_defined":
        return actual is None
    reference = condition.value
    if condition.source == "param":
        reference = context.parameters.get(condition.value or "")
    elif condition.source == "meta":
        reference = context.meta.get(condition.value or "")
    if condition.operation in ("eq", "ne"):
        order = _compare(actual, reference, condition.type or "string")
        return (order == 0) == (condition.operation == "eq")
    if actual is None or reference is None:
        return False
    kind = condition.type or ("number" if "." in actual or "." in reference else "integer")
    order = _compare(actual, reference, kind)
    if condition.operation == "lt":
        return order < 0
    if condition.operation == "lte":
        return order <= 0
    if condition.operation == "gt":
        return order > 0
    return order >= 0


def _compare(left: str | None, right: str | None, kind: str) -> int:
    """Compare two values as the given type. A missing value sorts before any other."""
    if left is None or right is None:
        return (left is not None) - (right is not None)
    if kind == "version":
        return compare_versions(_leading_version(left), _leading_version(right))
    if kind == "integer":
        left_number, right_number = leading_integer(left), leading_integer(right)
        if left_number is not None and right_number is not None and _fits(left_number) and _fits(right_number):
            return (left_number > right_number) - (left_number < right_number)
    elif kind == "number":
        left_float, right_float = leading_number(left), leading_number(right)
        if left_float is not None and right_float is not None:
            return (left_float > right_float) - (left_float < right_float)
    left, right = left.lower(), right.lower()
    return (left > right) - (left < right)


def _fits(number: int) -> bool:
    """Return whether a number fits in 64 bits. Larger numbers are compared as strings."""
    return -(2**63) <= number < 2**63


def _leading_version(text: str) -> str:
    """Return the leading digits and dots of a string, such as 1.10 for 1.10-rc2."""
    stripped = text.lstrip()
    return stripped.removesuffix(stripped.lstrip("0123456789."))


def compare_with_date(condition: DateCondition, context: RuleContext) -> str:
    """Return whether the current time is `BEFORE`, `DURING` or `AFTER` a date condition, or `MALFORMED`."""
    if not condition.valid:
        return MALFORMED
    now = context.now
    if condition.pattern is not None:
        context.note_recheck(next_pattern_change(now, condition.pattern, context.zone))
        order = compare_with_pattern(now, condition.pattern, context.zone)
        return DURING if order == 0 else BEFORE if order < 0 else AFTER
    start, end = _bounds(condition, context)
    if condition.operation == "gt" and start is not None:
        # `gt` is exclusive, so the range starts one second later.
        start += 1
    if condition.operation == "lt" and end is not None:
        end -= 1
    if start is not None and now < start:
        context.note_recheck(start)
        return BEFORE
    if end is not None:
        if now > end:
            return AFTER
        context.note_recheck(end + 1)
    return DURING


def _bounds(condition: DateCondition, context: RuleContext) -> tuple[int | None, int | None]:
    """Return the start and end of a date condition as Unix times."""
    start, end, zone = condition.start, condition.end, context.zone
    if isinstance(start, str):
        start, zone = parse_moment(start, context.zone, context.now)
    if isinstance(end, str):
        end, _ = parse_moment(end, context.zone, context.now)
    if end is None and start is not None and condition.duration is not None:
        end = add_duration(start, condition.duration, zone)
    return start, end
