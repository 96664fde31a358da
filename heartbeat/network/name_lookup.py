"""Resolve host names in the background, so that an unreachable DNS server blocks neither a start nor the daemon."""

import threading
import time
from collections.abc import Callable, Iterable, Mapping
from functools import partial

from heartbeat.config.links import Link, Ucast
from heartbeat.ip_addresses import parsed
from heartbeat.network.links import LinkError, LinkUnavailable, address_of

RETRY_S = 1.0
"""The pause after a failed lookup."""
BRIEF_WAIT_S = 1.0
"""How long to wait for an answer if the node can continue without it."""
FULL_WAIT_S = 30.0
"""How long to wait for an answer before a configuration is rejected."""


class NameLookup:
    """The resolution of one host name, which is repeated until it succeeds.

    Each lookup has its own thread, so that a name in /etc/hosts never waits for a DNS query. A lookup cannot be
    cancelled, and its thread does not delay the exit of the process.
    """

    def __init__(self, name: str, resolve: Callable[[], str]) -> None:
        """Start the lookup. `resolve` returns the address of `name` or raises LinkError."""
        self._resolve = resolve
        self._address = ""
        self._reason = f"the lookup of the host name {name} has not been answered yet"
        self._retry_at = float("inf")
        self._answered = threading.Event()
        if parsed(name) is None:
            self._start()
        else:
            self._run()

    @property
    def is_resolved(self) -> bool:
        """Whether the address is known."""
        return bool(self._address)

    def wait(self, seconds: float) -> bool:
        """Wait for the first attempt to succeed or fail, and return whether it has."""
        return self._answered.wait(max(0.0, seconds))

    def address(self) -> str:
        """Return the address without blocking. If it is unknown, retry when that is due and raise LinkUnavailable."""
        if self._address:
            return self._address
        if time.monotonic() >= self._retry_at:
            self._start()
        raise LinkUnavailable(self._reason)

    def _start(self) -> None:
        self._retry_at = float("inf")
        threading.Thread(target=self._run, name="lookup", daemon=True).start()

    def _run(self) -> None:
        try:
            self._address = self._resolve()
        except LinkError as error:
            self._reason, self._retry_at = str(error), time.monotonic() + RETRY_S
        self._answered.set()


Lookups = Mapping[Link, NameLookup]
"""The lookup for each `ucast` line."""


def start_lookups(links: Iterable[Link]) -> Lookups:
    """Start resolving the addresses of the `ucast` lines among `links`."""
    return {link: NameLookup(link.address, partial(address_of, link)) for link in links if isinstance(link, Ucast)}


def wait_for_all(lookups: Iterable[NameLookup], seconds: float) -> None:
    """Wait for the first attempt of each lookup, for at most `seconds` in total."""
    until = time.monotonic() + seconds
    for lookup in lookups:
        lookup.wait(until - time.monotonic())


def resolved(lookups: Lookups) -> dict[Link, str]:
    """Return the addresses that are known so far."""
    return {link: lookup.address() for link, lookup in lookups.items() if lookup.is_resolved}
