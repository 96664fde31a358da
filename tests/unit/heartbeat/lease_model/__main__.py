"""Runs the model with many seeds.

usage: python -m tests.unit.heartbeat.lease_model COUNT [FIRST_SEED]
"""

import sys

from tests.unit.heartbeat.lease_model.schedules import SETUPS, random_faults, single_failure


def main(count: int, first: int = 0) -> int:
    """Print one line for each stack and device class, and one for each violation. Return the exit code."""
    is_violated = False
    for setup in SETUPS:
        races = 0
        violations = 0
        for seed in range(first, first + count):
            try:
                races += random_faults(setup, seed)
                if seed % 10 == 0:
                    single_failure(setup, seed)
            except AssertionError as error:
                violations += 1
                sys.stdout.write(f"{setup}, seed {seed}: {error}\n")
        sys.stdout.write(f"{setup}: {count} seeds, {races} races, {violations} violations\n")
        sys.stdout.flush()
        is_violated |= violations > 0
    return int(is_violated)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
