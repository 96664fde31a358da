"""Writing a file so that it is there whole or not at all, whoever reads it meanwhile and whatever fails."""

import contextlib
import fcntl
import os
import stat
import struct
import time

LOCK_WAIT_S = 10.0
"""Whoever may read a file can lock it for ever: after so long the lock is not heeded."""
_LOOK_S = 0.005
_FLOCK = struct.Struct("hhqqi")


def replace_file(name: str | os.PathLike[str], data: bytes, mode: int | None = None) -> None:
    """Put a file on disk in the place of an earlier one, whose permissions and owner it takes; a new one gets `mode`.

    Without a mode the process's umask decides. A device or a pipe is written to as it is. Raises OSError.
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
    temporary = os.path.join(directory, f".{short[:200]}.{os.getpid()}")
    flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW
    # Nobody else may read it before it has the permissions that it is to have.
    descriptor = os.open(temporary, flags, 0o666 if before is None and mode is None else 0o600)
    try:
        with os.fdopen(descriptor, "wb") as file:
            if before is not None and (before.st_uid, before.st_gid) != (os.geteuid(), os.getegid()):
                with contextlib.suppress(PermissionError):  # who may write a file need not be able to give one away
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
    _sync_directory(directory)


def rewrite_file(name: str | os.PathLike[str], data: bytes, mode: int | None = None) -> None:
    """As `replace_file`, but an earlier file stays the same one, for programs that hold it open.

    It is written only once a complete copy beside it is on disk, and has room for all of it. What fails after that
    leaves the copy. `read_whole` sees no half of it. Raises OSError.
    """
    path = os.path.realpath(name)
    if not os.path.isfile(path) or not os.access(path, os.W_OK):  # its directory may allow what it forbids itself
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


def read_whole(name: str | os.PathLike[str]) -> bytes:
    """What a file has before or after a `rewrite_file`. Raises OSError."""
    with open(name, "rb") as file:
        _lock(file.fileno(), fcntl.F_RDLCK)
        return file.read()


def _lock(descriptor: int, kind: int) -> None:
    """Until it is closed. Such a lock holds between threads too, and `flock FILE crm …` is not in its way."""
    whole = _FLOCK.pack(kind, os.SEEK_SET, 0, 0, 0)
    for _ in range(int(LOCK_WAIT_S / _LOOK_S)):
        try:
            fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, whole)
        except BlockingIOError:
            time.sleep(_LOOK_S)
        except OSError:
            return  # a file system without locks
        else:
            return


def _sync_directory(directory: str) -> None:
    """The new name is on disk, too."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
