"""The input and results that `crm cluster init`, `add`, `join` and `remove` share for use in scripts."""

from __future__ import annotations

import sys
from contextlib import nullcontext

from msgspec import Struct

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from manage.common.text_files import text_of

IF_NEEDED = "--if-needed"
SECRET_BYTES_MAX = 4096


class JoinCommand(Struct, frozen=True):
    """The details of the command that a new node must run to join the cluster."""

    command: str
    """The command to run on the new node. It contains the secret token, and is valid input for `--token-file`."""


def read_secret_line(session: ShellSession, path: str, expected: str) -> tuple[str, str]:
    """Read a one-line secret from a file or from standard input (`-`), ignoring blank lines.

    Return the secret and its position as FILE:LINE. Error messages never include the secret.
    """
    name = "standard input" if path == "-" else path
    if path == "-" and session.line_number:
        raise CommandError(f"a crm script cannot read {expected} from standard input: give a file name")
    try:
        with nullcontext(sys.stdin.buffer) if path == "-" else open(path, "rb") as file:
            data = file.read(SECRET_BYTES_MAX + 1)
    except OSError as error:
        raise CommandError(f"cannot read {name}: {error.strerror}") from None
    if len(data) > SECRET_BYTES_MAX:
        raise CommandError(f"{name} is larger than {SECRET_BYTES_MAX} bytes: expected one line with {expected}")
    numbered = enumerate(text_of(data, name).split("\n"), 1)
    lines = [(line.strip(), f"{name}:{number}") for number, line in numbered if line.strip()]
    if len(lines) != 1:
        problem = f"{lines[1][1]}: unexpected second line" if lines else f"{name} is empty"
        raise CommandError(f"{problem}: expected one line with {expected}")
    line, place = lines[0]
    if not (line.isascii() and line.isprintable()):
        raise CommandError(f"{place}: the line contains control or non-ASCII characters: expected {expected}")
    return line, place
