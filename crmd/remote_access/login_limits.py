"""Limits the connections and failed logins of remote clients."""

from __future__ import annotations

from collections import Counter
from ipaddress import IPv4Address, ip_address, ip_network

from ipc.time_units import Milliseconds

CONNECTIONS_MAX = 256
"""The total connection limit. Ordinary users cannot take the last `UNAUTHENTICATED_MAX` connections."""
OF_ONE_USER_MAX = 32
"""The connection limit per authenticated user. It does not apply to hacluster."""
EXEMPT = ("", "root", "hacluster")
"""A copy of `cib.access.acls.EXEMPT`, because importing it would load the XML library."""
UNAUTHENTICATED_MAX = 64
"""The total limit on unauthenticated connections."""
UNAUTHENTICATED_PER_ADDRESS_MAX = 8
WRONG_MAX = 5
"""The number of consecutive failed logins after which an address is temporarily locked out."""
WAIT_MS = 60_000
ADDRESSES_MAX = 10_000
"""The number of addresses whose failed logins are remembered. The oldest is dropped first."""


class AddressLimits:
    """Counts connections and failed logins per client address.

    An IPv6 /64 network is treated as one address (`block_of`), because a machine can easily change its address within
    it.
    """

    def __init__(self) -> None:
        self._known: Counter[str] = Counter()
        """The number of authenticated connections per user."""
        self._strangers: Counter[str] = Counter()
        self._wrong: dict[str, tuple[int, Milliseconds]] = {}
        """The number of consecutive failed logins per address, and the time of the last one."""

    def connects(self, address: str) -> str:
        """Check a new, unauthenticated connection against the connection limits.

        Return the reason if it must be rejected. Otherwise add it to the counts.
        """
        strangers = self._strangers.total()
        if strangers >= UNAUTHENTICATED_MAX or self._known.total() + strangers >= CONNECTIONS_MAX:
            return "too many connections"
        if self._strangers[address] >= UNAUTHENTICATED_PER_ADDRESS_MAX:
            return "too many unauthenticated connections from this address"
        self._strangers[address] += 1
        return ""

    def leaves(self, address: str) -> None:
        """Stop counting an unauthenticated connection that has closed or logged in."""
        self._strangers[address] -= 1
        if self._strangers[address] <= 0:
            del self._strangers[address]

    def logged_in(self, address: str, user: str) -> str:
        """Check a connection that has just logged in against the connection limits.

        Return the reason if it must be rejected. Otherwise count it until `logged_out` is called.
        """
        self._wrong.pop(address, None)
        if user not in EXEMPT:
            count, limited = self._known[user], sum(self._known[one] for one in self._known if one not in EXEMPT)
            if count >= OF_ONE_USER_MAX:
                return f"this user has reached the limit of {count} connections"
            if limited >= CONNECTIONS_MAX - UNAUTHENTICATED_MAX:
                return f"{limited} connections are open, and the remaining connection slots are reserved for hacluster"
        self._known[user] += 1
        return ""

    def logged_out(self, user: str) -> None:
        """Stop counting an authenticated connection that has closed."""
        self._known[user] -= 1
        if not self._known[user]:
            del self._known[user]

    def refused(self, address: str, now: Milliseconds) -> None:
        """Record a failed login from an address."""
        count, last = self._wrong.pop(address, (0, now))
        self._wrong[address] = (count + 1 if now - last < WAIT_MS else 1, now)
        if len(self._wrong) > ADDRESSES_MAX:
            del self._wrong[next(iter(self._wrong))]

    def wait_ms(self, address: str, now: Milliseconds) -> int:
        """Return how long the address has to wait before it may try again."""
        count, last = self._wrong.get(address, (0, now))
        return max(0, last + WAIT_MS - now) if count >= WRONG_MAX else 0


def block_of(address: str) -> str:
    """Return the key for rate limiting: an IPv4 address, or the /64 network of an IPv6 address."""
    found = ip_address(address.partition("%")[0])
    if isinstance(found, IPv4Address):
        return str(found)
    return str(found.ipv4_mapped or ip_network((found, 64), strict=False))
