"""Check the addresses in the `ping` and `ping_group` lines of ha.cf with ICMP echo requests.

`heartbeat.tiebreak.ping_node` evaluates the results. Addresses of this node or of a peer prove nothing about the
network, so they are not used as tiebreakers.
"""

import contextlib
import socket
from collections.abc import Callable
from functools import partial

from heartbeat.file_changes import WaitingLink
from heartbeat.ip_addresses import is_ipv6, on_device, zone_of
from heartbeat.network.interfaces import family_of, is_local, own_address_to, socket_address
from heartbeat.network.links import LinkError, resolve
from heartbeat.network.name_lookup import NameLookup
from ipc.log.record import Note
from ipc.system.icmp_echo import EchoSocket
from ipc.time_units import Milliseconds

_REPLIES_AT_ONCE = 64
_NO_ANSWER = "the lookup of the host name has not been answered yet"
EVERY_MS_MAX = 1000
_SENT_MAX = 64
"""The number of requests whose send time is kept. A reply to an older request is not used as a tiebreaker."""


class Pings:
    """Sends echo requests and tracks which addresses replied recently."""

    def __init__(
        self,
        names: tuple[str, ...],
        silent_after: int,
        every_ms: int,
        note: Callable[[Note], None],
        witness: Callable[[Milliseconds], None] = lambda _asked_at: None,
        is_peer: Callable[[str], bool] = lambda _address: False,
    ) -> None:
        """Set up pings to the hosts in `names`.

        A host counts as unreachable after `silent_after` milliseconds without a reply. Whenever a host outside the
        cluster replies, the callback `witness` receives the time at which that ping was sent.
        """
        self._silent_after = silent_after
        self.every_ms = every_ms
        """The interval between echo requests."""
        self._witness, self._is_peer = witness, is_peer
        self._sent: dict[int, Milliseconds] = {}
        self._note = note
        self._answered: dict[str, Milliseconds] = {}
        self._told: dict[str, bool] = {}
        self._told_useless: set[str] = set()
        self._sequence = 0
        self._names: dict[str, str] = {}
        """The name in ha.cf of each address."""
        self._echoes: dict[tuple[socket.AddressFamily, str], EchoSocket] = {}
        """The sockets by family and zone, because routers on different interfaces often share a link-local address."""
        self._pending = {name: NameLookup(name, partial(resolve, name)) for name in names}
        self._reasons: dict[str, str] = {}
        self.open_pending()

    @property
    def sockets(self) -> list[socket.socket]:
        """The sockets on which replies arrive."""
        return [echo.socket for echo in self._echoes.values()]

    @property
    def waiting(self) -> list[WaitingLink]:
        """The ping targets that cannot be pinged yet."""
        return [WaitingLink(f"ping {name}", self._reasons.get(name, _NO_ANSWER)) for name in self._pending]

    def open_pending(self) -> None:
        """Start pinging the targets whose names have been resolved since the last call. This can add sockets."""
        for name, lookup in list(self._pending.items()):
            if not lookup.wait(0):
                continue
            try:
                address = lookup.address()
                if _socket_key(address) not in self._echoes:
                    self._echoes[_socket_key(address)] = EchoSocket(family_of(address))
            except OSError as error:
                if name not in self._reasons:
                    event = "ping.unknown" if isinstance(error, LinkError) else "ping.unavailable"
                    self._note(Note("warning", event, f"Cannot ping {name} yet: {error}"))
                self._reasons[name] = str(error)
            else:
                self._names[address] = name
                del self._pending[name]

    def send_requests(self, now: Milliseconds) -> None:
        """Ping each configured address, and log the addresses that have stopped replying."""
        self._sequence = (self._sequence + 1) & 0xFFFF
        self._sent[self._sequence] = now
        if len(self._sent) > _SENT_MAX:
            del self._sent[next(iter(self._sent))]
        for address in self._names:
            self._log_reachability(address, now)
            with contextlib.suppress(OSError):  # the interface is missing
                self._echoes[_socket_key(address)].send_request(self._sequence, socket_address(address, 0))

    def receive(self, now: Milliseconds) -> None:
        """Process the pending echo replies."""
        for (_, zone), echo in self._echoes.items():
            self._receive(echo, zone, now)

    def _receive(self, echo: EchoSocket, zone: str, now: Milliseconds) -> None:
        for _ in range(_REPLIES_AT_ONCE):
            try:
                source, sequence = echo.receive_reply() or ("", 0)
            except OSError:
                return
            address = on_device(source, zone)
            if address in self._names:
                self._answered[address] = now
                self._log_reachability(address, now)
                asked_at = self._sent.get(sequence)
                if asked_at is not None and self._is_external(address):
                    self._witness(asked_at)

    def status(self, now: Milliseconds) -> list[tuple[str, bool]]:
        """Return each ping target and whether it replied recently."""
        return [(name, self._answers(address, now)) for address, name in self._names.items()]

    @property
    def has_external_address(self) -> bool:
        """Whether at least one ping address belongs to neither this node nor a known peer.

        A name counts as such an address until its first lookup ends, so that slow DNS does not disable the tiebreaker.
        """
        if self._pending.keys() - self._reasons.keys():
            return True
        return any(not _is_own(address) and not self._is_peer(address) for address in self._names)

    def _is_external(self, address: str) -> bool:
        """Return whether a ping address is outside the cluster.

        If it belongs to a cluster node, log a warning the first time.
        """
        reason = "the address belongs to a cluster node" if self._is_peer(address) else ""
        if not reason and _is_own(address):
            reason = "it belongs to this node"
        if reason and address not in self._told_useless:
            self._told_useless.add(address)
            text = f"The ping address {self._names[address]} cannot be used to detect network isolation: {reason}"
            self._note(Note("warning", "ping.useless", text, {"address": address}))
        return not reason

    def close(self) -> None:
        """Close the sockets."""
        for echo in self._echoes.values():
            echo.close()

    def _answers(self, address: str, now: Milliseconds) -> bool:
        answered = self._answered.get(address)
        return answered is not None and now - answered <= self._silent_after

    def _log_reachability(self, address: str, now: Milliseconds) -> None:
        answers = self._answers(address, now)
        if self._told.get(address, False) == answers:
            return
        self._told[address] = answers
        name = self._names[address]
        text = f"The ping address {name} is reachable" if answers else f"The ping address {name} is no longer reachable"
        self._note(
            Note("info" if answers else "warning", "ping.changed", text, {"address": address, "answers": answers})
        )


def _socket_key(address: str) -> tuple[socket.AddressFamily, str]:
    return family_of(address), zone_of(address)


def _is_own(address: str) -> bool:
    """Return whether the address is currently configured on this machine."""
    return is_local(address) if is_ipv6(address) else own_address_to(address) == address
