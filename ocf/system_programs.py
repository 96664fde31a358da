"""Calling a program of the system, whose complaint becomes the reason of an agent's failure."""

import subprocess
from collections.abc import Sequence

from ocf.agent import Exit, fail
from ocf.program_output import until_its_end

SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_PROGRAM_S = 600.0
"""For a call of the program, which the action's own limit ends long before."""


def run(command: Sequence[str], wrong: str) -> str:
    """What a program prints, that may leave a daemon behind. Raises AgentError, with its last line, when it fails."""
    try:
        process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env={"PATH": SYSTEM_PATH, "LANG": "C"},
            cwd="/",
        )
    except OSError as error:
        fail(Exit.NOT_INSTALLED, f"{command[0]}: {error.strerror}")
    with process:
        try:
            text = until_its_end(process, b"", _PROGRAM_S)[0].decode(errors="replace")
        except subprocess.TimeoutExpired:
            process.kill()
            fail(Exit.GENERIC, f"{wrong}: no end within {_PROGRAM_S:g} s")
    code = process.returncode
    if code:
        fail(Exit.GENERIC, f"{wrong}: {_complaint(text) or f'exit code {code}'}")
    return text


def _complaint(text: str) -> str:
    """What is wrong, out of all that the program said: web servers add a summary, and Apache has two lines for one."""
    lines = [line for line in text.replace(":\n", ": ").splitlines() if line.strip() and "AH00558" not in line]
    telling = [line for line in lines if "[emerg]" in line or "rror" in line or "could not" in line]
    return (telling or lines or [""])[0].strip()
