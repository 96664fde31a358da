"""Reads and edits the knet links in the text of corosync.conf.

The functions raise BadConf for invalid input. Source: corosync.conf(5).
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from msgspec import Struct
from msgspec.structs import replace

from heartbeat.config.corosync_conf import BadConf, Section, parse, with_entry, with_section, without_section
from heartbeat.config.corosync_nodes import LINKS_MAX, listed, number
from heartbeat.corosync.timeouts import read_timeouts
from heartbeat.ip_addresses import parsed
from manage.stack.corosync import node_list
from manage.stack.corosync.config_change_risks import Risk

_RANGES = {
    "knet_link_priority": (0, 255),
    "knet_ping_interval": (1, 600_000),
    "knet_ping_timeout": (1, 600_000),
    "knet_ping_precision": (1, 65535),
    "knet_pong_count": (1, 255),
    "mcastport": (1, 65535),
}
OPTIONS = (*_RANGES, "knet_transport")
_PING_TIMEOUT_MS_MIN = 400
"""Two rounds of knet's heartbeat thread."""


class CorosyncLink(Struct, frozen=True):
    """A link in corosync.conf."""

    number: int
    addresses: dict[str, str]
    """The address or host name of each node."""
    options: dict[str, str]
    """The options that are set in the file."""


def read_links(root: Section) -> dict[int, CorosyncLink]:
    """Return the links by number."""
    nodes, links = listed(root), {}
    for link in range(LINKS_MAX):
        if addresses := {node.name: node.addresses[link] for node in nodes if link in node.addresses}:
            options = {entry.key: entry.value for section in _sections(root, link) for entry in section.entries}
            options.pop("linknumber", None)
            links[link] = CorosyncLink(link, addresses, options)
    return links


def _sections(root: Section, link: int) -> list[Section]:
    return [each for each in root.below("totem.interface") if number(each, "linknumber", 0) == link]


def free_number(*roots: Section) -> int:
    """Return the lowest link number that is unused in all given files, and whose default port is unused too."""
    used = [(link, node_list.port_of(root, link)) for root in roots for link in read_links(root)]
    for free in range(LINKS_MAX):
        if not any(link == free or port == node_list.PORT_DEFAULT + free for link, port in used):
            return free
    raise BadConf(f"no link number is free, because Corosync supports only {LINKS_MAX} links: remove a link first")


def updated_link(root: Section, link: int, addresses: Mapping[str, str], options: Mapping[str, str]) -> CorosyncLink:
    """Validate the changes to a new or existing link, and return the result. An empty value removes an option."""
    names, old = [node.name for node in listed(root)], read_links(root).get(link, CorosyncLink(link, {}, {}))
    merged = old.addresses | dict(addresses)
    for name, word in addresses.items():
        if name not in names:
            raise BadConf(f"unknown node '{name}': expected one of {', '.join(names)}")
        if (address := parsed(word)) is None or address.is_multicast or address.is_unspecified or address.is_loopback:
            raise BadConf(f"{name}='{word}': expected an IP address that the other nodes can reach")
        if (holder := node_list.holder_of(root, word)) and (holder[0].name, holder[1]) != (name, link):
            raise BadConf(f"the address {word} is already used by {holder[0].name} on link {holder[1]}")
        if sum(node_list.is_same(word, other) for other in addresses.values()) > 1:
            raise BadConf(f"the address {word} is given for more than one node")
    if missing := [name for name in names if name not in merged]:
        raise BadConf(f"a link needs an address for every node: add NODE=ADDRESS for {', '.join(missing)}")
    if len({each.version for each in map(parsed, merged.values()) if each is not None}) > 1:
        raise BadConf("a link cannot mix IPv4 and IPv6 addresses")
    for name, value in options.items():
        if name not in OPTIONS:
            raise BadConf(f"unknown link option '{name}': expected one of {', '.join(OPTIONS)}")
        if value or not old.addresses:
            _check_option(name, value)
    return CorosyncLink(link, merged, {name: value for name, value in {**old.options, **options}.items() if value})


def _check_option(name: str, value: str) -> None:
    if name in _RANGES:
        least, most = _RANGES[name]
        if not (re.fullmatch(r"[0-9]{1,9}", value) and least <= int(value) <= most):
            raise BadConf(f"{name}='{value}': expected a whole number from {least} to {most}")
    elif value not in ("udp", "sctp"):
        raise BadConf(f"{name}='{value}': expected udp or sctp")


def with_link(text: str, link: CorosyncLink) -> str:
    """Return corosync.conf with a link added or replaced."""
    for place, node in enumerate(listed(parse(text))):
        # A node without a name is identified by its first address, which may be about to change.
        for key, value in (("name", node.name), (f"ring{link.number}_addr", link.addresses[node.name])):
            text = with_entry(text, parse(text).below("nodelist.node")[place], key, value)
    if read_links(parse(text))[link.number].options == link.options:
        return text
    for section in reversed(_sections(parse(text), link.number)):
        text = without_section(text, section)
    values = {"linknumber": str(link.number), **link.options}
    return with_section(text, parse(text).below("totem")[-1], "interface", values) if link.options else text


def with_ping_interval(text: str, interval_ms: int) -> str:
    """Return corosync.conf with a ping interval for all knet links. Their ping timeout still follows the token."""
    root = parse(text)
    for link in read_links(root).values() if root.get("totem.transport") == "knet" else ():
        text = with_link(text, replace(link, options={**link.options, "knet_ping_interval": str(interval_ms)}))
    return text


def needs_recreating(old: CorosyncLink, new: CorosyncLink) -> bool:
    """Return whether the links differ in a setting that a running Corosync cannot change in place."""
    defaults = {"mcastport": str(node_list.PORT_DEFAULT + old.number), "knet_transport": "udp"}
    return old.addresses != new.addresses or any(
        old.options.get(name, default) != new.options.get(name, default) for name, default in defaults.items()
    )


def ping_risks(root: Section, link: int) -> Iterator[Risk]:
    """Yield the risks of a link's ping settings."""
    token_ms = read_timeouts(root).token_ms
    for section in _sections(root, link):
        if not any(map(section.get, ("knet_pong_count", "knet_ping_timeout", "knet_ping_interval"))):
            continue
        default_ms = token_ms // max(1, number(section, "knet_pong_count", 2))
        timeout_ms = number(section, "knet_ping_timeout", default_ms)
        least_ms = max(_PING_TIMEOUT_MS_MIN, 2 * number(section, "knet_ping_interval", default_ms // 2))
        text = f"link {link} would have a ping timeout of {timeout_ms}ms"
        if timeout_ms < least_ms:
            yield Risk("timing", f"{text}, and could be declared down while it works: use at least {least_ms}ms")
        elif timeout_ms >= token_ms:
            yield Risk("timing", f"{text}, so Corosync would switch links too late: use less than {token_ms}ms")
