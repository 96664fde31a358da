"""Run a system program from an agent, and turn its error message into the exit reason."""

import subprocess
from collections.abc import Callable, Sequence

from ocf.agent import Exit, fail
from ocf.lib.program_output import run_until_exit

SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PROGRAM_S = 600.0
"""A fallback timeout for running a program. The action's own timeout normally expires much earlier."""


def run(command: Sequence[str], wrong: str, mark: Callable[[], None] | None = None) -> str:
    """Run a program, which may daemonise, and return its output. `mark` is a `process_search.marker`.

    On failure, raise AgentError. Its message consists of the text in `wrong`, followed by the program's error message.
    """
    environment = {"PATH": SYSTEM_PATH, "LANG": "C"}
    try:
        done = run_until_exit(command, PROGRAM_S, most=0, env=environment, cwd="/", preexec_fn=mark)
    except subprocess.TimeoutExpired:
        fail(Exit.GENERIC, f"{wrong}: timed out after {PROGRAM_S:g} s")
    except OSError as error:
        # Only an error that names the program shows that it is unusable. A probe reads NOT_INSTALLED as stopped.
        fail(Exit.NOT_INSTALLED if error.filename == command[0] else Exit.GENERIC, f"{command[0]}: {error.strerror}")
    if done.code:
        fail(Exit.GENERIC, f"{wrong}: {error_line(done.output) or f'exit code {done.code}'}")
    return done.output


def error_line(text: str) -> str:
    """Extract the most informative error message from a program's output.

    The last line is not always suitable: web servers print a summary after the error, and Apache splits an error over
    two lines.
    """
    lines = [line for line in text.replace(":\n", ": ").splitlines() if line.strip() and "AH00558" not in line]
    telling = [line for line in lines if "[emerg]" in line or "rror" in line or "could not" in line]
    return (telling or lines or [""])[0].strip()
