"""Track Corosync's links, for status output and for the TCP streams that use the same addresses."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from heartbeat.file_changes import LinkNow, NarrowPath, WaitingLink
from heartbeat.ip_addresses import is_ipv6
from heartbeat.messages import LinkStatus, Member
from heartbeat.network.interfaces import is_local
from heartbeat.network.links import LastHeard
from heartbeat.network.tcp_streams import StreamHub
from ipc.time_units import Milliseconds


@dataclass(slots=True, eq=False)
class RingLink:
    """A Corosync link whose addresses are also used for direct TCP connections to peers.

    It is not tied to a network interface, so the routing table selects one.
    """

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
    """Tracks the Corosync links and the peers that each one reaches."""

    def __init__(self, node: str, port: int, streams: StreamHub) -> None:
        self._node, self._port, self._streams = node, port, streams
        self.links: dict[int, RingLink] = {}
        self.connected: Mapping[str, frozenset[int]] = {}
        """The numbers of the connected links, by peer."""

    def set_addresses(self, addresses: Mapping[str, Mapping[int, str]]) -> None:
        """Update the Corosync addresses, given by node and link.

        A link keeps its TCP connections if its local address is unchanged.
        """
        before, self.links = self.links, {}
        for number, local in sorted(addresses[self._node].items()):
            link = before.get(number)
            if link is None or link.local != local:
                link = RingLink(f"ring{number} {local}", local, self._port)
            link.peers = {name: own[number] for name, own in addresses.items() if number in own and name != self._node}
            self.links[number] = link

    def keep_streams(self, incarnations: Iterable[Member], now: Milliseconds) -> None:
        """Keep one TCP stream to each given peer on each connected link, and close the others.

        Call this periodically.
        """
        speaking = {incarnation.name: incarnation for incarnation in incarnations}
        for number, link in self.links.items():
            link.heard.clear()
            for name, address in link.peers.items():
                # An active peer is reachable on some link, even if the link status is stale. A peer that is not active
                # yet may still connect.
                if number in (self.connected.get(name) or (self.links if name in speaking else ())):
                    link.heard[name] = LastHeard(address, now)
                    if name in speaking:
                        self._streams.on_peer_seen(link, speaking[name], now)
        self._streams.close_silent(now)

    def status(self) -> list[LinkStatus]:
        """Return the status of each link, with the peers whose Corosync it reaches."""
        return [LinkStatus(link.name, self._reached(number)) for number, link in self.links.items()]

    def waiting(self) -> tuple[WaitingLink, ...]:
        """Return the links whose local address is missing."""
        return tuple(
            WaitingLink(link.name, f"this machine does not have the address {link.local}")
            for number, link in self.links.items()
            if not self._reached(number) and not is_local(link.local)
        )

    def now(self) -> list[tuple[LinkNow, bool]]:
        """Return a snapshot of each link, and whether it uses IPv6."""
        return [
            (
                LinkNow(
                    link.name,
                    link.local,
                    self._reached(number),
                    self._streams.connected_peers(link),
                    tuple(link.peers.values()),
                ),
                is_ipv6(link.local),
            )
            for number, link in self.links.items()
        ]

    def _reached(self, number: int) -> tuple[str, ...]:
        return tuple(sorted(name for name, links in self.connected.items() if number in links))
