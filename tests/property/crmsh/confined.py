"""Confines random commands to a directory, and prevents them from starting programs or opening connections.

An audit hook cannot be removed, so one hook serves the whole process and is enabled only inside `confined`.
"""

from __future__ import annotations

import os
import socket
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import cache

_WRITES = os.O_WRONLY | os.O_RDWR | os.O_CREAT
_CHANGES = frozenset(
    {
        "os.mkdir", "os.rename", "os.remove", "os.rmdir", "os.link", "os.symlink", "os.truncate", "os.chmod",
        "os.chown", "os.utime", "shutil.rmtree", "shutil.move",
    }
)  # fmt: skip
_MOVES = frozenset({"os.rename", "os.link", "shutil.move"})
_STARTS = frozenset(
    {
        "subprocess.Popen", "os.system", "os.exec", "os.fork", "os.forkpty", "os.posix_spawn", "os.kill", "os.killpg",
        "socket.connect", "socket.getaddrinfo", "socket.gethostbyname", "socket.gethostbyaddr", "socket.getnameinfo",
        "socket.bind", "socket.sendto",
    }
)  # fmt: skip


class _Confinement:
    """The writable directory (empty: no confinement) and other readable directories (empty: reads are unrestricted)."""

    directory = ""
    readable: tuple[str, ...] = ()
    installed = False


def _hook(event: str, arguments: tuple[object, ...]) -> None:
    inside = _Confinement.directory
    if not inside:
        return
    # Netlink sockets and Corosync's libraries can change the system without an audited connect call.
    is_netlink = event == "socket.__new__" and arguments[1] in (socket.AF_NETLINK, socket.AF_PACKET)
    if event in _STARTS or is_netlink or (event == "ctypes.dlopen" and arguments[0] is not None):
        raise FileNotFoundError(2, "No such file or directory", str(arguments[0] if arguments else event)[:100])
    if event in _CHANGES or (event == "open" and isinstance(arguments[2], int) and arguments[2] & _WRITES):
        paths = arguments[:2] if event in _MOVES else arguments[1:2] if event == "os.symlink" else arguments[:1]
        for path in paths:
            _refuse_outside(path, (inside,))
    elif _Confinement.readable and event in ("open", "os.scandir", "os.listdir"):
        _refuse_outside(arguments[0], (inside, *_Confinement.readable))


def _refuse_outside(path: object, directories: tuple[str, ...]) -> None:
    if isinstance(path, (str, bytes, os.PathLike)):
        name = os.path.realpath(os.fsdecode(path))
        if not f"{name}/".startswith((*directories, "/dev/null/", "/memfd:")):
            raise PermissionError(13, "Permission denied", name)


@cache
def _real(directory: str) -> str:
    return os.path.join(os.path.realpath(directory), "")


@contextmanager
def confined(directory: str, readable: Sequence[str] = ()) -> Iterator[None]:
    """Block writes outside `directory`. If `readable` is given, also limit reads to these directories."""
    if not _Confinement.installed:
        sys.addaudithook(_hook)
        _Confinement.installed = True
    _Confinement.directory, _Confinement.readable = _real(directory), tuple(map(_real, readable))
    try:
        yield
    finally:
        _Confinement.directory = ""
