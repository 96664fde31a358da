"""Seeds for randomised tests. Ordinary runs use fixed seeds, while `./run test --bulk` draws and prints new ones."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from random import SystemRandom

FULL = bool(os.environ.get("PACEKEEPER_TEST_FULL"))
"""Whether `./run test --full` is running."""
BULK = bool(os.environ.get("PACEKEEPER_TEST_BULK"))
"""Whether `./run test --bulk` is running, with fresh seeds and large counts."""
ORDINARY = 1000


def first_seed(what: str) -> int:
    """Return the first seed. `what` labels it in the output."""
    if not BULK:
        return ORDINARY
    first = SystemRandom().randrange(10**9)
    sys.stderr.write(f"the first seed of {what} is {first}\n")
    return first


def try_seeds(case: Callable[[int], int], count: int) -> int:
    """Run a case with several seeds and return the sum of its results. An exception is annotated with its seed."""
    first = first_seed("these cases")
    total = 0
    for seed in range(first, first + count):
        try:
            total += case(seed)
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
    return total
