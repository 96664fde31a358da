"""Locates the recorded results of Pacemaker and crmsh, which are not part of this repository.

Set PACEKEEPER_PACEMAKER_SOURCE to a source tree of Pacemaker 3.0.2 to use its published scheduler cases.
"""

import ast
import json
import os
from pathlib import Path

import pytest

SOURCE_VARIABLE = "PACEKEEPER_PACEMAKER_SOURCE"
RECORDINGS = Path(__file__).parents[3] / "shared" / "conformance"


def scheduler_directory() -> Path:
    """Return the directory that contains xml, exp, scores, summary and stderr."""
    if not (source := os.environ.get(SOURCE_VARIABLE)):
        return RECORDINGS / "scheduler"
    directory = Path(source, "cts/scheduler").absolute()
    if not (directory / "xml").is_dir():
        raise ValueError(f"{SOURCE_VARIABLE} must name a Pacemaker source tree, but {directory}/xml does not exist")
    return directory


def scheduler_cases(directory: Path) -> dict[str, list[str]]:
    """Return each case's additional arguments for crm_simulate, by name.

    They are listed in cases.json, or in Pacemaker's test script. The script is parsed, not executed.
    """
    if (index := directory / "cases.json").exists():
        return {case["name"]: case["args"] for case in json.loads(index.read_bytes())}
    cases = {}
    for node in ast.walk(ast.parse(directory.with_name("cts-scheduler.in").read_bytes())):
        match node:
            case ast.Call(func=ast.Name("SchedulerTest"), args=[ast.Constant(name), _, *arguments]):
                cases[name] = ast.literal_eval(arguments[0]) if arguments else []
    return cases


SCHEDULER = scheduler_directory()
SCHEDULER_INPUTS = SCHEDULER / "xml"
needs_scheduler_cases = pytest.mark.skipif(
    not SCHEDULER.is_dir(), reason=f"Pacemaker's cases are not beside the project, and {SOURCE_VARIABLE} is not set"
)
