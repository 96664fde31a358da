"""Permanently drop root privileges, for work that a daemon does on behalf of another user."""

import ctypes
import os
from collections.abc import Sequence

_PR_SET_NO_NEW_PRIVS = 38
_CAPABILITIES_VERSION = 0x20080522


def become_user(uid: int, gid: int, groups: Sequence[int]) -> None:
    """Switch this process to the given user and groups, drop all capabilities and set no_new_privs.

    Capabilities are dropped explicitly, because inheritable ones survive a change of user and a program with file
    capabilities could regain them. no_new_privs blocks programs such as sudo, which the client that this process acts
    for may not be allowed to use. Raises OSError.
    """
    assert uid != 0, "when privileges are dropped, the target user must not be root"
    os.setgroups(groups)
    os.setresgid(gid, gid, gid)
    os.setresuid(uid, uid, uid)
    libc = ctypes.CDLL(None, use_errno=True)
    header = (ctypes.c_uint32 * 2)(_CAPABILITIES_VERSION, 0)
    none = (ctypes.c_uint32 * 6)()
    arguments = [ctypes.c_ulong(number) for number in (_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)]
    if libc.capset(header, none) or libc.prctl(*arguments):
        code = ctypes.get_errno()
        raise OSError(code, f"cannot drop root privileges: {os.strerror(code)}")
