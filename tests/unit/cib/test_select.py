"""Optimised XPath lookups return the same elements as a full evaluation."""

from __future__ import annotations

import pytest

from cib.tree.xml import parse, select_elements

TREE = parse(
    b'<x id="1"><y id="1"><x id="1" k="a"/><x id="2"/></y>'
    b'<x id="1"><x id="1"/><z><x id="it\'s"/></z></x><x id="2" k="a"/></x>'
)


@pytest.mark.parametrize(
    "expression",
    [
        "//x[@id='1']",
        "//x[@id='1'][@k='a']",
        '//x[@id="it\'s"]',
        "//x[@id='1']/x",
        "//x[@id='1']/x[1]",
        "//x[@id='1']//x[@id='1']",
        "//x[@id='1'][1]",
        "//x[1][@id='1']",
        "//x[@id='2']/..",
        "//x[@id='1'] | //z",
        "//x[@id='1']/@k",
        "//x",
        "//x[@id",
    ],
)
def test_attribute_lookup_matches_xpath_evaluation(expression: str) -> None:
    plain = expression.replace("//x", "/descendant-or-self::node()/child::x", 1)
    assert select_elements(TREE, expression) == select_elements(TREE, plain)
