"""Corosync's links as this node sees them: for people, and for the streams that run beside them."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from heartbeat.addresses import is_ipv6
from heartbeat.file_changes import LinkNow, NarrowPath
from heartbeat.messages import LinkStatus, Member
from heartbeat.network.links import LastHeard
from heartbeat.network.streams import StreamHub
from ipc.units import Milliseconds


@dataclass(slots=True, eq=False)
class RingLink:
    """One of them, as `streams.StreamLink`. Corosync names no devices: the routes decide."""

    name: str
    local: str
    port: int
    peers: dict[str, str] = field(default_factory=dict)
    """The other nodes' addresses."""
    heard: dict[str, LastHeard] = field(default_factory=dict)
    narrow: dict[str, NarrowPath] = field(default_factory=dict)
    device: str = ""
    index: int = 0


class RingLinks:
    """Owns the links, and whom each reaches."""

    def __init__(self, node: str, port: int, streams: StreamHub) -> None:
        self._node, self._port, self._streams = node, port, streams
        self.links: dict[int, RingLink] = {}
        self.connected: Mapping[str, frozenset[int]] = {}
        """By peer, the links that reach its Corosync."""

    def take(self, addresses: Mapping[str, Mapping[int, str]]) -> None:
        """By node and link. A link whose own address stays keeps its streams."""
        before, self.links = self.links, {}
        for number, local in sorted(addresses[self._node].items()):
            link = before.get(number)
            if link is None or link.local != local:
                link = RingLink(f"ring{number} {local}", local, self._port)
            link.peers = {name: own[number] for name, own in addresses.items() if number in own and name != self._node}
            self.links[number] = link

    def keep_streams(self, lives: Iterable[Member], now: Milliseconds) -> None:
        """To be called often: one beside each link that reaches such a life, and no other."""
        speaking = {life.name: life for life in lives}
        for number, link in self.links.items():
            link.heard.clear()
            for name, address in link.peers.items():
                # Who speaks is reached by some link, whatever was known a moment ago. Who does not yet may connect.
                if number in (self.connected.get(name) or (self.links if name in speaking else ())):
                    link.heard[name] = LastHeard(address, now)
                    if name in speaking:
                        self._streams.heard(link, speaking[name], now)
        self._streams.close_silent(now)

    def status(self) -> list[LinkStatus]:
        """Whose Corosync each one reaches."""
        return [LinkStatus(link.name, self._reached(number)) for number, link in self.links.items()]

    def now(self) -> list[tuple[LinkNow, bool]]:
        """Each with whether it is of IPv6."""
        return [
            (
                LinkNow(
                    link.name,
                    link.local,
                    self._reached(number),
                    self._streams.peers_beside(link),
                    tuple(link.peers.values()),
                ),
                is_ipv6(link.local),
            )
            for number, link in self.links.items()
        ]

    def _reached(self, number: int) -> tuple[str, ...]:
        return tuple(sorted(name for name, links in self.connected.items() if number in links))
