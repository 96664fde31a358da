"""Provides the Python interpreter through a detached, read-only mount.

/proc/PID/exe refers to the mount through which a program was opened. A container that reaches this link therefore
cannot modify the host's Python.

Source: open_tree(2), mount_setattr(2). The latter requires Linux 5.12.
"""

import ctypes
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lrmd.containers.init_process import RUNTIMES

_OPEN_TREE, _MOUNT_SETATTR = ctypes.c_long(428), ctypes.c_long(442)
_AT_FDCWD, _AT_EMPTY_PATH, _CLONE, _READ_ONLY = -100, 0x1000, 1, 1


@contextmanager
def read_only_python() -> Iterator[str]:
    """Yield a path that reaches the Python interpreter through a read-only mount, so that a container cannot overwrite
    it.

    Yield the normal path if no container runtime is installed, or if the mount is unusable.
    """
    program = Path(sys.executable).resolve()
    if not any(map(shutil.which, RUNTIMES)):
        yield sys.executable
        return
    call = ctypes.CDLL(None).syscall
    tree = call(_OPEN_TREE, _AT_FDCWD, bytes(program.parent), _CLONE | os.O_CLOEXEC)
    wanted = (ctypes.c_uint64 * 4)(_READ_ONLY)
    try:
        is_made = tree >= 0 and call(_MOUNT_SETATTR, tree, b"", _AT_EMPTY_PATH, wanted, ctypes.c_size_t(32)) == 0
        path = f"/proc/{os.getpid()}/fd/{tree}/{program.name}"
        yield path if is_made and _is_same_python(path) else sys.executable
    finally:
        if tree >= 0:
            os.close(tree)


def _is_same_python(path: str) -> bool:
    """Return whether the interpreter starts from `path`. A build that finds libpython relative to itself does not."""
    command = [sys.executable, "-I", "-S", "-c", "import sys; print(sys.version)"]
    try:
        done = subprocess.run(command, executable=path, capture_output=True, text=True, check=False)
    except OSError:
        return False
    return done.stdout == f"{sys.version}\n"
