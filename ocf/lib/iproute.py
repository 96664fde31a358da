"""Run ip(8), for parameters that users write in its syntax."""

import os
import subprocess

from ocf.agent import Exit, fail
from ocf.lib.missing_packages import fail_not_installed
from ocf.lib.run_program import SYSTEM_PATH


def ip(*words: str) -> "subprocess.CompletedProcess[str]":
    """Run ip(8) without checking its exit status. Raise AgentError if it is not installed."""
    try:
        return subprocess.run(
            ["ip", *words],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            env={"PATH": f"{os.environ.get('PATH', '')}:{SYSTEM_PATH}".lstrip(":"), "LC_ALL": "C"},
            check=False,
        )
    except FileNotFoundError:
        fail_not_installed("the program ip is not installed", "iproute2")


def change(*words: str, harmless: tuple[str, ...] = ()) -> bool:
    """Run ip(8) and return True on success, or False if its error message contains one of the `harmless` strings.

    Raise AgentError for any other error.
    """
    done = ip(*words)
    if done.returncode and not any(text in done.stderr for text in harmless):
        fail(Exit.GENERIC, f"ip {' '.join(words)}: {done.stderr.strip().partition(chr(10))[0]}")
    return done.returncode == 0
