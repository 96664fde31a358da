"""Write files so that neither a concurrent reader nor a failure results in partial content."""

import contextlib
import fcntl
import os
import stat
import struct

from ipc.files.descriptors import sync_directory
from ipc.files.limited_reading import read_limited
from ipc.system.waiting import wait_for

LOCK_WAIT_S = 10.0
"""The time after which a lock is ignored, because any user who can read a file could lock it forever."""
_FLOCK = struct.Struct("hhqqi")


def replace_file(name: str | os.PathLike[str], data: bytes, mode: int | None = None) -> None:
    """Replace a file atomically and durably, keeping its owner and permissions.

    A new file gets `mode`, or follows the umask if that is None. A device or pipe is written directly. Raises OSError.
    """
    path = os.path.realpath(name)
    try:
        before = os.stat(path)
    except FileNotFoundError:
        before = None
    if before is not None and not stat.S_ISREG(before.st_mode):
        with open(path, "wb") as file:
            file.write(data)
        return
    directory, short = os.path.split(path)
    # A PID is not unique: a crash can leave the file behind, and pg_rewind can copy it from another node.
    temporary = os.path.join(directory, f".{short[:200]}.{os.urandom(8).hex()}")
    flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW
    # Keep the file private until its final permissions are set.
    descriptor = os.open(temporary, flags, 0o666 if before is None and mode is None else 0o600)
    try:
        with os.fdopen(descriptor, "wb") as file:
            if before is not None and (before.st_uid, before.st_gid) != (os.geteuid(), os.getegid()):
                with contextlib.suppress(PermissionError):  # write access does not imply the right to chown
                    os.fchown(descriptor, before.st_uid, before.st_gid)
            if before is not None or mode is not None:
                os.fchmod(descriptor, stat.S_IMODE(before.st_mode) if before is not None else mode or 0)
            file.write(data)
            file.flush()
            os.fsync(descriptor)
        os.replace(temporary, path)
    except BaseException:
        os.unlink(temporary)
        raise
    sync_directory(directory)


def rewrite_file(name: str | os.PathLike[str], data: bytes, mode: int | None = None) -> None:
    """Overwrite a file in place, keeping its inode for programs that have it open.

    As a safeguard, first write a complete copy next to the file and reserve disk space. The copy is left for recovery
    if overwriting fails. Readers that use `read_whole` never see partial content. Raises OSError.
    """
    path = os.path.realpath(name)
    # the directory may be writable even if the file is not
    if not os.path.isfile(path) or not os.access(path, os.W_OK):
        replace_file(path, data, mode)
        return
    copy = f"{path}.{os.getpid()}"
    descriptor = os.open(path, os.O_WRONLY | os.O_CLOEXEC)
    with os.fdopen(descriptor, "wb") as file:
        _lock(descriptor, fcntl.F_WRLCK)
        before = os.fstat(descriptor)
        replace_file(copy, data, 0o600)
        try:
            if len(data) > before.st_size:
                os.posix_fallocate(descriptor, before.st_size, len(data) - before.st_size)
        except OSError:
            file.truncate(before.st_size)
            os.unlink(copy)
            raise
        file.write(data)
        file.truncate()
        file.flush()
        os.fsync(descriptor)
    os.unlink(copy)


def read_whole(name: str | os.PathLike[str], limit: int | None = None) -> bytes:
    """Read a file with `read_limited`, waiting for any `rewrite_file` in progress. Raises OSError."""
    with open(name, "rb") as file:
        _lock(file.fileno(), fcntl.F_RDLCK)
        return read_limited(file, os.fspath(name), limit)


def _lock(descriptor: int, kind: int) -> None:
    """Lock a file until its descriptor is closed.

    This uses an open file description (OFD) lock, which also excludes other threads. It does not conflict with
    flock(1), so users can still run `flock FILE crm ...`.
    """
    whole = _FLOCK.pack(kind, os.SEEK_SET, 0, 0, 0)

    def take() -> bool:
        try:
            fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, whole)
        except BlockingIOError:
            return False
        return True

    with contextlib.suppress(OSError):  # a file system without locks
        wait_for(take, LOCK_WAIT_S, 0.005)
