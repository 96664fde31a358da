"""Reachability of the addresses that ha.cf's `ping` and `ping_group` lines name, by ICMP echo.

What follows from it is decided by `heartbeat.tiebreak.ping_node`. An address that this node answers itself, or that is
a peer's, tells nothing of the network and does not count there.
"""

import contextlib
import socket
from collections.abc import Callable

from heartbeat.addresses import is_ipv6, on_device, zone_of
from heartbeat.network.interfaces import family_of, is_local, own_address_to, socket_address
from heartbeat.network.links import LinkError, resolve
from ipc.echo import EchoSocket
from ipc.note import Note
from ipc.units import Milliseconds

_REPLIES_AT_ONCE = 64
EVERY_MS_MAX = 1000
_SENT_MAX = 64
"""So many questions are remembered: a later answer does not count."""


class Pings:
    """Asks every address now and then, and knows which answered lately."""

    def __init__(
        self,
        names: tuple[str, ...],
        silent_after: int,
        every_ms: int,
        note: Callable[[Note], None],
        witness: Callable[[Milliseconds], None] = lambda _asked_at: None,
        is_peer: Callable[[str], bool] = lambda _address: False,
    ) -> None:
        """`silent_after`: milliseconds without an answer after which an address counts as silent.

        `witness` is told when a question was sent that an address in the network has answered.
        """
        self._silent_after = silent_after
        self.every_ms = every_ms
        """How often they are to be asked."""
        self._witness, self._is_peer = witness, is_peer
        self._sent: dict[int, Milliseconds] = {}
        self._note = note
        self._answered: dict[str, Milliseconds] = {}
        self._told: dict[str, bool] = {}
        self._told_useless: set[str] = set()
        self._sequence = 0
        self._names: dict[str, str] = {}
        """Address -> its name in ha.cf."""
        self._echoes: dict[tuple[socket.AddressFamily, str], EchoSocket] = {}
        """By family and zone: routers on two interfaces often have the same link-local address."""
        for name in names:
            self._open(name)

    @property
    def sockets(self) -> list[socket.socket]:
        """Where answers arrive."""
        return [echo.socket for echo in self._echoes.values()]

    def _open(self, name: str) -> None:
        try:
            address = resolve(name)
            if _way(address) not in self._echoes:
                self._echoes[_way(address)] = EchoSocket(family_of(address))
        except LinkError as error:
            self._note(Note("warning", "ping.unknown", f"ping {name} is not asked: {error}"))
        except OSError as error:
            self._note(Note("warning", "ping.unavailable", f"ping {name} is not asked: {error}"))
        else:
            self._names[address] = name

    def ask(self, now: Milliseconds) -> None:
        """Send one echo request to each; tell who became silent."""
        self._sequence = (self._sequence + 1) & 0xFFFF
        self._sent[self._sequence] = now
        if len(self._sent) > _SENT_MAX:
            del self._sent[next(iter(self._sent))]
        for address in self._names:
            self._tell(address, now)
            with contextlib.suppress(OSError):  # its interface is not there
                self._echoes[_way(address)].ask(self._sequence, socket_address(address, 0))

    def receive(self, now: Milliseconds) -> None:
        """Take the answers that are there."""
        for (_, zone), echo in self._echoes.items():
            self._receive(echo, zone, now)

    def _receive(self, echo: EchoSocket, zone: str, now: Milliseconds) -> None:
        for _ in range(_REPLIES_AT_ONCE):
            try:
                source, sequence = echo.hear() or ("", 0)
            except OSError:
                return
            address = on_device(source, zone)
            if address in self._names:
                self._answered[address] = now
                self._tell(address, now)
                asked_at = self._sent.get(sequence)
                if asked_at is not None and self._tells(address):
                    self._witness(asked_at)

    def status(self, now: Milliseconds) -> list[tuple[str, bool]]:
        """Each name, and whether it answered lately."""
        return [(name, self._answers(address, now)) for address, name in self._names.items()]

    @property
    def can_tell(self) -> bool:
        """Whether any address is asked that is neither this node's nor known as a peer's."""
        return any(not _is_own(address) and not self._is_peer(address) for address in self._names)

    def _tells(self, address: str) -> bool:
        """Whether an answer has come over the network, from somebody who is no node."""
        reason = "a node of this cluster has it" if self._is_peer(address) else ""
        if not reason and _is_own(address):
            reason = "this node has it itself"
        if reason and address not in self._told_useless:
            self._told_useless.add(address)
            text = f"{self._names[address]} can't tell whether this node is cut off: {reason}"
            self._note(Note("warning", "ping.useless", text, {"address": address}))
        return not reason

    def close(self) -> None:
        """Close the sockets."""
        for echo in self._echoes.values():
            echo.close()

    def _answers(self, address: str, now: Milliseconds) -> bool:
        answered = self._answered.get(address)
        return answered is not None and now - answered <= self._silent_after

    def _tell(self, address: str, now: Milliseconds) -> None:
        answers = self._answers(address, now)
        if self._told.get(address, False) == answers:
            return
        self._told[address] = answers
        name = self._names[address]
        text = f"{name} answers" if answers else f"{name} does not answer any more"
        self._note(
            Note("info" if answers else "warning", "ping.changed", text, {"address": address, "answers": answers})
        )


def _way(address: str) -> tuple[socket.AddressFamily, str]:
    return family_of(address), zone_of(address)


def _is_own(address: str) -> bool:
    """Whether this machine has the address now: what it sends there would come from there."""
    return is_local(address) if is_ipv6(address) else own_address_to(address) == address
