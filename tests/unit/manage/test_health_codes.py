"""The catalogue of health codes has exactly the codes that the product emits, and keeps the released ones."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from functools import cache
from itertools import groupby
from pathlib import Path
from typing import get_args

from ipc.status_notices import CIB_EDIT, OTHER
from manage.health import findings_for_clients
from manage.health.findings import merged_findings
from manage.health.findings.health_check_results import CHECKS
from manage.health.findings.health_codes import MEANINGS
from manage.health.node_checks import cluster_directories

ROOT = Path(__file__).parents[3]
RELEASED = Path(__file__).with_name("released_health_codes.txt")
"""The codes of the last release. Remove a line only if its problem can no longer occur."""
CODE = re.compile(r"[a-z-]+\.[a-z0-9-]+")
COMPUTED = {
    "f'notices.{topic.code}'",
    "f'surroundings.{kind}-disk-{condition}'",
    # A remote node's finding. The quotes of the unparsed text depend on Python's version.
    ast.unparse(ast.parse("f\"surroundings.{printable(finding.code).partition('.')[2]}\"")),
}
"""The codes that are not literals. `emitted` must account for each."""


@cache
def modules(*words: str) -> list[ast.Module]:
    """Return the product's modules that contain one of the words."""
    packages = ("console", "crmd", "crmsh", "host", "ipc", "manage", "pengine")
    texts = (path.read_text() for package in packages for path in (ROOT / package).rglob("*.py"))
    return [ast.parse(text) for text in texts if any(word in text for word in words)]


def assignments(nodes) -> Iterator[tuple[str, ast.expr]]:
    """Yield the names and values of assignments, including those of the form `a, b = x, y`."""
    for node in nodes:
        if isinstance(node, ast.Assign):
            target, value = node.targets[0], node.value
            are_tuples = isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple)
            pairs = zip(target.elts, value.elts, strict=False) if are_tuples else [(target, value)]
            yield from ((name.id, each) for name, each in pairs if isinstance(name, ast.Name))


def arguments(module: ast.Module, parameter: str, positions: dict[str, int]) -> Iterator[ast.expr]:
    """Yield what a module passes as `parameter` to the functions in `positions`, or to its own functions."""
    positions = dict(positions)
    for node in ast.walk(module):
        if isinstance(node, ast.FunctionDef):
            names = [each.arg for each in node.args.args]
        elif isinstance(node, ast.ClassDef):
            names = [each.target.id for each in node.body if isinstance(each, ast.AnnAssign)]
        else:
            continue
        if parameter in names:
            positions[node.name] = names.index(parameter)
    for call in ast.walk(module):
        if isinstance(call, ast.Call) and (position := positions.get(ast.unparse(call.func))) is not None:
            yield from call.args[position : position + 1]
            yield from (each.value for each in call.keywords if each.arg == parameter)


def values(expressions, found_in: list[ast.Module]) -> set[str]:
    """Return the strings that the expressions can have as values, and the source of those that are computed."""
    constants: dict[str, list[ast.expr]] = {}
    for name, value in assignments(node for module in found_in for node in module.body):
        constants.setdefault(name, []).append(value)

    def resolve(node: ast.expr) -> Iterator[str]:
        match node:
            case ast.Constant(value=str(text)):
                yield text
            case ast.JoinedStr() | ast.BinOp():
                yield ast.unparse(node)
            case ast.IfExp(body=first, orelse=second) | ast.BoolOp(values=[first, second]):
                yield from (*resolve(first), *resolve(second))
            case ast.Name(id=name) | ast.Attribute(attr=name):
                yield from (text for each in constants.get(name, ()) for text in resolve(each))

    return {text for each in expressions for text in resolve(each)}


def finding_codes() -> set[str]:
    """Return what the health checks pass as a finding's code, or assign to a variable named `code`."""
    sources = modules(
        "Finding.of(", "Problem(", "PARTLY_CHECKED, NEVER_RESET =", "NOT_RUN, UNSUPPORTED =", "CANNOT_START ="
    )
    found = [each for module in sources for each in arguments(module, "code", {"Finding.of": 1})]
    for module in modules("Finding.of("):
        found += [value for name, value in assignments(ast.walk(module)) if name == "code"]
    return values(found, sources)


def emitted() -> set[str]:
    sources = modules("Topic(")
    topics = values((each for module in sources for each in arguments(module, "code", {"Topic": 0})), sources)
    conditions = get_args(cluster_directories.Condition)
    return {
        *(finding_codes() - COMPUTED),
        *(f"notices.{each}" for each in {*topics, OTHER.code} - {CIB_EDIT}),
        *(f"surroundings.{kind}-disk-{each}" for kind in cluster_directories.CONSEQUENCES for each in conditions),
        *values([value for module in modules('"advice": ""') for value in _alert_codes(module)], []),
    }


def _alert_codes(module: ast.Module) -> Iterator[ast.expr]:
    """Yield the codes of the health alerts that have no finding."""
    for node in ast.walk(module):
        if isinstance(node, ast.Dict):
            pairs = zip(node.keys, node.values, strict=True)
            yield from (value for key, value in pairs if isinstance(key, ast.Constant) and key.value == "code")


def test_the_catalogue_has_exactly_the_emitted_codes():
    codes = emitted()
    assert sorted(codes - set(MEANINGS)) == [], "add these codes to manage/health/findings/health_codes.py"
    assert sorted(set(MEANINGS) - codes) == [], "no check emits these codes"
    assert finding_codes() >= COMPUTED


def test_released_codes_remain():
    assert sorted(set(RELEASED.read_text().split()) - set(MEANINGS)) == []


def test_codes_are_well_formed_and_grouped_by_check():
    assert [code for code in MEANINGS if not CODE.fullmatch(code)] == []
    checks = [check for check, _ in groupby(code.partition(".")[0] for code in MEANINGS)]
    assert len(checks) == len(set(checks))
    assert set(CHECKS) <= set(checks)


def test_rules_for_codes_name_existing_codes():
    assert {*merged_findings.BY_NODE, *merged_findings.BY_RESOURCE, *findings_for_clients.QUOTING_FILES} <= set(
        MEANINGS
    )
