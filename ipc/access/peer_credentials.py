"""Identify the client of a Unix socket by the credentials that the kernel reports, never by its own claims."""

import contextlib
import grp
import os
import socket
import struct
from pathlib import Path

import msgspec

from ipc.access.permission_table import GROUP as GROUP
from ipc.access.permission_table import ClientCategory

_SO_PEERGROUPS = 59
"""A socket option of Linux 4.13 and later that Python does not define.

It is 59 except on alpha, mips, parisc and sparc.
"""
_GROUPS_BYTES_MAX = 1024
"""Python's size limit for a socket option, which allows 256 groups."""


class Credentials(msgspec.Struct, frozen=True):
    """The PID, user and groups of a client process at the time it connected."""

    pid: int
    uid: int
    gid: int
    groups: tuple[int, ...] = ()
    """The supplementary group IDs."""


def peer_credentials(sock: socket.socket) -> Credentials:
    """Read SO_PEERCRED and SO_PEERGROUPS of a connected Unix socket."""
    data = sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
    pid, uid, gid = struct.unpack("3i", data)
    return Credentials(pid, uid, gid, _groups(sock, pid))


def _groups(sock: socket.socket, pid: int) -> tuple[int, ...]:
    try:
        data = sock.getsockopt(socket.SOL_SOCKET, _SO_PEERGROUPS, _GROUPS_BYTES_MAX)
    except OSError:  # too many groups for the buffer
        return _groups_of_process(pid)
    return tuple(number for (number,) in struct.iter_unpack("I", data))


def _groups_of_process(pid: int) -> tuple[int, ...]:
    """Return a process's current supplementary groups from /proc."""
    with contextlib.suppress(OSError):
        for line in Path(f"/proc/{pid}/status").read_text(encoding="ascii", errors="replace").splitlines():
            if line.startswith("Groups:"):
                return tuple(map(int, line.split()[1:]))
    return ()


def group_id() -> int | None:
    """Return the GID of haclient, or None if the group does not exist. This may query a directory service."""
    try:
        return grp.getgrnam(GROUP).gr_gid
    except KeyError:
        return None


def classify_client(peer: Credentials, group: int | None) -> ClientCategory:
    """Return the category that determines a client's permissions, based on its user and groups.

    `group` is the GID of haclient.
    """
    if peer.uid == 0:
        return ClientCategory.ROOT
    if peer.uid == os.geteuid():
        return ClientCategory.DAEMONS
    if group is not None and group in (peer.gid, *peer.groups):
        return ClientCategory.MEMBER
    return ClientCategory.OTHER
