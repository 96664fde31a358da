"""What was found out once about files that do not change."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import TypeVar, cast

from manage.history.kept_file import KeptFile

Value = TypeVar("Value")
VALUES_MAX = 5000
LARGE_MAX = 4


class FileCache:
    """Forgets the oldest. It belongs to one thread."""

    def __init__(self) -> None:
        self._small: dict[Hashable, object] = {}
        self._large: dict[Hashable, object] = {}

    def of(self, key: Hashable, make: Callable[[], Value]) -> Value:
        """The value of this name, made where it is not known."""
        return _found(self._small, VALUES_MAX, key, make)

    def knows(self, key: Hashable) -> bool:
        """Whether `of` has the value already."""
        return key in self._small

    def large(self, key: Hashable, make: Callable[[], Value]) -> Value:
        """The same for documents and all that is made of them: few are kept."""
        return _found(self._large, LARGE_MAX, key, make)


def _found(known: dict[Hashable, object], most: int, key: Hashable, make: Callable[[], Value]) -> Value:
    if key not in known:
        found = make()
        while len(known) >= most:
            del known[next(iter(known))]
        known[key] = found
    return cast("Value", known[key])


def stamp(node: str, file: KeptFile) -> Hashable:
    """The name of a file as it is now."""
    return node, file.name, file.changed_at, file.size
