"""Matches a new node's interfaces to the cluster's links, and adapts ha.cf to them. It performs no I/O."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from heartbeat.config.ha_cf import HaConfig
from heartbeat.config.links import Bcast, Link, Mcast, Ucast
from heartbeat.ip_addresses import canonical_address, is_ipv6, is_link_local, parsed
from manage.nodes.joining.messages import Interface, LinkOffer

_DEVICES_AFTER = re.compile(r"^(\s*(bcast|udp|mcast6?|ucast6?)\s+)([^#]*)", re.IGNORECASE)
_ZONE = re.compile(r"(?<!\w)(fe[89ab][0-9a-f]:[0-9a-f:]+%)([^\s,#]+)", re.IGNORECASE)


def native_link_offers(
    config: HaConfig, interfaces: Sequence[Interface], ipv6: Mapping[Link, str] | None = None
) -> list[LinkOffer]:
    """Return the description of this cluster's links that is sent to a joining node.

    All `ucast` lines with the same interface and address family count as one link. `ipv6` gives the local address of
    each IPv6 link.
    """
    found: dict[tuple[str, str, str, int, str], LinkOffer] = {}
    for link in config.links:
        own = (ipv6 or {}).get(link)
        there = (each for each in interfaces if each.device == link.device)
        here = next(
            (each for each in there if (not is_ipv6(each.address) if own is None else each.address == own)), None
        )
        if here is None:
            continue  # The link is down and cannot be offered.
        streams = config.streamport or link.port
        known = (here.device, here.address, here.prefix, here.mtu, link.port, streams)
        match link:
            case Ucast():
                offer = LinkOffer("ucast", *known)
            case Bcast():
                offer = LinkOffer("bcast", *known)
            case Mcast():
                offer = LinkOffer("mcast", *known, link.group, link.ttl)
        found[offer.kind, offer.device, offer.address, offer.port, offer.group] = offer
    return list(found.values())


def interface_for(link: LinkOffer, interfaces: Sequence[Interface], source: str, zone: str) -> Interface | None:
    """Return the interface that a joining machine should use for a cluster link, or None if it has none.

    `source` is the local address that the kernel selects to reach the link, and may be a temporary IPv6 address. A
    link-local address does not identify an interface, so in that case `zone` names the interface on which the peer was
    reached.
    """
    if is_link_local(link.address):
        local = [each for each in interfaces if is_link_local(each.address)]
        named = [each for each in local if each.device == (zone or link.device)]
        return next(iter(named or (local if len(local) == 1 else ())), None)
    found = [each for each in interfaces if each.address == source]
    if not found and is_ipv6(source) and not is_link_local(source):
        found = [each for each in interfaces if parsed(source) in each.network]
    return next(iter(found), None)


def find_interface(word: str, interfaces: Sequence[Interface]) -> Interface | None:
    """Return the first interface that has the given name, address or network."""
    address = canonical_address(word)
    for each in interfaces:
        if word in (each.device, str(each.network)) or address in (each.address, str(each.network.network_address)):
            return each
    return None


def default_link_interfaces(interfaces: Sequence[Interface]) -> list[Interface]:
    """Return the default link addresses for a new cluster, one per interface.

    Use IPv4 if the machine has any IPv4 address, otherwise IPv6, and link-local addresses only as a last resort.
    """

    def rank(interface: Interface) -> int:
        return is_ipv6(interface.address) + is_link_local(interface.address)

    best = min(map(rank, interfaces), default=0)
    found: dict[str, Interface] = {}
    for interface in interfaces:
        if rank(interface) == best:
            found.setdefault(interface.device, interface)
    return list(found.values())


def with_interface_names(ha_cf: str, devices: Mapping[str, str]) -> str:
    """Return ha.cf with its interface names replaced according to `devices`."""
    return "".join(_translated(line, devices) for line in re.split(r"(?<=\n)", ha_cf))


def _translated(line: str, devices: Mapping[str, str]) -> str:
    line = _ZONE.sub(lambda address: address[1] + devices.get(address[2], address[2]), line)
    found = _DEVICES_AFTER.match(line)
    if found is None:
        return line
    # All arguments of bcast are interfaces. For the other directives, only the first is.
    count = 0 if found[2].lower() in ("bcast", "udp") else 1
    values = re.sub(r"\S+", lambda word: devices.get(word[0], word[0]), found[3], count=count)
    return found[1] + values + line[found.end() :]
