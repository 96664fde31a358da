"""The emergency reboot with which a node fences itself."""

import ctypes
import os
import threading
from contextlib import suppress

from ipc.node_options import panic_action

WATCHDOG_VARIABLE = "PACEKEEPER_WATCHDOG"
"""The environment variable in which `heartbeat` names its armed watchdog device for its children.

Only if it is set may a failed emergency stop reboot the node.
"""

SYNC_S_MAX = 2.0
"""The time allowed for a `sync-` action to flush the disks. A hung disk must not keep the node alive."""

_RB_AUTOBOOT, _RB_POWER_OFF = 0x01234567, 0x4321FEDC
_INITIAL_PID_NAMESPACE = "pid:[4026531836]"


def reboot_machine() -> str:
    """Reboot immediately, or perform the other action that PCMK_panic_action selects.

    Return an error message if that fails. A node in a container ends only its container and never the host.
    """
    action = panic_action(os.environ)
    if action.startswith("sync-"):
        _sync()
    if action.endswith("crash"):
        _crash_kernel()
    libc = ctypes.CDLL(None, use_errno=True)
    if action.endswith("off"):
        libc.reboot(_RB_POWER_OFF)
    libc.reboot(_RB_AUTOBOOT)
    return os.strerror(ctypes.get_errno())


def _sync() -> None:
    thread = threading.Thread(target=os.sync, daemon=True)
    with suppress(RuntimeError):  # No thread can be started.
        thread.start()
        thread.join(SYNC_S_MAX)


def _crash_kernel() -> None:
    """Crash the kernel if possible. Unlike reboot(2), this is not confined to a container, so it is skipped there."""
    with suppress(OSError):
        if os.readlink("/proc/self/ns/pid") == _INITIAL_PID_NAMESPACE:
            with open("/proc/sysrq-trigger", "wb", buffering=0) as trigger:
                trigger.write(b"c")
