"""The file of results, with one JSON object per line, and its summary."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from tests.drivers.sweep.oracle import Harm


class Result(msgspec.Struct, frozen=True, omit_defaults=True):
    """The outcome of one sequence."""

    sequence: str
    failures: dict[Harm, str] = {}
    skipped: bool = False
    """Whether a step was refused, did not apply or had no effect."""
    omit_stops: bool = False


def append(path: Path, results: Iterable[Result]) -> None:
    """Add results in a single write, so that processes can share the file."""
    # The leading newline ends any line that an interruption left incomplete.
    with path.open("ab", buffering=0) as file:
        file.write(b"".join(b"\n" + msgspec.json.encode(result) for result in results))


def read(path: Path, *, omit_stops: bool) -> dict[str, Result]:
    """Return the latest result of each sequence that ran in the given mode."""
    results = {}
    for line in path.read_bytes().splitlines() if path.exists() else ():
        with suppress(msgspec.DecodeError):
            result = msgspec.json.decode(line, type=Result)
            if result.omit_stops == omit_stops:
                results[result.sequence] = result
    return results


def summary(results: Collection[Result]) -> Iterator[str]:
    """Yield a report that groups the failed sequences by their most serious harm, and then by a common step."""
    by_harm = defaultdict(list)
    for result in results:
        if result.failures:
            by_harm[min(result.failures, key=list(Harm).index)].append(result)
    for harm in filter(by_harm.__contains__, Harm):
        yield f"{harm}: {len(by_harm[harm])}"
        for step, group in _by_common_step(by_harm[harm]):
            example = min(group, key=lambda each: (len(_steps(each)), each.sequence))
            yield f"  {len(group):4} with {step}, such as '{example.sequence}': {example.failures[harm]}"
    failed, skipped = sum(map(len, by_harm.values())), sum(each.skipped for each in results)
    yield f"{len(results) - failed - skipped} passed, {failed} failed, {skipped} skipped"


def _by_common_step(results: list[Result]) -> Iterator[tuple[str, list[Result]]]:
    while results:
        step = Counter(step for each in results for step in reversed(_steps(each))).most_common(1)[0][0]
        yield step, [each for each in results if step in _steps(each)]
        results = [each for each in results if step not in _steps(each)]


def _steps(result: Result) -> list[str]:
    return result.sequence.split()[2:]
