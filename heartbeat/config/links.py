"""The broadcast, multicast and unicast links that ha.cf can define, and the arbiter's address."""

import msgspec

from heartbeat.ip_addresses import is_ipv6, parsed

UDP_PORT_DEFAULT = 694
"""The port that IANA assigns to the ha-cluster service."""


class Bcast(msgspec.Struct, frozen=True):
    """A broadcast link, defined by `bcast DEVICE`."""

    device: str
    port: int = UDP_PORT_DEFAULT


class Mcast(msgspec.Struct, frozen=True):
    """A multicast link, defined by `mcast DEVICE GROUP PORT TTL LOOP`."""

    device: str
    group: str
    port: int
    ttl: int
    loop: bool


class Ucast(msgspec.Struct, frozen=True):
    """A unicast link to one peer, defined by `ucast DEVICE ADDRESS`. A node never sends to its own address."""

    device: str
    address: str
    """An address without a zone, or a host name."""
    port: int = UDP_PORT_DEFAULT
    only_ipv6: bool = False
    """Whether the host name must be resolved to an IPv6 address, as for `ucast6`."""

    def matches_family(self, address: str) -> bool:
        """Return whether `address` is compatible with this link's address family."""
        if self.only_ipv6:
            return is_ipv6(address)
        return parsed(self.address) is None or is_ipv6(self.address) == is_ipv6(address)


class ArbiterAddress(msgspec.Struct, frozen=True):
    """The name and address of a two-node cluster's arbiter, defined by `arbiter NAME [ADDRESS]`."""

    name: str
    address: str
    """An address or a host name."""
    port: int = UDP_PORT_DEFAULT

    def __str__(self) -> str:
        return f"{self.name} {self.address} port {self.port}"


Link = Bcast | Mcast | Ucast


def describe(link: Link) -> str:
    """Return a short description of a link in ha.cf syntax."""
    match link:
        case Bcast(device):
            return f"bcast {device}"
        case Mcast(device, group):
            return f"mcast {device} {group}"
        case Ucast(device, address, only_ipv6=only_ipv6):
            return f"{'ucast6' if only_ipv6 else 'ucast'} {device} {address}"
