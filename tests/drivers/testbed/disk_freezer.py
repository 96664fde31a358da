"""Freezes a lab node's file system until standard input closes or the node loses power.

A process that writes to a frozen file system cannot be killed. This separate process thaws it even if the test dies.

usage: python -m tests.drivers.testbed.disk_freezer NODE_PID DIRECTORY DEVICE
"""

import fcntl
import os
import select
import signal
import sys

_FIFREEZE, _FITHAW = 0xC0045877, 0xC0045878
_POLL_S = 0.1


def main(pid: str, directory: str, device: str) -> None:
    """Freeze the file system, print a line, and thaw it at the end."""
    signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGTERM, signal.SIGINT, signal.SIGHUP))
    root = f"/proc/{pid}/root"
    disk = os.open(root + directory, os.O_RDONLY)
    if os.fstat(disk).st_dev != os.stat(device).st_rdev:
        sys.exit(f"{device} is not mounted on {directory}")
    fcntl.ioctl(disk, _FIFREEZE, 0)
    try:
        os.write(1, b"frozen\n")
        # The node's init process gives up its root before it waits for the other processes.
        while os.path.exists(root) and not signal.sigpending() and not select.select([0], [], [], _POLL_S)[0]:
            pass
    finally:
        fcntl.ioctl(disk, _FITHAW, 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
