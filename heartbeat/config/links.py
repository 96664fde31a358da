"""The three kinds of link that ha.cf may name."""

from dataclasses import dataclass

from heartbeat.addresses import is_ipv6, parsed

UDP_PORT_DEFAULT = 694
"""IANA: ha-cluster."""


@dataclass(frozen=True, slots=True)
class Bcast:
    """`bcast DEVICE`: datagrams to the broadcast address of the device's network."""

    device: str
    port: int = UDP_PORT_DEFAULT


@dataclass(frozen=True, slots=True)
class Mcast:
    """`mcast DEVICE GROUP PORT TTL LOOP`."""

    device: str
    group: str
    port: int
    ttl: int
    loop: bool


@dataclass(frozen=True, slots=True)
class Ucast:
    """`ucast DEVICE ADDRESS`: datagrams to one peer; a line with this node's own address has no effect."""

    device: str
    address: str
    """An address without a zone, or a host name."""
    port: int = UDP_PORT_DEFAULT
    only_ipv6: bool = False
    """`ucast6` with a name: its IPv4 address is not meant."""

    def may_be_with(self, address: str) -> bool:
        """Whether a node with this address can be on the same link, as far as the line tells."""
        if self.only_ipv6:
            return is_ipv6(address)
        return parsed(self.address) is None or is_ipv6(self.address) == is_ipv6(address)


@dataclass(frozen=True, slots=True)
class ArbiterPlace:
    """`arbiter NAME [ADDRESS]`: a third machine that decides between two nodes."""

    name: str
    address: str
    """An address or a host name."""
    port: int = UDP_PORT_DEFAULT

    def __str__(self) -> str:
        return f"{self.name} {self.address} port {self.port}"


Link = Bcast | Mcast | Ucast


def describe(link: Link) -> str:
    """The link's words in ha.cf."""
    match link:
        case Bcast(device):
            return f"bcast {device}"
        case Mcast(device, group):
            return f"mcast {device} {group}"
        case Ucast(device, address, only_ipv6=only_ipv6):
            return f"{'ucast6' if only_ipv6 else 'ucast'} {device} {address}"
