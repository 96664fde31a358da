"""Runs the crm shell on a CIB file inside the test process."""

from __future__ import annotations

import io
from dataclasses import dataclass
from pathlib import Path

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL
from manage.cib_backend import FileBackend


@dataclass(frozen=True, slots=True)
class Ran:
    """The output, failure flag and resulting CIB of a shell session."""

    out: str
    err: str
    failed: bool
    cib: str


def run(path: Path, *lines: str, force: bool = False, backend: FileBackend | None = None) -> Ran:
    """Run lines at the shell's top level, then commit any pending changes."""
    out, err = io.StringIO(), io.StringIO()
    session = ShellSession(
        backend or FileBackend(str(path)), force=force, display="plain", out_stream=out, err_stream=err
    )
    session.path = [LEVEL]
    for number, line in enumerate(lines, 1):
        session.line_number = number
        run_line(session, line)
    session.line_number = 0
    leave_all(session)
    return Ran(out.getvalue(), err.getvalue(), session.failed, path.read_text())
