"""Runs one test with a guard removed, and exits with DETECTED if the test fails because of that.

usage: python -m tests.guards.mutant FILE RIGHT WRONG [FILE RIGHT WRONG]... TEST
"""

import gc
import multiprocessing
import os
import sys
import tempfile
from pathlib import Path

import pytest

from tests.mutation_import import mutate_on_import

DETECTED = 10
"""Differs from the exit codes of pytest and of an uncaught exception."""
LIBRARIES = ["asyncio", "hypothesis.strategies", "lark", "lxml.etree", "msgspec", "pdb", "pyroute2", "pytest", "ssl"]
"""The fork server imports these. It must import no module that a mutation can change."""


class Verdict:
    detected = False

    def pytest_exception_interact(self, call):
        """A mutation that cannot be imported, or that uses an unknown name, proves nothing about the test."""
        if call.when != "collect" and not call.excinfo.errisinstance((ImportError, NameError, SyntaxError)):
            self.detected = True


def main(arguments):
    *changes, test = arguments
    for start in range(0, len(changes), 3):
        mutate_on_import(*changes[start : start + 3])
    verdict = Verdict()
    code = pytest.main(["-qx", "--tb=native", "--disable-plugin-autoload", "-p", "pytest_timeout", test], [verdict])
    sys.exit(DETECTED if verdict.detected else code)


def run_mutant(*arguments):
    """Run `main` in a new process, and return its exit code and output.

    The process comes from a fork server, because importing the libraries takes longer than most tests.
    """
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(LIBRARIES)
    with tempfile.NamedTemporaryFile("r", errors="replace") as output:
        process = context.Process(target=_run_forked, args=(arguments, output.name))
        process.start()
        try:
            process.join()
        finally:
            process.kill()
        return process.exitcode, output.read()


def _run_forked(arguments, output):
    gc.freeze()
    gc.set_threshold(500_000)
    os.chdir(Path(__file__).parents[2])
    for name in [name for name in os.environ if name.startswith("PACEKEEPER_TEST_")]:
        del os.environ[name]
    with open(output, "ab") as file:
        os.dup2(file.fileno(), 1)
        os.dup2(file.fileno(), 2)
    main(arguments)


if __name__ == "__main__":
    main(sys.argv[1:])
