"""Pure helpers for IPv4 and IPv6 address strings, including the selection of a link's local IPv6 address.

A link-local address is valid only on one interface, called its zone (RFC 4007). Interface names differ between
machines, so nodes exchange and compare addresses without the zone. The zone is added only for socket calls.
"""

from collections.abc import Iterable, Sequence
from ipaddress import IPv4Address, IPv6Address

import msgspec

from ipc.text.address_parsing import parse_address

UDP_HEADER_BYTES, TCP_HEADER_BYTES = 8, 20
_LINK_LOCAL_BITS = 10
_NETWORK_BITS = 64


def parsed(word: str) -> IPv4Address | IPv6Address | None:
    """Parse an IP address, ignoring its zone. Return None for a host name."""
    return parse_address(without_zone(word))


def is_ipv6(word: str) -> bool:
    """Return whether `word` is an IPv6 address, as opposed to an IPv4 address or a host name."""
    return ":" in word


def is_link_local(word: str) -> bool:
    """Return whether `word` is an IPv6 link-local address.

    Such an address is usable only together with an interface, as in `fe80::1%eth0`.
    """
    return isinstance(address := parsed(word), IPv6Address) and address.is_link_local


def is_loopback(word: str) -> bool:
    """Return whether `word` is a loopback address."""
    return (address := parsed(word)) is not None and address.is_loopback


def without_zone(word: str) -> str:
    """Remove the zone from an address: `fe80::1%eth0` becomes `fe80::1`."""
    return word.partition("%")[0]


def zone_of(word: str) -> str:
    """Return the zone of an address (`eth0` for `fe80::1%eth0`), or an empty string."""
    return word.partition("%")[2]


def on_device(address: str, device: str) -> str:
    """Append the interface to an IPv6 link-local address, as in `fe80::1%eth0`. Return any other address unchanged."""
    return f"{without_zone(address)}%{device}" if is_link_local(address) else address


def canonical_address(word: str) -> str:
    """Return the canonical form of an address, without a zone.

    An IPv4-mapped IPv6 address becomes an IPv4 address. A host name is returned unchanged.
    """
    address = parsed(word)
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        return str(address.ipv4_mapped)
    return word if address is None else str(address)


def with_port(address: str, port: int) -> str:
    """Format an address and port, such as `10.0.0.1:694` or `[fd00::1]:694`."""
    return f"[{address}]:{port}" if is_ipv6(address) else f"{address}:{port}"


def ip_header_bytes(address: str) -> int:
    """Return the size of the IP header of a packet sent to `address`."""
    return 40 if is_ipv6(address) else 20


def common_bits(one: str, other: str) -> int:
    """Return the length of the common prefix of two addresses, or 0 if either is a host name.

    For link-local addresses only the fixed prefix counts, because the other bits do not identify a network.
    """
    first, second = parsed(one), parsed(other)
    if first is None or second is None or first.version != second.version:
        return 0
    bits = first.max_prefixlen - (int(first) ^ int(second)).bit_length()
    return min(bits, _LINK_LOCAL_BITS) if is_link_local(one) else bits


class OwnAddress(msgspec.Struct, frozen=True):
    """An IPv6 address of this machine."""

    device: str
    address: str
    prefix: int
    is_usable: bool = True
    """False while duplicate address detection is in progress, or after it found a duplicate."""
    is_temporary: bool = False
    is_deprecated: bool = False

    def matches(self, address: str, device: str) -> bool:
        """Return whether an ha.cf line with `address` and `device` refers to this local address."""
        return address == self.address and (device == self.device or not is_link_local(address))


def best_local_ipv6_addresses(
    own: Sequence[OwnAddress], device: str, named: Iterable[str], *, is_routed: bool
) -> list[str]:
    """Return the best local IPv6 addresses for a cluster link, or an empty list if none is usable yet.

    `named` contains the addresses in ha.cf, which may include this node's. Set `is_routed` if some peers may be behind
    a router, where a link-local address cannot reach them.
    """
    named = tuple(named)
    if meant := [each for address in named for each in own if each.matches(address, device)]:
        return [each.address for each in meant if each.is_usable]

    def worth(each: OwnAddress) -> tuple[bool, bool, bool, int]:
        near = max((common_bits(each.address, address) for address in named), default=0)
        suits = is_link_local(each.address) != is_routed
        return suits, not each.is_temporary, not each.is_deprecated, min(near, _NETWORK_BITS)

    usable = [each for each in own if each.device == device and each.is_usable]
    best = max(map(worth, usable), default=None)
    return sorted(each.address for each in usable if worth(each) == best)
