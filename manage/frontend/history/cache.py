"""A cache for values computed from immutable history files."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import cast

from manage.state.history.log_file_handle import StoredFile

VALUES_MAX = 5000
LARGE_MAX = 4


class FileCache:
    """A bounded cache that evicts its oldest entries. It is not thread-safe."""

    def __init__(self) -> None:
        self._small: dict[Hashable, object] = {}
        self._large: dict[Hashable, object] = {}

    def get[Value](self, key: Hashable, make: Callable[[], Value]) -> Value:
        """Return the cached value for `key`, calling `make` on a miss."""
        return _found(self._small, VALUES_MAX, key, make)

    def contains(self, key: Hashable) -> bool:
        """Return whether `key` is cached. The separate cache for large values is not searched."""
        return key in self._small

    def large[Value](self, key: Hashable, make: Callable[[], Value]) -> Value:
        """Return a cached large value, such as a CIB, calling `make` on a miss. Only a few are kept."""
        return _found(self._large, LARGE_MAX, key, make)


def _found[Value](known: dict[Hashable, object], most: int, key: Hashable, make: Callable[[], Value]) -> Value:
    if key not in known:
        found = make()
        while len(known) >= most:
            del known[next(iter(known))]
        known[key] = found
    return cast("Value", known[key])


def stamp(node: str, file: StoredFile) -> Hashable:
    """Return a cache key that changes whenever the file does."""
    return node, file.name, file.changed_at, file.size
