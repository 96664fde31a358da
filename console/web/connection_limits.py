"""Limits total connections and unauthenticated connections per address. This module performs no I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection

CONNECTIONS_MAX = 256
UNAUTHENTICATED_PER_ADDRESS_MAX = 24
"""The limit on unauthenticated connections per address. A browser opens six, and several users may share an address."""

CALLER = "caller"
"""The key of the `Caller` in a request's state. Its value is None if connections are not counted."""


class ConnectionLimits:
    """Counts open connections. Addresses in `proxies` are exempt from the per-address limit."""

    def __init__(self, proxies: Collection[str] = ()) -> None:
        self._proxies = frozenset(proxies)
        self._strangers: Counter[str] = Counter()
        self._all = 0

    def admit(self, address: str) -> Caller | None:
        """Register a new unauthenticated connection. Return None if a limit has been reached."""
        if self._all >= CONNECTIONS_MAX:
            return None
        if self._strangers[address] >= UNAUTHENTICATED_PER_ADDRESS_MAX and address not in self._proxies:
            return None
        self._all += 1
        self._strangers[address] += 1
        return Caller(self, address)

    def release_unauthenticated(self, address: str) -> None:
        """Decrement the count of unauthenticated connections from an address."""
        self._strangers[address] -= 1
        if not self._strangers[address]:
            del self._strangers[address]

    def release(self) -> None:
        """Decrement the total connection count."""
        self._all -= 1


class Caller:
    """Tracks how one client connection counts towards the connection limits. Its methods are idempotent."""

    def __init__(self, callers: ConnectionLimits, address: str) -> None:
        self._callers, self._address = callers, address
        self._is_stranger = self._is_here = True

    def mark_authenticated(self) -> None:
        """Mark the connection as authenticated."""
        if self._is_stranger:
            self._callers.release_unauthenticated(self._address)
            self._is_stranger = False

    def release(self) -> None:
        """Stop counting this connection towards the connection limits, after it has closed."""
        self.mark_authenticated()
        if self._is_here:
            self._callers.release()
            self._is_here = False
