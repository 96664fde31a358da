"""Reads POSIX ACLs, for the cluster's own files, which are sent to other nodes with a mode only."""

from __future__ import annotations

import os
import struct
from contextlib import suppress
from pathlib import Path

_USER, _OWNING_GROUP, _GROUP = 0x02, 0x04, 0x08
"""The tags of ACL entries. Source: linux/posix_acl.h."""


def access_acl(path: Path) -> bytes:
    """Return a file's ACL in the kernel's format, or nothing if it has none."""
    with suppress(OSError):
        return os.getxattr(path, "system.posix_acl_access")
    return b""


def mode_without_acl(path: Path) -> int:
    """Return the mode for a copy without the file's ACL, such that nobody gains access. Raises OSError."""
    mode = path.stat().st_mode & 0o777
    mask = group = mode >> 3 & 7  # With an ACL, the group bits hold its mask.
    other = mode & 7
    for tag, allowed, _ in struct.iter_unpack("<HHI", access_acl(path)[4:]):
        if tag in (_USER, _OWNING_GROUP):
            group &= allowed
        if tag in (_USER, _GROUP):
            other &= allowed & mask
    return mode & 0o700 | group << 3 | other
