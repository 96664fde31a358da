"""What is mounted where, from the kernel's table; nothing here touches a filesystem that may hang."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

_ESCAPE = re.compile(r"\\([0-7]{3})")


@dataclass(frozen=True, slots=True)
class Mount:
    """One line of /proc/PID/mountinfo (proc(5))."""

    number: int
    """The mount's own, the same in the table of every process that sees it."""
    parent: int
    """The number of the mount that this one is mounted on."""
    directory: str
    source: str
    fstype: str
    root: str
    """What of the filesystem is mounted; not `/` for a bind mount of a part."""
    major: int
    minor: int
    """The filesystem's device; a major number of 0 is made up for one that has none (btrfs too)."""
    options: str
    """Those of the filesystem, as the kernel writes them."""
    passes_on: bool
    """Whether what is unmounted on it elsewhere goes here too: it is shared, or follows a shared one."""

    @property
    def filesystem(self) -> tuple[int, int]:
        """The same for all mounts of one filesystem, whatever part they show."""
        return self.major, self.minor


def parse_mountinfo(text: str) -> list[Mount]:
    """The mounts in the order of the table."""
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
    """What this process, or another one, sees mounted. Raises OSError when that one is gone."""
    return parse_mountinfo(Path(f"/proc/{process}/mountinfo").read_text(encoding="utf-8", errors="surrogateescape"))


def mounted_at(mounts: Sequence[Mount], directory: str) -> Mount | None:
    """What is on top at this directory."""
    found = [mount for mount in mounts if mount.directory == directory]
    covered = {mount.parent for mount in found}
    # the order of the table says nothing of a mount that was moved here
    return next((mount for mount in reversed(found) if mount.number not in covered), None)


def mounted_below(mounts: Sequence[Mount], directory: str) -> list[Mount]:
    """What is mounted below this directory, in the order in which it can be unmounted."""
    below = [mount for mount in mounts if mount.directory != directory and is_within(mount.directory, directory)]
    return sorted(below, key=lambda mount: -mount.directory.count("/"))


def mount_of(mounts: Sequence[Mount], path: str) -> Mount | None:
    """The mount that this path, without symbolic links, lies on."""
    holding = [mount for mount in mounts if is_within(path, mount.directory)]
    return max(enumerate(holding), key=lambda each: (len(each[1].directory), each[0]))[1] if holding else None


def is_within(path: str, directory: str) -> bool:
    """Whether the path is the directory or lies below it."""
    return path == directory or path.startswith(directory.rstrip("/") + "/")


def unescape(text: str) -> str:
    """Undo the table's octal escapes (blank, tab, newline, backslash)."""
    return _ESCAPE.sub(lambda match: chr(int(match[1], 8)), text)
