"""Which address of a new node belongs to which link of the cluster, and its ha.cf. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from heartbeat.ha_cf import HaConfig
from heartbeat.links_config import Bcast, Mcast, Ucast
from host.joining.messages import Interface, LinkOffer

_DEVICES_AFTER = re.compile(r"^(\s*(bcast|mcast|ucast)\s+)([^#]*)", re.IGNORECASE)


def offers(config: HaConfig, interfaces: Sequence[Interface]) -> list[LinkOffer]:
    """The links that a new node gets, too; those of one device to several peers are one."""
    by_device = {interface.device: interface for interface in interfaces}
    found: dict[tuple[str, str, int, str], LinkOffer] = {}
    for link in config.links:
        here = by_device.get(link.device)
        if here is None:
            continue  # it is down: nobody can be told about it
        streams = config.streamport or link.port
        known = (here.device, here.address, here.prefix, here.mtu, link.port, streams)
        match link:
            case Ucast():
                offer = LinkOffer("ucast", *known)
            case Bcast():
                offer = LinkOffer("bcast", *known)
            case Mcast():
                offer = LinkOffer("mcast", *known, link.group, link.ttl)
        found[offer.kind, offer.device, offer.port, offer.group] = offer
    return list(found.values())


def translated(ha_cf: str, devices: Mapping[str, str]) -> str:
    """The file with a new machine's names of interfaces in the place of the inviting node's."""
    return "".join(_translated(line, devices) for line in re.split(r"(?<=\n)", ha_cf))


def _translated(line: str, devices: Mapping[str, str]) -> str:
    found = _DEVICES_AFTER.match(line)
    if found is None:
        return line
    # Behind bcast stand devices alone, behind the others one device and then what is no device.
    count = 0 if found[2].lower() == "bcast" else 1
    values = re.sub(r"\S+", lambda word: devices.get(word[0], word[0]), found[3], count=count)
    return found[1] + values + line[found.end() :]
