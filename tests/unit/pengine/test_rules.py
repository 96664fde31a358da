"""Parsing and evaluation of rules."""

from __future__ import annotations

from datetime import UTC

import pytest
from lxml import etree

from cib.tree.rules import parse_rule
from cib.values.dates import Duration, add_duration, parse_instant
from cib.values.rules import RuleContext, passes, uses_node_attributes
from cib.values.scalars import ValueFormatError
from cib.values.xml_element_interface import Element


def holds(xml: str, context: RuleContext | None = None, **attributes: str) -> bool:
    rule = parse_rule(etree.fromstring(xml))
    return passes(rule, context or RuleContext(now=1_000_000, node_attributes=attributes))


def expression(operation: str, value: str | None = None, **extra: str) -> str:
    element = etree.Element("rule", id="r")
    attributes = {"id": "e", "attribute": "a", "operation": operation, **extra}
    if value is not None:
        attributes["value"] = value
    etree.SubElement(element, "expression", attributes)
    return etree.tostring(element).decode()


@pytest.mark.parametrize(
    ("operation", "value", "actual", "expected"),
    [
        ("eq", "x", "X", True),
        ("ne", "x", "y", True),
        ("lt", "10", "9", True),
        ("gt", "10", "9", False),
        ("lte", "9.5", "9.50", True),
        ("gte", "abc", "abd", True),
    ],
)
def test_attributes_compare_as_numbers_where_both_are_numbers(
    operation: str, value: str, actual: str, expected: bool
) -> None:
    assert holds(expression(operation, value), a=actual) is expected


def test_a_missing_attribute_is_different_from_any_value_but_neither_less_nor_more() -> None:
    assert holds(expression("ne", "x"))
    assert not holds(expression("eq", "x"))
    assert not holds(expression("lt", "x"))
    assert not holds(expression("gt", "0"))


def test_defined_takes_no_value_and_the_others_need_one() -> None:
    assert holds(expression("defined"), a="1")
    assert holds(expression("not_defined"))
    assert not holds(expression("defined", "1"), a="1")
    assert not holds(expression("eq"), a="1")


def test_explicit_version_and_string_comparisons() -> None:
    assert holds(expression("gt", "1.9", type="version"), a="1.10")
    assert holds(expression("lt", "9", type="string"), a="10")


def test_the_value_may_be_that_of_a_parameter_or_a_meta_attribute() -> None:
    context = RuleContext(now=0, node_attributes={"a": "v"}, parameters={"p": "v"}, meta={"m": "w"})
    assert holds(expression("eq", "p", **{"value-source": "param"}), context)
    assert not holds(expression("eq", "m", **{"value-source": "meta"}), context)


def test_boolean_op_defaults_to_and() -> None:
    both = '<rule id="r"{}><expression id="x" attribute="a" operation="defined"/>' + (
        '<expression id="y" attribute="b" operation="defined"/></rule>'
    )
    assert not holds(both.format(""), a="1")
    assert holds(both.format(' boolean-op="or"'), a="1")
    assert holds('<rule id="r"/>')
    assert not holds("<rule/>"), "a rule without id is malformed"


def test_date_range_reports_its_next_change() -> None:
    xml = '<rule id="r"><date_expression id="d" operation="in_range" start="1970-01-01" end="1970-01-20"/></rule>'
    context = RuleContext(now=1_000_000)
    assert holds(xml, context)
    assert context.recheck_at == parse_instant("1970-01-20") + 1


def test_a_range_may_end_by_a_duration() -> None:
    xml = (
        '<rule id="r"><date_expression id="d" operation="in_range" start="1970-01-01 00:00:00Z">'
        '<duration days="{}"/></date_expression></rule>'
    )
    assert holds(xml.format(12))
    assert not holds(xml.format(10))


def test_a_date_pattern_matches_numbers_and_ranges() -> None:
    # 1 000 000 s is Monday 1970-01-12 13:46:40 UTC
    xml = '<rule id="r"><date_expression id="d" operation="date_spec"><date_spec id="s" {}/></date_expression></rule>'
    assert holds(xml.format('weekdays="1" hours="9-16"'))
    assert holds(xml.format('years="1970-"'))
    assert not holds(xml.format('weekdays="6-7"'))
    assert not holds(xml.format('hours="soon"'))


def test_resource_and_operation_expressions() -> None:
    context = RuleContext(
        now=0, standard="ocf", provider="heartbeat", type="IPaddr2", operation="monitor", interval_ms=10_000
    )
    assert holds('<rule id="r"><rsc_expression id="e" class="ocf" type="IPaddr2"/></rule>', context)
    assert not holds('<rule id="r"><rsc_expression id="e" class="lsb"/></rule>', context)
    assert holds('<rule id="r"><op_expression id="e" name="monitor" interval="10s"/></rule>', context)
    assert not holds('<rule id="r"><op_expression id="e" name="start"/></rule>', context)


def test_only_rules_about_attributes_differ_from_node_to_node() -> None:
    assert uses_node_attributes(parse_rule(etree.fromstring(expression("defined"))))
    assert not uses_node_attributes(parse_rule(etree.fromstring('<rule id="r"><rsc_expression id="e"/></rule>')))


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("1970-01-02", 86_400),
        ("1970-01-01T01:00:00Z", 3600),
        ("1970-01-01 01:00:00 +01:00", 0),
        ("1970-002", 86_400),
        ("1970-W01-5", 86_400),
        ("19700102", 86_400),
        ("2005-020T12:30", 1_106_224_200),
    ],
)
def test_dates_come_in_calendar_ordinal_and_week_form(text: str, seconds: int) -> None:
    assert parse_instant(text) == seconds


@pytest.mark.parametrize("text", ["", "tomorrow", "2026-13-01", "2026-02-30", "2026-01-01 25:61"])
def test_invalid_date_is_rejected(text: str) -> None:
    with pytest.raises(ValueFormatError):
        parse_instant(text)


def test_adding_a_month_clamps_to_its_last_day() -> None:
    assert add_duration(parse_instant("2026-01-31"), Duration(months=1), UTC) == parse_instant("2026-02-28")


NOON = parse_instant("2026-03-02 12:00Z")


def date_rule(attributes: str, inside: str = "") -> str:
    return f'<rule id="r"><date_expression id="d" {attributes}>{inside}</date_expression></rule>'


@pytest.mark.parametrize(
    ("expression_text", "expected", "recheck"),
    [
        ('operation="gt" start="2026-03-02 12:00Z"', False, NOON + 1),
        ('operation="gt" start="2026-03-02 11:59:59Z"', True, None),
        ('operation="lt" end="2026-03-02 12:00Z"', False, None),
        ('operation="lt" end="2026-03-02 12:00:01Z"', True, NOON + 1),
        ('operation="in_range" start="2026-03-02 12:00Z" end="2026-03-02 12:00Z"', True, NOON + 1),
        ('start="2026-03-02 13:00Z"', False, NOON + 3600),
        ('operation="gt" start="2026-03-02 11:59:59Z" end="2020-01-01"', True, None),
    ],
)
def test_ranges_are_inclusive_and_gt_and_lt_are_exclusive(
    expression_text: str, expected: bool, recheck: int | None
) -> None:
    context = RuleContext(now=NOON)
    assert holds(date_rule(expression_text), context) is expected
    assert context.recheck_at == recheck


@pytest.mark.parametrize("spec", ['hours="13-14"', 'minutes="10-12"', 'hours="12" minutes="59-" seconds="20-29"'])
def test_a_date_spec_is_evaluated_again_whenever_its_result_changes(spec: str) -> None:
    rule = date_rule('operation="date_spec"', f'<date_spec id="s" {spec}/>')
    now, changes = NOON + 7, 0
    while now < NOON + 4 * 3600:
        context = RuleContext(now=now)
        result, now = holds(rule, context), context.recheck_at
        assert holds(rule, RuleContext(now=now - 1)) is result
        changes += holds(rule, RuleContext(now=now)) is not result
    assert changes == (2 if "hours" in spec else 8)


def test_times_without_a_date_apply_daily() -> None:
    office = date_rule('operation="in_range" start="09:00Z" end="17:00Z"')
    rule = parse_rule(etree.fromstring(office))
    for day in range(3):
        assert passes(rule, RuleContext(now=NOON + day * 86_400))
        assert not passes(rule, RuleContext(now=NOON + day * 86_400 + 6 * 3600))
    shift = date_rule('operation="in_range" start="09:00Z"', '<duration id="l" hours="2"/>')
    assert not holds(shift, RuleContext(now=NOON))
    assert holds(shift, RuleContext(now=NOON - 3600))


@pytest.mark.parametrize(
    ("attributes", "inside"),
    [
        ('operation="gt"', ""),
        ('operation="lt" start="2020-01-01"', ""),
        ('operation="in_range"', ""),
        ('operation="in_range"', '<duration id="l" days="1"/>'),
        ('operation="in_range" start="2020-01-01"', '<duration id="l" years="many"/>'),
        ('operation="in_range" start="2020-01-01"', '<duration id="l" years="3000000000"/>'),
        ('operation="date_spec"', ""),
        ('operation="date_spec"', '<date_spec id="s" months="1,3"/>'),
        ('operation="date_spec"', '<date_spec id="s" months="-"/>'),
        ('operation="between" start="2020-01-01"', ""),
    ],
)
def test_a_malformed_date_condition_never_passes(attributes: str, inside: str) -> None:
    assert not holds(date_rule(attributes, inside), RuleContext(now=NOON))


def test_months_are_added_in_the_time_zone_of_the_range_start() -> None:
    # There it is the first of February already, in UTC still January.
    xml = date_rule('start="2026-02-01 00:30 +02:00"', '<duration id="l" months="1"/>')
    last = parse_instant("2026-03-01 00:30 +02:00")
    assert holds(xml, RuleContext(now=last))
    assert not holds(xml, RuleContext(now=last + 1))


@pytest.mark.parametrize(
    ("operation", "value", "kind", "actual"),
    [
        ("eq", "1abc", "integer", "1"),
        ("eq", "1.50 GB", "number", "1.5"),
        ("eq", "1.10-rc2", "version", "1.10"),
        ("lt", "2.0.1", "version", " 2.0"),
    ],
)
def test_only_the_number_at_the_start_of_a_value_counts(operation: str, value: str, kind: str, actual: str) -> None:
    assert holds(expression(operation, value, type=kind), a=actual)


def test_numbers_of_more_than_64_bits_are_compared_as_text() -> None:
    assert holds(expression("lt", "5", type="integer"), a="20000000000000000000")


def test_invalid_interval_matches_no_operation() -> None:
    context = RuleContext(now=0, operation="start")
    assert not holds('<rule id="r"><op_expression id="e" name="start" interval="soon"/></rule>', context)


def test_nested_rule_references_cannot_be_circular() -> None:
    rules = etree.fromstring(
        '<x><rule id="r"><rule id-ref="s"/></rule><rule id="s"/><rule id="t"><rule id-ref="t"/></rule></x>'
    )

    def resolve(element: Element) -> Element:
        reference = element.get("id-ref")
        return next((rule for rule in rules if rule.get("id") == reference), element)

    context = RuleContext(now=0)
    assert passes(parse_rule(rules[0], UTC, resolve), context)
    assert not passes(parse_rule(rules[2], UTC, resolve), context)
