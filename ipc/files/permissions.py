"""Create files and directories with fixed permissions, regardless of the caller's umask.

With umask 000, a tool would otherwise create directories in which any user could replace the cluster's files.
"""

import os
import stat

OTHERS_WRITE = stat.S_IWOTH


def make_directory(path: str | os.PathLike[str], mode: int) -> None:
    """Create a directory and any missing parents with exactly this mode.

    Existing ones are unchanged. Raises OSError.
    """
    whole = os.fspath(path)
    if os.path.isdir(whole):
        return
    above = os.path.dirname(whole)
    if above not in ("", whole):
        make_directory(above, mode)
    try:
        os.mkdir(whole, mode)
    except FileExistsError:
        if not os.path.isdir(whole):
            raise
        return  # another process created it first
    made = os.stat(whole).st_mode
    if made & 0o777 != mode:
        os.chmod(whole, mode | made & stat.S_ISGID)


def private(path: str, flags: int) -> int:
    """An `opener` for `open` that creates files with mode 600. An existing file keeps its mode."""
    return os.open(path, flags, 0o600)


def confine(path: str | os.PathLike[str], most: int) -> bool:
    """Clear all of a path's permission bits that are not in the mask `most`, and return whether its mode changed.

    Symbolic links and other users' files are left unchanged. Raises OSError.
    """
    found = os.lstat(path)
    mode = stat.S_IMODE(found.st_mode)
    if found.st_uid != os.geteuid() or stat.S_ISLNK(found.st_mode) or not mode & 0o777 & ~most:
        return False
    os.chmod(path, mode & (most | 0o7000))
    return True


def open_to_others(path: str | os.PathLike[str]) -> str:
    """Check whether a path or its parent directory is world-writable. Return the one that is, or "" if neither is."""
    whole = os.fspath(path)
    for place in (whole, os.path.dirname(whole) or "."):
        try:
            found = os.stat(place)
        except OSError:
            continue
        if found.st_mode & OTHERS_WRITE and not (place != whole and found.st_mode & stat.S_ISVTX):
            return place
    return ""
