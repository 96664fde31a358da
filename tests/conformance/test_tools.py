"""The shell and tools reproduce the recorded exit status, output and resulting CIB of crmsh and Pacemaker.

Skipped if the recordings, which are outside the repository (shared/conformance), are missing. Remaining mismatches
are listed in cli_known_failures.txt (by case) and crmsh_known_failures.txt (by case and check).
"""

from __future__ import annotations

import json
import os
import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.conformance.forking import commands
from tests.conformance.recordings import RECORDINGS
from tests.conformance.shell_comparison import failed_checks
from tests.conformance.tool_comparison import differences

HERE = Path(__file__).parent
CALLED = re.compile(r"(?:^|[|;&(])\s*([a-z][\w-]*)")
"""The programs of a shell command: words at its start and after an operator."""
OTHER_TOOLS = frozenset({"pacemaker-based"})
"""What the records call and this project does not have: the machine's own must not be measured in its place."""

pytestmark = [
    pytest.mark.conformance,
    pytest.mark.timeout(1100),
    pytest.mark.skipif(not RECORDINGS.is_dir(), reason="the records are not beside the project"),
]


def failed_tool_cases(tools: Path, pool: ThreadPoolExecutor) -> set[str]:
    cases = [
        case
        for path in sorted(RECORDINGS.glob("cli/cases/*.json"))
        for case in json.loads(path.read_bytes())
        if not OTHER_TOOLS & set(CALLED.findall(case["command"]))
    ]
    assert cases
    results = pool.map(lambda case: differences(case, RECORDINGS / "cli", tools), cases)
    return {case["name"] for case, found in zip(cases, results, strict=True) if found}


def failed_shell_checks(tools: Path, pool: ThreadPoolExecutor, *, as_arguments: bool = False) -> set[str]:
    files = [json.loads(path.read_bytes()) for path in sorted(RECORDINGS.glob("crmsh/*.json"))]
    cases = [(case, file["bases"]) for file in files for case in file["cases"]]
    if as_arguments:
        cases = [(case, bases) for case, bases in cases if len(case["input"]) == 1]
    assert cases
    results = pool.map(lambda pair: failed_checks(*pair, tools / "crm", as_arguments=as_arguments), cases)
    return {f"{case['name']} {check}" for (case, _), checks in zip(cases, results, strict=True) for check in checks}


@pytest.mark.parametrize("records", ["cli", "crmsh"])
def test_mismatches_equal_the_known_failures(records: str, tmp_path_factory: pytest.TempPathFactory) -> None:
    path = HERE / f"{records}_known_failures.txt"
    known = set(path.read_text(encoding="utf-8").splitlines())
    with commands(tmp_path_factory.mktemp("commands")) as tools, ThreadPoolExecutor(os.cpu_count() or 1) as pool:
        failed = {"cli": failed_tool_cases, "crmsh": failed_shell_checks}[records](tools, pool)
    assert not failed - known, "these do not agree with their records:\n" + "\n".join(sorted(failed - known))
    assert not known - failed, f"these agree now, remove them from {path.name}:\n" + "\n".join(sorted(known - failed))


def test_a_line_that_is_split_into_arguments_has_the_same_result(tmp_path_factory: pytest.TempPathFactory) -> None:
    known = set((HERE / "crmsh_known_failures.txt").read_text(encoding="utf-8").splitlines())
    with commands(tmp_path_factory.mktemp("commands")) as tools, ThreadPoolExecutor(os.cpu_count() or 1) as pool:
        failed = failed_shell_checks(tools, pool, as_arguments=True)
    assert not failed - known, "these do not agree with their records:\n" + "\n".join(sorted(failed - known))


@pytest.mark.parametrize("records", ["cli", "crmsh"])
def test_known_failures_are_sorted_and_unique(records: str) -> None:
    names = (HERE / f"{records}_known_failures.txt").read_text(encoding="utf-8").splitlines()
    assert names == sorted(set(names))
