"""The shell and tools reproduce the recorded exit status, output and resulting CIB of crmsh and Pacemaker.

Skipped if the recordings, which are outside the repository (shared/conformance), are missing. Remaining mismatches
are listed in cli_known_failures.txt (by case) and crmsh_known_failures.txt (by case and check).
"""

from __future__ import annotations

import argparse
import importlib.util
import json
import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from tests.conformance.forking import commands

HERE = Path(__file__).parent
PROJECT = HERE.parents[1]
DATA = HERE.parents[2] / "shared" / "conformance"
CASE_TIMEOUT_S = 120
"""Of one command: far more than it takes on a busy machine."""
CALLED = re.compile(r"(?:^|[|;&(])\s*([a-z][\w-]*)")
"""The programs of a shell command: words at its start and after an operator."""
OTHER_TOOLS = frozenset({"pacemaker-based"})
"""What the records call and this project does not have: the machine's own must not be measured in its place."""

pytestmark = [
    pytest.mark.conformance,
    pytest.mark.timeout(1100),
    pytest.mark.skipif(not DATA.is_dir(), reason="the records are not beside the project"),
]


def load_comparator(name: str) -> ModuleType:
    spec = importlib.util.spec_from_file_location(name, DATA / f"{name}.py")
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def cli_runner(tools: Path) -> tuple[Any, list[dict[str, Any]]]:
    """The comparator of the tools' records, and the cases that call nothing but tools of this project."""
    comparator = load_comparator("cli_conformance")
    options = argparse.Namespace(
        path=str(tools), cases=str(DATA / "cli"), env=[], timeout=CASE_TIMEOUT_S,
        exact=False, no_counters=False, stderr=False, verbose=False,
    )  # fmt: skip
    cases = [
        case
        for path in sorted((DATA / "cli" / "cases").glob("*.json"))
        for case in json.loads(path.read_text(encoding="utf-8"))
        if not OTHER_TOOLS & set(CALLED.findall(case["command"]))
    ]
    return comparator.Runner(options), cases


def crmsh_runners(tools: Path) -> list[tuple[Any, dict[str, Any]]]:
    """The cases of the shell's records, each with its comparator."""
    comparator = load_comparator("crmsh_conformance")
    options = argparse.Namespace(
        crm=str(tools / "crm"), ids=False, layout=False, timeout=CASE_TIMEOUT_S
    )  # fmt: skip
    found: list[tuple[Any, dict[str, Any]]] = []
    for path in sorted((DATA / "crmsh").glob("*.json")):
        records = json.loads(path.read_text(encoding="utf-8"))
        found += [(comparator.Run(options, records["bases"]), case) for case in records["cases"]]
    return found


@pytest.fixture(scope="module")
def failures(tmp_path_factory: pytest.TempPathFactory) -> dict[str, set[str]]:
    """The names of all cases that fail, by list. Both sets run at once, on as many processors as there are."""
    with (
        commands(tmp_path_factory.mktemp("commands")) as tools,
        ThreadPoolExecutor(os.cpu_count() or 1) as pool,
    ):
        runner, cases = cli_runner(tools)
        shell = crmsh_runners(tools)
        answers = pool.map(lambda pair: pair[0].check(pair[1]), shell)
        results = pool.map(runner.run, cases)
        cli = {case["name"] for case, bad in zip(cases, results, strict=True) if bad}
        crmsh = {
            f"{case['name']} {check}"
            for (_, case), answer in zip(shell, answers, strict=True)
            for check, bad in answer
            if bad is not None
        }
    assert cases
    assert shell
    return {"cli": cli, "crmsh": crmsh}


@pytest.mark.parametrize("records", ["cli", "crmsh"])
def test_mismatches_equal_the_known_failures(failures: dict[str, set[str]], records: str) -> None:
    path = HERE / f"{records}_known_failures.txt"
    known = set(path.read_text(encoding="utf-8").splitlines())
    failed = failures[records]
    assert not failed - known, "these do not agree with their records:\n" + "\n".join(sorted(failed - known))
    assert not known - failed, f"these agree now, remove them from {path.name}:\n" + "\n".join(sorted(known - failed))


@pytest.mark.parametrize("records", ["cli", "crmsh"])
def test_known_failures_are_sorted_and_unique(records: str) -> None:
    names = (HERE / f"{records}_known_failures.txt").read_text(encoding="utf-8").splitlines()
    assert names == sorted(set(names))
