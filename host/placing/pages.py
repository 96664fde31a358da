"""The manual pages, as `man` finds them beside those of other packages."""

from __future__ import annotations

import gzip
import subprocess
import sys
from pathlib import Path


def write(directory: Path) -> None:
    """Write all pages below a directory of manual pages, compressed as Debian's are."""
    # in a process of its own, as it needs all that the shell knows
    subprocess.run([sys.executable, "-I", "-m", "crmsh.shell.manual", str(directory)], check=True)
    for page in sorted(directory.glob("man8/*.8")):
        page.with_name(f"{page.name}.gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
        page.unlink()
