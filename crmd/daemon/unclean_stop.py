"""Recognises an edit of cib.xml that was made on a running node, which then stopped before it had saved the edit.

Loading such a file would apply the edit without a review. A marker exists from the controller's start until its clean
exit. A later edit on the stopped node is still loaded, because it may be the only way to repair the configuration.
"""

import os
import time
from contextlib import suppress
from pathlib import Path

from cib.store import DOCUMENT
from ipc.files.descriptors import sync_directory
from ipc.system.boot_clock import boot_clock

MARKER = "cib.in-use"


def mark_in_use(directory: Path) -> None:
    """Record that all changes of cib.xml until now were made on a running node. Disk errors are ignored."""
    with suppress(OSError):
        (directory / MARKER).touch(0o600)
        sync_directory(directory)


def mark_closed(directory: Path) -> None:
    """Record that cib.xml holds no unsaved edit. Disk errors are ignored."""
    with suppress(OSError):
        (directory / MARKER).unlink()
        sync_directory(directory)


def may_hold_live_edit(directory: Path) -> bool:
    """Return whether the last change of cib.xml preceded an unclean stop or a power cut."""
    with suppress(OSError):
        booted_at = time.time() - boot_clock() / 1000
        return os.stat(directory / DOCUMENT).st_ctime <= max(booted_at, os.stat(directory / MARKER).st_mtime)
    return False
