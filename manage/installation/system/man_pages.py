"""Generates the manual pages for installation."""

from __future__ import annotations

import errno
import gzip
import sys
from pathlib import Path

from ipc import entry_points
from ipc.system.programs import run_program


def write(directory: Path) -> None:
    """Write all manual pages to a man directory, compressed with gzip. Raises OSError."""
    # Use a subprocess, because the generator imports the whole shell.
    command = [sys.executable, "-I", "-m", entry_points.MAN_PAGE_WRITER, str(directory)]
    done = run_program(command, check=False)
    if done.code:
        reason = done.errors.strip().rpartition("\n")[2]
        raise OSError(errno.EIO, f"cannot write the manual pages: {reason}", str(directory))
    for page in sorted(directory.glob("man?/*.[0-9]")):
        page.with_name(f"{page.name}.gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
        page.unlink()
