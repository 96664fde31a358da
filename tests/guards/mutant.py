"""Runs one test with a guard removed, and exits with DETECTED if the test fails because of that.

usage: python -m tests.guards.mutant FILE RIGHT WRONG [FILE RIGHT WRONG]... TEST
"""

import sys

import pytest

from tests.mutation_import import mutate_on_import

DETECTED = 10
"""Differs from the exit codes of pytest and of an uncaught exception."""


class Verdict:
    detected = False

    def pytest_exception_interact(self, call):
        """A mutation that cannot be imported, or that uses an unknown name, proves nothing about the test."""
        if call.when != "collect" and not call.excinfo.errisinstance((ImportError, NameError, SyntaxError)):
            self.detected = True


if __name__ == "__main__":
    *changes, test = sys.argv[1:]
    for start in range(0, len(changes), 3):
        mutate_on_import(*changes[start : start + 3])
    verdict = Verdict()
    code = pytest.main(["-qx", "--tb=line", "-p", "no:xdist", test], plugins=[verdict])
    sys.exit(DETECTED if verdict.detected else code)
