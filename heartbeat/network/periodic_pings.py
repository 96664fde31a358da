"""Periodically ping the addresses in the `ping` lines of ha.cf."""

import asyncio

from heartbeat.network.pings import Pings
from heartbeat.realtime_scheduling import boot_clock


class PingRounds:
    """Periodically pings the ping nodes configured in ha.cf, using the event loop."""

    def __init__(self, pings: Pings) -> None:
        self._pings = pings
        self._timer: asyncio.TimerHandle | None = None

    def begin(self) -> None:
        """Start pinging."""
        for sock in self._pings.sockets:
            asyncio.get_running_loop().add_reader(sock.fileno(), lambda: self._pings.receive(boot_clock()))
        if self._pings.sockets:
            self._ask()

    def replace(self, pings: Pings) -> None:
        """Switch to a new set of ping addresses."""
        self.close()
        self._pings = pings
        self.begin()

    def status(self) -> list[tuple[str, bool]]:
        """Return each ping target and whether it replied recently."""
        return self._pings.status(boot_clock())

    def close(self) -> None:
        """Stop pinging and close the sockets."""
        if self._timer is not None:
            self._timer.cancel()
        for sock in self._pings.sockets:
            asyncio.get_running_loop().remove_reader(sock.fileno())
        self._pings.close()

    def _ask(self) -> None:
        self._pings.send_requests(boot_clock())
        self._timer = asyncio.get_running_loop().call_later(self._pings.every_ms / 1000, self._ask)
