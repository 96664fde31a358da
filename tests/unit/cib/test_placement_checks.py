"""Constraints that can never be satisfied are reported."""

from __future__ import annotations

import pytest

from cib.checks import check
from tests.unit.cib.test_checks import NO_FENCING, meta
from tests.unit.cib.test_schema import A, cib

TWO = A + A.replace('id="a"', 'id="b"')
NODES = '<node id="1" uname="n1"/><node id="2" uname="n2"/>'


def together(identity: str, one: str, other: str, score: str = "INFINITY", more: str = "") -> str:
    return f'<rsc_colocation id="{identity}" rsc="{one}" with-rsc="{other}" score="{score}" {more}/>'


def ban(resource: str, node: str) -> str:
    return f'<rsc_location id="{resource}-{node}" rsc="{resource}" node="{node}" score="-INFINITY"/>'


def told(constraints: str, resources: str = TWO) -> list[str]:
    return [report.sentence() for report in check(cib(resources, constraints, NO_FENCING, NODES))]


@pytest.mark.parametrize(
    ("constraints", "expected"),
    [
        (together("x", "a", "b") + together("y", "b", "a"), "colocation loop among a, b"),
        (together("x", "a", "b") + together("y", "b", "a", "-INFINITY"), "but constraint 'y' forbids that"),
        (ban("a", "n1") + ban("a", "n2"), "primitive 'a': the resource can never run"),
        (together("x", "a", "b") + ban("a", "n1") + ban("b", "n2"), "'a' and 'b' must run together, but on every"),
    ],
)
def test_unsatisfiable_constraint_is_reported(constraints: str, expected: str) -> None:
    (sentence,) = told(constraints)
    assert expected in sentence


@pytest.mark.parametrize(
    "constraints",
    [
        together("x", "a", "b") + together("y", "b", "a", "100"),
        together("x", "a", "b") + together("y", "a", "b", "-INFINITY", 'node-attribute="rack"'),
        ban("a", "n1") + ban("b", "n2"),
        together("x", "a", "b", "100") + ban("a", "n1") + ban("b", "n2"),
    ],
)
def test_satisfiable_constraint_is_not_reported(constraints: str) -> None:
    assert told(constraints) == []


def test_requires_fencing_needs_fencing_enabled() -> None:
    (sentence,) = told("", meta("requires", "fencing"))
    assert "requires=fencing is treated as requires=quorum because fencing is disabled" in sentence
