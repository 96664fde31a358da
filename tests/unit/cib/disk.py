"""An in-memory disk that simulates a power failure between any two system calls.

It gives only the POSIX guarantees: contents are durable after an fsync of the file, and names after an fsync of the
directory. Any subset of later changes may survive. A name may refer to any file that it has had since the fsync, and
contents may be old, new or torn.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from random import Random

from cib.disk.file_operations import Files

NO_FILE = -1


class Disk:
    """One directory: what programs see, and what is safe. A file is a number; a name leads to it."""

    def __init__(self) -> None:
        self.contents: dict[int, bytes] = {}
        self.names: dict[str, int] = {}
        self.possible_contents: dict[int, list[bytes]] = {}
        """What each file whose content is not safe may hold after a power cut."""
        self.possible_names: dict[str, list[int]] = {}
        """To which file each name may lead after a power cut; those that are not here are safe."""

    def copy(self) -> Disk:
        """An independent disk in the same state."""
        twin = Disk()
        twin.contents, twin.names = dict(self.contents), dict(self.names)
        twin.possible_contents = {number: list(each) for number, each in self.possible_contents.items()}
        twin.possible_names = {name: list(each) for name, each in self.possible_names.items()}
        return twin

    def lead(self, name: str, number: int) -> None:
        """Let a name lead to a file, or with NO_FILE to none."""
        self.possible_names.setdefault(name, [self.names.get(name, NO_FILE)]).append(number)
        if number == NO_FILE:
            self.names.pop(name, None)
        else:
            self.names[name] = number

    def fill(self, number: int, content: bytes, position: int = 0) -> None:
        """Write something into a file."""
        old = self.contents.get(number, b"")
        half, end = len(content) // 2, position + len(content)
        # What is in this place after a power cut where the disk has not written: what was there before, and where the
        # file was shorter nothing or zeros.
        there = old[position:end]
        longer = there + bytes(len(content) - len(there))
        torn = [content, content[:half] + longer[half:], longer[:half] + content[half:], longer, there]
        if len(there) <= half:
            torn.append(content[:half])
        possible = [old[:position] + each + old[end:] for each in torn]
        self.possible_contents.setdefault(number, [old]).extend(possible)
        self.contents[number] = possible[0]

    def after_power_cut(self) -> Iterator[Disk]:
        """Every disk that may be found when the power is back."""
        names, numbers = list(self.possible_names), list(self.possible_contents)
        for targets in product(*(dict.fromkeys(self.possible_names[name]) for name in names)):
            led = {**self.names, **dict(zip(names, targets, strict=True))}
            led = {name: number for name, number in led.items() if number != NO_FILE}
            # What no name leads to is gone, whatever it held.
            open_ = [number for number in numbers if number in led.values()]
            for contents in product(*(dict.fromkeys(self.possible_contents[number]) for number in open_)):
                yield self._left(led, dict(zip(open_, contents, strict=True)))

    def after_some_power_cut(self, chance: Random) -> Disk:
        """One of those disks."""
        names = {name: chance.choice(each) for name, each in self.possible_names.items()}
        led = {name: number for name, number in {**self.names, **names}.items() if number != NO_FILE}
        return self._left(led, {number: chance.choice(each) for number, each in self.possible_contents.items()})

    def _left(self, names: dict[str, int], contents: dict[int, bytes]) -> Disk:
        left = Disk()
        left.names = dict(names)
        left.contents = {**self.contents, **contents}
        return left


class DiskFiles(Files):
    """The store's files on such a disk. `states` has the disk before each call and after the last one."""

    def __init__(self, disk: Disk) -> None:
        super().__init__(Path("/var/lib/pacekeeper/cib"))
        self.disk = disk
        self.states: list[Disk] = []
        self.records = False
        """Whether `states` is written."""
        self.calls_until_full: int | None = None
        """After so many calls the disk takes nothing more; None: there is room."""

    def _call(self) -> None:
        if self.records:
            self.states.append(self.disk.copy())
        if self.calls_until_full is not None:
            if self.calls_until_full <= 0:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            self.calls_until_full -= 1

    def prepare(self) -> None:
        pass

    def read(self, name: str) -> bytes | None:
        number = self.disk.names.get(name)
        return None if number is None else self.disk.contents[number]

    def names(self) -> list[str]:
        return sorted(self.disk.names)

    def identity(self, name: str) -> tuple[int, int, int] | None:
        number = self.disk.names.get(name)
        return None if number is None else (number, len(self.disk.contents[number]), 0)

    def _create(self, name: str) -> int:
        self._call()
        assert name not in self.disk.names
        number = max(self.disk.contents, default=0) + 1
        self.disk.lead(name, number)
        self.disk.fill(number, b"")
        return number

    def _reopen(self, name: str) -> int:
        self._call()
        return self.disk.names[name]

    def _write_at(self, descriptor: int, data: memoryview, position: int) -> int:
        self._call()
        # The system may take less than it was given.
        taken = bytes(data if len(data) < 500 else data[: len(data) // 2])
        self.disk.fill(descriptor, taken, position)
        return len(taken)

    def _sync_content(self, descriptor: int) -> None:
        self._call()
        self.disk.possible_contents.pop(descriptor, None)

    def _close(self, descriptor: int) -> None:
        pass

    def rename(self, old: str, new: str) -> None:
        self._call()
        number = self.disk.names[old]
        self.disk.lead(new, number)
        self.disk.lead(old, NO_FILE)

    def sync(self) -> None:
        self._call()
        self.disk.possible_names.clear()

    def remove(self, name: str) -> None:
        if name in self.disk.names:
            self._call()
            self.disk.lead(name, NO_FILE)
