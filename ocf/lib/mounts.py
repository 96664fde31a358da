"""Parse and search the kernel's mount table, without accessing filesystems that might hang."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

_ESCAPE = re.compile(r"\\([0-7]{3})")


@dataclass(frozen=True, slots=True)
class Mount:
    """One line of /proc/PID/mountinfo (proc(5))."""

    number: int
    """The mount id, which is the same for every process that sees the mount."""
    parent: int
    """The id of the parent mount."""
    directory: str
    source: str
    fstype: str
    root: str
    """The mounted directory within the filesystem. It differs from `/` for a bind mount of a subtree."""
    major: int
    minor: int
    """The device number. The major number is 0 for btrfs and for filesystems without a device."""
    options: str
    """The superblock options, as the kernel reports them."""
    passes_on: bool
    """Whether unmount events propagate to this mount, because it is a shared or slave mount."""

    @property
    def filesystem(self) -> tuple[int, int]:
        """The device number, which is the same for all mounts of one filesystem."""
        return self.major, self.minor


def parse_mountinfo(text: str) -> list[Mount]:
    """Parse the text of a mountinfo file, keeping its order."""
    mounts = []
    for line in text.splitlines():
        head, separator, tail = line.partition(" - ")
        fields, rest = head.split(" "), tail.split(" ")
        if separator and len(fields) >= 6 and len(rest) >= 2:
            major, _, minor = fields[2].partition(":")
            mounts.append(
                Mount(
                    number=int(fields[0]),
                    parent=int(fields[1]),
                    directory=unescape(fields[4]),
                    source=unescape(rest[1]),
                    fstype=rest[0],
                    root=unescape(fields[3]),
                    major=int(major),
                    minor=int(minor),
                    options=unescape(rest[2]) if len(rest) > 2 else "",
                    passes_on=any(field.startswith(("shared:", "master:")) for field in fields[6:]),
                )
            )
    return mounts


def read_mounts(process: str = "self") -> list[Mount]:
    """Return the mounts that a process sees. Raise OSError if the process no longer exists."""
    return parse_mountinfo(Path(f"/proc/{process}/mountinfo").read_text(encoding="utf-8", errors="surrogateescape"))


def mounted_at(mounts: Sequence[Mount], directory: str) -> Mount | None:
    """Return the topmost mount on a directory, or None."""
    found = [mount for mount in mounts if mount.directory == directory]
    covered = {mount.parent for mount in found}
    # The table order does not reflect the stacking order if a mount was moved here.
    return next((mount for mount in reversed(found) if mount.number not in covered), None)


def mounted_below(mounts: Sequence[Mount], directory: str) -> list[Mount]:
    """Return the mounts below a directory, deepest first, which is the order for unmounting."""
    below = [mount for mount in mounts if mount.directory != directory and is_within(mount.directory, directory)]
    return sorted(below, key=lambda mount: -mount.directory.count("/"))


def mount_of(mounts: Sequence[Mount], path: str) -> Mount | None:
    """Return the mount that contains a path. The path must not contain symbolic links."""
    holding = [mount for mount in mounts if is_within(path, mount.directory)]
    return max(enumerate(holding), key=lambda each: (len(each[1].directory), each[0]))[1] if holding else None


def is_within(path: str, directory: str) -> bool:
    """Return whether a path is the directory itself or is inside it."""
    return path == directory or path.startswith(directory.rstrip("/") + "/")


def unescape(text: str) -> str:
    """Decode the mount table's octal escapes for space, tab, newline and backslash."""
    return _ESCAPE.sub(lambda match: chr(int(match[1], 8)), text)
