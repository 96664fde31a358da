"""Parse keepalived's virtual addresses, routes and routing rules."""

from __future__ import annotations

import ipaddress
import re

from msgspec import Struct

from manage.importers.keepalived.parser import Statement
from manage.importers.proposal import Place

_WITH_VALUE = ("dev", "brd", "broadcast", "scope", "label", "peer", "preferred_lft", "track_group")
_FLAGS = ("use_vmac", "home", "-nodad", "mngtmpaddr", "noprefixroute", "autojoin", "no_track")
_ROUTE_TYPES = ("unicast", "local", "broadcast", "multicast", "throw", "unreachable", "prohibit", "blackhole", "nat")
_ROUTE_FLAGS = ("onlink", "pervasive", "lock", "mpls", "ip", "ip6", "ila")
_VERBS = ("add", "append", "prepend")
_PREFERENCE = ("preference", "priority", "order", "pref")
_DEFAULTS = {"default": "default", "all": "default", "any": "default", "default6": "::/0"}
_INTERFACE = re.compile(r"[^\s/$<>%]{1,15}")


class Address(Struct, frozen=True):
    """A virtual IP address with its keepalived options. Flags have an empty value in `options`."""

    place: Place
    ip: str
    prefix: int
    options: dict[str, str]

    @property
    def is_ipv6(self) -> bool:
        return ":" in self.ip


def interface(statement: Statement, word: str) -> str:
    """Validate an interface name and return it without its alias suffix. Raises NotImported."""
    name = word.partition(":")[0]
    if not _INTERFACE.fullmatch(name):
        raise statement.error("the name of a network interface")
    return name


def address(statement: Statement) -> Address:
    """Parse a line of a virtual_ipaddress block. Raises NotImported."""
    first, *words = statement.words
    try:
        found = ipaddress.ip_interface(first)
    except ValueError:
        raise statement.error("an address such as 192.0.2.10/24") from None
    if found.ip.is_unspecified or not found.network.prefixlen or "%" in first:
        raise statement.error("a host address with a prefix length of at least 1")
    options: dict[str, str] = {}
    rest = iter(words)
    for word in rest:
        if word not in (*_WITH_VALUE, *_FLAGS):
            raise statement.error(
                f"one address per line, and an option such as dev, label or scope instead of '{word}'"
            )
        options[word] = next(rest, "") if word in _WITH_VALUE else ""
        if word in _WITH_VALUE and not options[word]:
            raise statement.error(f"a value after {word}")
    if "dev" in options:
        options["dev"] = interface(statement, options["dev"])
    return Address(statement.place, str(found.ip), found.network.prefixlen, options)


def _without_tracking_options(statement: Statement) -> list[str]:
    words = [word for word in statement.words if word != "no_track"]
    if "track_group" in words:
        del words[words.index("track_group") : words.index("track_group") + 2]
    if not words or any(re.search(r"[\s;$]", word) or not word for word in words):
        raise statement.error("arguments in the syntax of ip(8)")
    return words


def _network(statement: Statement, word: str) -> str:
    try:
        return _DEFAULTS.get(word) or str(ipaddress.ip_network(word, strict=False))
    except ValueError:
        raise statement.error(f"a network such as 192.0.2.0/24 instead of '{word}'") from None


def route(statement: Statement) -> str:
    """Convert a keepalived route to the syntax of the `routing` agent.

    The keywords `gw` and `or`, and the position of the destination, are normalised.
    """
    words = _without_tracking_options(statement)
    begin = [word for word in (*_VERBS, "inet6") if word in words]
    rest = iter(word for word in words if word not in (*_VERBS, "inet", "inet6"))
    target: list[str] = []
    options: list[str] = []
    others: list[str] = []
    destination = ""
    for word in rest:
        if word in _ROUTE_TYPES and not destination:
            target.append(word)
        elif not destination and (word == "to" or word in _DEFAULTS or word[0].isdigit() or ":" in word):
            destination = "" if word == "to" else _network(statement, word)
        elif word == "or":
            others.append(next(rest, ""))
        elif destination or word in _ROUTE_FLAGS:
            options.append("via" if word == "gw" else word)
        else:
            options += ["via" if word == "gw" else word, next(rest, "")]
    if not destination or not all((*options, *others)) or (others and "via" not in options[:-1]):
        raise statement.error("a route such as 192.0.2.0/24 via 198.51.100.1 dev eth0")
    if others:
        others.insert(0, _pop_option(options, "via"))
        device = ["dev", _pop_option(options, "dev")] if "dev" in options[:-1] else []
        options += [word for gateway in others for word in ("nexthop", "via", gateway, *device)]
    return " ".join([*begin, *target, destination, *options])


def _pop_option(words: list[str], keyword: str) -> str:
    at = words.index(keyword)
    del words[at]
    return words.pop(at)


def rule(statement: Statement) -> str:
    """Convert a routing rule to the syntax of the `routing` agent."""
    words = [{"ip_proto": "ipproto"}.get(word, word) for word in _without_tracking_options(statement) if word != "inet"]
    for keyword, value in zip(words, [*words[1:], ""], strict=True):
        if keyword in ("from", "to"):
            _network(statement, value)
    return " ".join(sorted(words, key=lambda word: word != "inet6"))


def has_preference(statement: Statement) -> bool:
    """Return whether a routing rule has an explicit preference."""
    return any(word in _PREFERENCE for word in statement.words)
