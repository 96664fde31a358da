"""Runs seeds until enough incidents have been judged, and prints the result."""

from __future__ import annotations

import argparse
import sys

from lab.simulator.checks.invariant import InvariantBroken
from tests.drivers.simulator.incidents.cluster import run_seed
from tests.drivers.simulator.incidents.oracle import ERRORS, Tally

ROUNDS = 8


def main() -> int:
    """Return 0 if no incident was wrong and at most 5% had an unknown cause."""
    parser = argparse.ArgumentParser(prog="python -m tests.drivers.simulator.incidents", description=__doc__)
    parser.add_argument("--incidents", type=int, default=1000, help="how many incidents to judge (default: 1000)")
    parser.add_argument("--seed", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("--trace", action="store_true", help="run only the first seed, and print its trace")
    arguments = parser.parse_args()
    tally, seed, broken = Tally(), arguments.seed, 0
    while tally.counts["incidents"] < arguments.incidents and not (arguments.trace and seed > arguments.seed):
        try:
            lines = run_seed(seed, ROUNDS, tally, verbose=arguments.trace).lines
        except InvariantBroken as error:
            lines, broken = [f"seed {seed}: {error}"], broken + 1
        _print(*lines, *tally.remarks)
        tally.remarks.clear()
        seed += 1
    _print(
        f"seeds {arguments.seed} to {seed - 1}, of which {broken} broke an invariant",
        *(f"{name}: {tally.counts[name]}" for name in ("incidents", "unknown cause", *ERRORS)),
        "explained: " + ", ".join(f"{kind} {count}" for kind, count in tally.explained.most_common()),
    )
    return 0 if tally.has_passed and not broken else 1


def _print(*lines: str) -> None:
    sys.stdout.writelines(f"{line}\n" for line in lines)
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())
