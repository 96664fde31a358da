"""Runs another program to its end and collects its output.

Programs that use the terminal, stream their output or keep running use `subprocess` directly.
"""

from __future__ import annotations

import os
import shlex
import subprocess
from collections.abc import Mapping, Sequence
from typing import Any

from ipc import exit_codes
from ipc.tool_error import Failure


class ProgramError(Failure):
    """A program could not be started, timed out or failed. `details` holds the lines of its standard error."""


class ProgramNotFound(ProgramError):
    """The program is not installed."""


class ProgramTimeout(ProgramError):
    """The program was killed because it did not exit in time."""


class ProgramResult:
    """The exit status and output of a program. `output` and `errors` are text, with invalid UTF-8 replaced."""

    def __init__(self, code: int, raw_output: bytes = b"", raw_errors: bytes = b"") -> None:
        self.code = code
        self.raw_output = raw_output
        self.errors = raw_errors.decode(errors="replace")

    @property
    def output(self) -> str:
        return self.raw_output.decode(errors="replace")

    @property
    def problem(self) -> str:
        """The error message of a program that failed, or an empty string if it succeeded."""
        return (self.errors.strip() or f"exit code {self.code}") if self.code else ""


def run_program(
    command: Sequence[str | os.PathLike[str]],
    *,
    check: bool = True,
    timeout_s: float | None = None,
    stdin: str | bytes = b"",
    env: Mapping[str, str] | None = None,
    **options: Any,  # noqa: ANN401 (these are Popen's)
) -> ProgramResult:
    """Run a program with `stdin` as its input. `options` are those of `subprocess.Popen`, such as `cwd` and `user`.

    Raises ProgramError if the program cannot be started or times out. With `check`, also raises it for an exit status
    other than 0. The message quotes the command, so pass secrets through `stdin` or `env`.
    """
    shown = shlex.join(os.fspath(word) for word in command)
    given = os.fsencode(stdin)
    streams: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    try:
        done = subprocess.run(command, input=given, env=env, timeout=timeout_s, check=False, **streams | options)
    except subprocess.TimeoutExpired:
        raise ProgramTimeout(exit_codes.ERROR, f"'{shown}' timed out after {timeout_s:g} s") from None
    except OSError as error:
        kind = ProgramNotFound if isinstance(error, FileNotFoundError) else ProgramError
        raise kind(exit_codes.ERROR, f"cannot run '{shown}': {error.strerror}") from None
    result = ProgramResult(done.returncode, done.stdout or b"", done.stderr or b"")
    if check and result.code:
        raise ProgramError(exit_codes.ERROR, f"'{shown}' failed", tuple(result.problem.splitlines()))
    return result


def systemctl(*words: str, check: bool = True, timeout_s: float | None = None) -> ProgramResult:
    """Run `systemctl` on this machine. Without `check`, a machine that lacks the program gives a failed result."""
    # systemctl would report its own exit status on NOTIFY_SOCKET, and systemd would attribute it to the caller's unit.
    environment = {name: value for name, value in os.environ.items() if name != "NOTIFY_SOCKET"}
    try:
        return run_program(["systemctl", *words], check=check, timeout_s=timeout_s, env=environment)
    except ProgramNotFound as error:
        if check:
            raise
        return ProgramResult(1, raw_errors=error.text.encode())
