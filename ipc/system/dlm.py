"""Reads the state of the kernel's distributed lock manager (DLM), which GFS2, OCFS2 and lvmlockd use."""

from contextlib import suppress
from pathlib import Path

LOCKSPACES = Path("/sys/kernel/dlm")


def is_locking_suspended() -> bool:
    """Return whether a lockspace grants no locks, because it waits for a fencing or for quorum."""
    for status in LOCKSPACES.glob("*/recover_status"):
        # The kernel clears these flags when it stops a lockspace, and sets them during the recovery.
        with suppress(OSError):  # The lockspace was just removed.
            if status.read_text() == "0\n":
                return True
    return False
