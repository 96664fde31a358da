"""The cost of an XPath expression is estimated without evaluating it."""

from __future__ import annotations

import pytest

from cib.tree.xpath_cost import DEPTH, PER_ELEMENT_MAX, UNITS_MAX, is_costly, shape_of, work

LARGE = 1_000_000

IN_PROPORTION = """
/
/cib/status
//nvpair[@id='x']
//*[@id='x']
//@id
//primitive[@id="x"]//nvpair[@name='ip']
/cib/configuration/resources//primitive
/cib/configuration/nodes/node[@uname='a']/instance_attributes/nvpair[@name='b']
/cib/status/node_state[@uname='a']/transient_attributes/instance_attributes/nvpair[../@id='c'][@name='x']
//lrm_rsc_op[@on_node='a' and @operation='monitor' and @rc-code!=0]
//rsc_location[@rsc='x' and starts-with(@id, 'cli-')]
//primitive[instance_attributes/nvpair[@name='ip']]
//primitive[@class='ocf' or @class='lsb'][not(@type='Dummy')]/@id
//*[self::primitive or self::group]
//node_state[@crmd = 'online'][1]
(//primitive)[last()]
//nvpair[contains(translate(@value, 'ABC', 'abc'), 'x')]
//or[@and='div' or @*]
count(//primitive) > 3
//primitive [ position() < 3 ]
""".strip().splitlines()

MORE = """
//*[count(//*)>1]
//*[count(//*[count(//*)>1])>1]
//primitive[@id = //rsc_location/@rsc]
//*[preceding-sibling::*]
//*[following::x]
//*[../*[../*]]
//a//b//c
//a | //b
//*[string(//*) = 'x']
//a[@b = 'x' or count(/descendant::node()) = 2]
//*[.//*[.//*[.//*]]]
""".strip().splitlines()


@pytest.mark.parametrize("expression", IN_PROPORTION)
def test_typical_tool_queries_have_linear_cost(expression: str) -> None:
    assert not is_costly(expression, lambda: pytest.fail("its size does not matter"))


@pytest.mark.parametrize("expression", MORE)
def test_quadratic_queries_are_costly_in_a_large_document(expression: str) -> None:
    assert is_costly(expression, lambda: LARGE)
    assert not is_costly(expression, lambda: 10)


NOT_UNDERSTOOD = ("//a[", "//a[nobody(1)]", "//a[$x]", "'", "//a" + "[1]" * 5000, "(" * 3000, "//a b")


@pytest.mark.parametrize("expression", [*NOT_UNDERSTOOD, "*::", "//a/ancestor::", "//a[self::"])
def test_unrecognised_syntax_counts_as_costly(expression: str) -> None:
    assert is_costly(expression, lambda: 10)


def test_result_with_repeated_elements_is_costly() -> None:
    for expression in ("//*", "//node()[@a]", "//a/..", "//a/ancestor::*"):
        assert is_costly(expression, lambda: LARGE, answered=True)
    for expression in ("//nvpair", "/cib/*", "//*[@id='x']", "//*/@id", "/cib/configuration/resources/*"):
        assert not is_costly(expression, lambda: LARGE, answered=True)


def test_string_literals_count_by_length_and_hide_no_syntax() -> None:
    long = "x" * 100
    assert shape_of(f"//a[@b='{long}' and @c=\"it's\"]") == f"//a[@b='{long}' and @c='']"
    assert is_costly(f"//a[@b='{long}'][count(//*)>1][@c='{long}']", lambda: LARGE)


def test_empty_expression() -> None:
    assert not is_costly("", lambda: LARGE)


def test_estimate_grows_with_the_actual_cost() -> None:
    assert work("//*[count(//*)>1]", 2000.0) == pytest.approx(4 * work("//*[count(//*)>1]", 1000.0), rel=0.01)
    assert work("//*[@a]", 2000.0) == pytest.approx(2 * work("//*[@a]", 1000.0), rel=0.01)
    assert DEPTH < PER_ELEMENT_MAX < UNITS_MAX
