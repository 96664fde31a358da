"""The file operations of the CIB store, isolated so that tests can simulate a power failure after any of them."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from pathlib import Path

from ipc.files.descriptors import sync_directory
from ipc.files.permissions import confine, make_directory


class Files:
    """Access to the files of one directory by base name. Methods raise `OSError` on failure."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def prepare(self) -> None:
        """Create the directory if needed, and reset permissions so that only the owner can read its files."""
        make_directory(self.directory, 0o750)
        # A read-only disk must still be usable for reading.
        with suppress(OSError):
            confine(self.directory, 0o750)
            for name in self.names():
                confine(self.directory / name, 0o600)

    def read(self, name: str) -> bytes | None:
        """Return a file's content, or None if the file does not exist."""
        try:
            return (self.directory / name).read_bytes()
        except FileNotFoundError:
            return None

    def names(self) -> list[str]:
        """Return the sorted names of the regular files, or an empty list if the directory is missing."""
        try:
            return sorted(entry.name for entry in self.directory.iterdir() if entry.is_file())
        except FileNotFoundError:
            return []

    def numbers(self, pattern: re.Pattern[str]) -> list[int]:
        """Return the sorted numbers that the first group of `pattern` matches in the file names."""
        return sorted(int(match[1]) for name in self.names() if (match := pattern.match(name)))

    def identity(self, name: str) -> tuple[int, int, int] | None:
        """Return a file's inode, size and modification time for change detection, or None if it is missing."""
        try:
            status = (self.directory / name).stat()
        except FileNotFoundError:
            return None
        return (status.st_ino, status.st_size, status.st_mtime_ns)

    def write(self, name: str, content: bytes) -> None:
        """Create a file and sync its content, after removing any existing file of that name.

        Overwriting in place would be unsafe. After a power failure during a rename, the old and new names can share one
        inode, so a write to one file would also change the other.
        """
        self.remove(name)
        self._fill(self._create(name), content)

    def overwrite(self, name: str, position: int, content: bytes) -> None:
        """Write to an existing file at `position` and sync the data."""
        self._fill(self._reopen(name), content, position)

    def _fill(self, descriptor: int, content: bytes, position: int = 0) -> None:
        try:
            view = memoryview(content)
            while view:
                taken = self._write_at(descriptor, view, position)
                view, position = view[taken:], position + taken
            self._sync_content(descriptor)
        finally:
            self._close(descriptor)

    # Individual system calls. A power failure can interrupt any of them.

    def _create(self, name: str) -> int:
        return os.open(self.directory / name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)

    def _reopen(self, name: str) -> int:
        return os.open(self.directory / name, os.O_WRONLY)

    def _write_at(self, descriptor: int, data: memoryview, position: int) -> int:
        return os.pwrite(descriptor, data, position)

    def _sync_content(self, descriptor: int) -> None:
        # fdatasync persists the data and the file size. The timestamps are not needed.
        os.fdatasync(descriptor)

    def _close(self, descriptor: int) -> None:
        os.close(descriptor)

    def rename(self, old: str, new: str) -> None:
        """Rename a file atomically, replacing the target."""
        (self.directory / old).rename(self.directory / new)

    def sync(self) -> None:
        """Sync the directory, so that created and renamed files survive a power failure."""
        sync_directory(self.directory)

    def remove(self, name: str) -> None:
        """Remove a file if it exists."""
        with suppress(FileNotFoundError):
            (self.directory / name).unlink()
