"""Run ip(8), for parameters that users write in its syntax."""

import os

from ipc.system.programs import ProgramNotFound, ProgramResult, run_program
from ocf.agent import Exit, fail
from ocf.lib.missing_packages import fail_not_installed
from ocf.lib.run_program import SYSTEM_PATH


def ip(*words: str) -> ProgramResult:
    """Run ip(8) without checking its exit status. Raise AgentError if it is not installed."""
    environment = {"PATH": f"{os.environ.get('PATH', '')}:{SYSTEM_PATH}".lstrip(":"), "LC_ALL": "C"}
    try:
        return run_program(["ip", *words], check=False, env=environment)
    except ProgramNotFound:
        fail_not_installed("the program ip is not installed", "iproute2")


def change(*words: str, harmless: tuple[str, ...] = ()) -> bool:
    """Run ip(8) and return True on success, or False if its error message contains one of the `harmless` strings.

    Raise AgentError for any other error.
    """
    done = ip(*words)
    if done.code and not any(text in done.errors for text in harmless):
        fail(Exit.GENERIC, f"ip {' '.join(words)}: {done.errors.strip().partition(chr(10))[0]}")
    return done.code == 0
