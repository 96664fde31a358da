"""Periodically ping the addresses in the `ping` lines of ha.cf."""

import asyncio
from collections.abc import Callable

from heartbeat.network.pings import Pings
from ipc.system.boot_clock import boot_clock


class PingRounds:
    """Periodically pings the ping nodes configured in ha.cf, using the event loop."""

    def __init__(self, pings: Pings, changed: Callable[[], None]) -> None:
        """Create the timer for `pings`. `changed` is called when the result of a name lookup has changed."""
        self._changed = changed
        self.pings = pings
        self._timer: asyncio.TimerHandle | None = None

    def begin(self) -> None:
        """Start pinging."""
        self._listen()
        if self.pings.sockets or self.pings.waiting:
            self._ask()

    def _listen(self) -> None:
        for sock in self.pings.sockets:
            asyncio.get_running_loop().add_reader(sock.fileno(), lambda: self.pings.receive(boot_clock()))

    def replace(self, pings: Pings) -> None:
        """Switch to a new set of ping addresses."""
        self.close()
        self.pings = pings
        self.begin()

    def status(self) -> list[tuple[str, bool]]:
        """Return each ping target and whether it replied recently."""
        return self.pings.status(boot_clock())

    def close(self) -> None:
        """Stop pinging and close the sockets."""
        if self._timer is not None:
            self._timer.cancel()
        for sock in self.pings.sockets:
            asyncio.get_running_loop().remove_reader(sock.fileno())
        self.pings.close()

    def _ask(self) -> None:
        if before := self.pings.waiting:
            self.pings.open_pending()
            if self.pings.waiting != before:
                self._listen()
                self._changed()
        self.pings.send_requests(boot_clock())
        self._timer = asyncio.get_running_loop().call_later(self.pings.every_ms / 1000, self._ask)
