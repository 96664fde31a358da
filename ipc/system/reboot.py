"""The emergency reboot with which a node fences itself."""

import ctypes
import os

WATCHDOG_VARIABLE = "PACEKEEPER_WATCHDOG"
"""The environment variable in which `heartbeat` names its armed watchdog device for its children.

Only if it is set may a failed emergency stop reboot the node.
"""

_RB_AUTOBOOT = 0x01234567


def reboot_machine() -> str:
    """Reboot immediately without syncing disks.

    Return an error message if that fails. This uses reboot(2) rather than /proc/sysrq-trigger, so that a node in a
    container ends only its container and does not reboot the host.
    """
    libc = ctypes.CDLL(None, use_errno=True)
    libc.reboot(_RB_AUTOBOOT)
    return os.strerror(ctypes.get_errno())
