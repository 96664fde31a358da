"""Measures work in function calls or executed lines, which do not depend on load or machine speed."""

import cProfile
import sys
from collections.abc import Callable


def calls_of(work: Callable[[], object]) -> int:
    """Return the number of function calls made, including calls to C functions."""
    profile = cProfile.Profile()
    profile.runcall(work)
    return sum(entry.callcount for entry in profile.getstats())


def lines_of(work: Callable[[], object]) -> int:
    """Return the number of Python lines executed. Unlike `calls_of`, this also counts a loop that calls nothing."""
    count = 0

    def trace(_frame, event, _argument):
        nonlocal count
        count += event == "line"
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(previous)
    return count
