"""What strangers may cost: connections before and after the login, and wrong passwords (pure)."""

from __future__ import annotations

from collections import Counter
from ipaddress import IPv4Address, ip_address, ip_network

from ipc.units import Milliseconds

CONNECTIONS_MAX = 256
"""Of all users who have logged in, and of strangers. What STRANGERS_MAX leaves is for the cluster's own user too."""
OF_ONE_USER_MAX = 32
"""Of one user who has logged in; hacluster may have all that there are."""
EXEMPT = ("", "root", "hacluster")
"""As `cib.access.lists.EXEMPT`, which would load a document library."""
STRANGERS_MAX = 64
"""Connections that have not logged in yet, of all addresses."""
STRANGERS_OF_ONE_MAX = 8
WRONG_MAX = 5
"""Wrong logins of one address in a row, after which it has to wait."""
WAIT_MS = 60_000
ADDRESSES_MAX = 10_000
"""Addresses with wrong logins that are remembered; the oldest is forgotten first."""


class AddressLimits:
    """Counts connections and wrong logins by address.

    An address is what one machine can't change easily: that of IPv4, of IPv6 the network (`block_of`).
    """

    def __init__(self) -> None:
        self._known: Counter[str] = Counter()
        """Connections that have logged in, by user."""
        self._strangers: Counter[str] = Counter()
        self._wrong: dict[str, tuple[int, Milliseconds]] = {}
        """How often in a row, and when last."""

    def connects(self, address: str) -> str:
        """A connection comes: return why it is ended at once, or nothing when it counts as a stranger from now on."""
        strangers = self._strangers.total()
        if strangers >= STRANGERS_MAX or self._known.total() + strangers >= CONNECTIONS_MAX:
            return "too many connections"
        if self._strangers[address] >= STRANGERS_OF_ONE_MAX:
            return "too many connections of this address that have not logged in"
        self._strangers[address] += 1
        return ""

    def leaves(self, address: str) -> None:
        """A stranger's connection has ended, or logged in."""
        self._strangers[address] -= 1
        if self._strangers[address] <= 0:
            del self._strangers[address]

    def logged_in(self, address: str, user: str) -> str:
        """A login was right: that connection counts until `logged_out`, unless a reason against it is returned."""
        self._wrong.pop(address, None)
        if user not in EXEMPT:
            count, limited = self._known[user], sum(self._known[one] for one in self._known if one not in EXEMPT)
            if count >= OF_ONE_USER_MAX:
                return f"{count} connections of this user are open, and one user may have no more"
            if limited >= CONNECTIONS_MAX - STRANGERS_MAX:
                return f"{limited} connections are open, and what is left is kept for hacluster"
        self._known[user] += 1
        return ""

    def logged_out(self, user: str) -> None:
        """Such a connection has ended."""
        self._known[user] -= 1
        if not self._known[user]:
            del self._known[user]

    def refused(self, address: str, now: Milliseconds) -> None:
        """A login was wrong."""
        count, last = self._wrong.pop(address, (0, now))
        self._wrong[address] = (count + 1 if now - last < WAIT_MS else 1, now)
        if len(self._wrong) > ADDRESSES_MAX:
            del self._wrong[next(iter(self._wrong))]

    def wait_ms(self, address: str, now: Milliseconds) -> int:
        """Return how long the address has to wait before it may try again."""
        count, last = self._wrong.get(address, (0, now))
        return max(0, last + WAIT_MS - now) if count >= WRONG_MAX else 0


def block_of(address: str) -> str:
    """Return what counts as one address."""
    found = ip_address(address.partition("%")[0])
    if isinstance(found, IPv4Address):
        return str(found)
    return str(found.ipv4_mapped or ip_network((found, 64), strict=False))
