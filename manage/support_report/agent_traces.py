"""Finds the files that resource agents write after `crm resource trace`."""

from __future__ import annotations

import re
from pathlib import Path

DEFAULT_DIRECTORY = "/var/lib/heartbeat/trace_ra"
IN_REPORT = "traces"
"""The directory of a node's report that holds the traces, under their original paths."""
_NAME = re.compile(r".+\.[\w-]+\.\d{4}-\d\d-\d\d\.\d\d:\d\d:\d\d")
"""RESOURCE.ACTION.DATE.TIME, as ocf-shellfuncs names a trace."""


def traces_between(directory: Path, since: float, until: float) -> list[Path]:
    """Return the traces of a period, newest first. Raises OSError.

    Anyone who can edit a resource can choose the directory, so other files and symbolic links are ignored.
    """
    named = (path for path in directory.glob("*/*") if _NAME.fullmatch(path.name))
    times = {path: int(path.stat().st_mtime) for path in named if path.is_file() and not path.is_symlink()}
    return sorted((path for path, at in times.items() if since <= at <= until), key=times.__getitem__, reverse=True)
