"""Runs a program that the kernel prevents from creating, writing or deleting files. See landlock(7).

Read-only mounts would need a mount namespace, whose copy of a shared filesystem could outlive the cluster's unmount.
"""

from __future__ import annotations

import ctypes
import os
import struct
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import ExitStack

from ipc.system.programs import run_program

_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_PATH_BENEATH = 1
_WRITE_FILE = 1 << 1
_REMOVE_AND_MAKE = sum(1 << bit for bit in range(4, 13))
_SET_NO_NEW_PRIVS = 38
_libc = ctypes.CDLL(None, use_errno=True)


class NoLandlock(Exception):
    """The kernel cannot restrict the program, so it was not run."""


def run_read_only(command: Sequence[str], environment: Mapping[str, str], timeout_s: float) -> tuple[int, str]:
    """Return a program's exit code and combined output. Its attempts to write fail with EACCES.

    Raises NoLandlock, OSError or ProgramError.
    """

    def restrict() -> None:
        _libc.prctl(_SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0)))
        _call(_RESTRICT_SELF, ruleset, 0)

    with ExitStack() as stack:
        handled = struct.pack("=Q", _WRITE_FILE | _REMOVE_AND_MAKE)
        stack.callback(os.close, ruleset := _call(_CREATE_RULESET, handled, len(handled), 0))
        stack.callback(os.close, null := os.open(os.devnull, os.O_PATH))
        _call(_ADD_RULE, ruleset, _PATH_BENEATH, struct.pack("=Qi", _WRITE_FILE, null), 0)
        try:
            done = run_program(
                command, check=False, timeout_s=timeout_s, env=environment, cwd="/", stderr=subprocess.STDOUT,
                preexec_fn=restrict,
            )  # fmt: skip
        except subprocess.SubprocessError as error:  # `restrict` failed in the child process.
            raise NoLandlock(str(error)) from None
    return done.code, done.output


def _call(*arguments: int | bytes) -> int:
    result: int = _libc.syscall(*(ctypes.c_long(each) if isinstance(each, int) else each for each in arguments))
    if result < 0:
        raise NoLandlock(os.strerror(ctypes.get_errno()))
    return result
