"""How many connections strangers may have, by their address (pure)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection

CONNECTIONS_MAX = 256
"""In all."""
STRANGERS_OF_ONE_MAX = 24
"""Of one address, before anybody has logged in over them: a browser opens six, and several people may share one."""

CALLER = "caller"
"""Under this name a request's state has its `Caller`, or None where connections are not counted."""


class ConnectionLimits:
    """Counts connections. `proxies`: addresses behind which everybody may be; only the sum holds for them."""

    def __init__(self, proxies: Collection[str] = ()) -> None:
        self._proxies = frozenset(proxies)
        self._strangers: Counter[str] = Counter()
        self._all = 0

    def comes(self, address: str) -> Caller | None:
        """A connection of a stranger; None: there is no room for it."""
        if self._all >= CONNECTIONS_MAX:
            return None
        if self._strangers[address] >= STRANGERS_OF_ONE_MAX and address not in self._proxies:
            return None
        self._all += 1
        self._strangers[address] += 1
        return Caller(self, address)

    def forget_stranger(self, address: str) -> None:
        """One connection less of those before a login."""
        self._strangers[address] -= 1
        if not self._strangers[address]:
            del self._strangers[address]

    def forget(self) -> None:
        """One connection less."""
        self._all -= 1


class Caller:
    """One connection as it is counted. Each method may be called again, and then does nothing."""

    def __init__(self, callers: ConnectionLimits, address: str) -> None:
        self._callers, self._address = callers, address
        self._is_stranger = self._is_here = True

    def is_known(self) -> None:
        """Somebody who is logged in has asked something over it."""
        if self._is_stranger:
            self._callers.forget_stranger(self._address)
            self._is_stranger = False

    def leaves(self) -> None:
        """It has ended."""
        self.is_known()
        if self._is_here:
            self._callers.forget()
            self._is_here = False
