"""Chooses the batch of long tests for one run: the least recently passed first."""

import os
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

CHANGED_SHARE = 1 / 4
"""The part of a run's budget that is reserved for tests that watch a changed path."""
RECENT_COMMITS = 20
"""The commits that count as changed in a checkout that equals its upstream branch."""
DAY_S = 24 * 3600


@dataclass(frozen=True)
class Long:
    """A test with the marker `long`."""

    name: str
    seconds: float
    watches: tuple[str, ...]
    """Path prefixes, including the test's own file."""


def choose(
    tests: list[Long], changed: list[str], turn: int, seconds: float, passed: Mapping[str, float] | None = None
) -> set[str]:
    """Return the names of the tests to run within `seconds`. The first in the queue runs even if it takes longer.

    With 0 seconds, no test runs.

    `passed` has the time of each test's last pass. Among tests that never passed, `turn` selects the first batch, so
    that machines without a history also cycle through all tests.
    """
    if not (tests and seconds):
        return set()
    rotation_s = seconds * (1 - CHANGED_SHARE)
    batches = _batches(sorted(tests, key=lambda test: test.name), rotation_s)
    first = turn % len(batches)
    queue = [test for batch in batches[first:] + batches[:first] for test in batch]
    queue.sort(key=lambda test: (passed or {}).get(test.name, 0))
    chosen = {test.name: test.seconds for test in _batches(queue, rotation_s)[0]}
    affected = [test for test in queue if any(path.startswith(test.watches) for path in changed)]
    for test in affected + queue:
        if sum(chosen.values()) + test.seconds <= seconds:
            chosen[test.name] = test.seconds
    return set(chosen)


def _batches(tests: list[Long], seconds: float) -> list[list[Long]]:
    batches = [tests[:1]]
    for test in tests[1:]:
        if sum(each.seconds for each in batches[-1]) + test.seconds > seconds:
            batches.append([])
        batches[-1].append(test)
    return batches


def history_file() -> Path:
    """Return the file of the long tests' last results. It is outside the checkout, because CI uses fresh clones."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state", "pacekeeper", "long-tests.jsonl")


def changed_paths(root: Path) -> list[str]:
    """Return the paths that differ from the upstream branch, or else those of the last commits."""
    for since in ("@{upstream}", f"HEAD~{RECENT_COMMITS}"):
        if paths := git(root, "diff", "--name-only", "--merge-base", since).splitlines():
            return paths
    return []


def turn(root: Path) -> int:
    """Return the day of the last commit. Committing a fix then does not move the failed test out of the batch."""
    return int(git(root, "log", "-1", "--format=%ct") or 0) // DAY_S


def git(root: Path, *arguments: str) -> str:
    """Return the output of a git command, or nothing without git or outside a repository."""
    try:
        return subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True, check=False).stdout
    except FileNotFoundError:
        return ""
