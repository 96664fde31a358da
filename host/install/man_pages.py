"""Generates the manual pages for installation."""

from __future__ import annotations

import errno
import gzip
import subprocess
import sys
from pathlib import Path

from ipc import entry_points


def write(directory: Path) -> None:
    """Write all manual pages to a man directory, compressed with gzip. Raises OSError."""
    # Use a subprocess, because the generator imports the whole shell.
    command = [sys.executable, "-I", "-m", entry_points.MAN_PAGE_WRITER, str(directory)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        reason = done.stderr.strip().rpartition("\n")[2]
        raise OSError(errno.EIO, f"cannot write the manual pages: {reason}", str(directory))
    for page in sorted(directory.glob("man?/*.[0-9]")):
        page.with_name(f"{page.name}.gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
        page.unlink()
