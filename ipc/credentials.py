"""Who is at the other end of a Unix socket: what the kernel knows of him, never what he says."""

import contextlib
import grp
import os
import socket
import struct
from dataclasses import dataclass
from pathlib import Path

from ipc.permissions import Who

GROUP = "haclient"
"""Members of this group may talk to the daemons, as with the classic stack."""

_SO_PEERGROUPS = 59
"""Linux 4.13 and later; Python has no name for it. 59 on all machines but those of alpha, mips, parisc and sparc."""
_GROUPS_BYTES_MAX = 1024
"""Python's bound for a socket option: 256 groups."""


@dataclass(frozen=True, slots=True)
class Credentials:
    """The process that connected, with the rights that it had then."""

    pid: int
    uid: int
    gid: int
    groups: tuple[int, ...] = ()
    """Its supplementary groups."""


def peer_credentials(sock: socket.socket) -> Credentials:
    """Read SO_PEERCRED and SO_PEERGROUPS of a connected Unix socket."""
    data = sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
    pid, uid, gid = struct.unpack("3i", data)
    return Credentials(pid, uid, gid, _groups(sock, pid))


def _groups(sock: socket.socket, pid: int) -> tuple[int, ...]:
    try:
        data = sock.getsockopt(socket.SOL_SOCKET, _SO_PEERGROUPS, _GROUPS_BYTES_MAX)
    except OSError:  # there are more
        return _groups_of_process(pid)
    return tuple(number for (number,) in struct.iter_unpack("I", data))


def _groups_of_process(pid: int) -> tuple[int, ...]:
    """The same as the process has them now."""
    with contextlib.suppress(OSError):
        for line in Path(f"/proc/{pid}/status").read_text(encoding="ascii", errors="replace").splitlines():
            if line.startswith("Groups:"):
                return tuple(map(int, line.split()[1:]))
    return ()


def group_id() -> int | None:
    """The number of group haclient; None where there is no such group. It may ask a directory service."""
    try:
        return grp.getgrnam(GROUP).gr_gid
    except KeyError:
        return None


def who_is(peer: Credentials, group: int | None) -> Who:
    """What somebody is to a daemon that runs as this process's user; `group` is that of `group_id`."""
    if peer.uid == 0:
        return Who.ROOT
    if peer.uid == os.geteuid():
        return Who.DAEMONS
    if group is not None and group in (peer.gid, *peer.groups):
        return Who.MEMBER
    return Who.OTHER
