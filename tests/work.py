"""Measures work in function calls, which do not depend on load or machine speed."""

import cProfile
from collections.abc import Callable


def calls_of(work: Callable[[], object]) -> int:
    """Return the number of function calls made, including calls to C functions."""
    profile = cProfile.Profile()
    profile.runcall(work)
    return sum(entry.callcount for entry in profile.getstats())
