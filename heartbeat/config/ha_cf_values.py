"""Parsers for the values in ha.cf: durations, numbers, names, devices and addresses."""

import re
from ipaddress import IPv6Address

from heartbeat.ip_addresses import is_link_local, on_device, parsed, without_zone, zone_of
from ipc.log.syslog import FACILITIES
from ipc.time_units import Milliseconds

DURATION_FORM = "seconds such as 2 or 0.5, or with a unit: 1500ms, 2s, 1m"

_DURATION = re.compile(r"(\d{1,9}|\d{0,9}\.\d{1,6})([a-z]*)", re.ASCII)
_MICROSECONDS = {
    "": 1_000_000,
    "us": 1,
    "usec": 1,
    "ms": 1000,
    "msec": 1000,
    "s": 1_000_000,
    "sec": 1_000_000,
    "m": 60_000_000,
    "min": 60_000_000,
    "h": 3_600_000_000,
    "hr": 3_600_000_000,
}
_NAME = re.compile(r"[A-Za-z0-9_](?:[A-Za-z0-9._-]{0,253}[A-Za-z0-9_])?", re.ASCII)
_TRUE = frozenset({"true", "on", "yes", "y", "1"})
_FALSE = frozenset({"false", "off", "no", "n", "0"})


class BadValue(ValueError):
    """A value in ha.cf is invalid. `expected` describes the valid values."""

    def __init__(self, value: str, expected: str) -> None:
        super().__init__(f"{value!r}; expected {expected}")
        self.value = value
        self.expected = expected


def duration(word: str, at_least: int = 1) -> Milliseconds:
    """Parse a duration such as `2`, `0.5` or `1500ms` into milliseconds. The default unit is seconds.

    Raises BadValue if it is malformed, shorter than `at_least` milliseconds or longer than a day.
    """
    match = _DURATION.fullmatch(word.lower())
    if match is None or match[2] not in _MICROSECONDS:
        raise BadValue(word, DURATION_FORM)
    whole, _, fraction = match[1].partition(".")
    micro = int(whole or "0") * 1_000_000 + int(fraction.ljust(6, "0") or "0")
    milliseconds = micro * _MICROSECONDS[match[2]] // 1_000_000 // 1000
    if not at_least <= milliseconds <= 86_400_000:
        raise BadValue(word, f"a duration from {at_least}ms to 24h")
    return Milliseconds(milliseconds)


def whole_number(word: str, low: int, high: int) -> int:
    """Parse a decimal integer from `low` to `high` inclusive. Raises BadValue."""
    if not (word.isascii() and word.isdigit() and len(word) <= 9 and low <= int(word) <= high):
        raise BadValue(word, f"a whole number from {low} to {high}")
    return int(word)


def boolean(word: str) -> bool:
    """Parse a boolean such as `on` or `no`, ignoring case. Raises BadValue."""
    if word.lower() in _TRUE:
        return True
    if word.lower() in _FALSE:
        return False
    raise BadValue(word, "on or off (or true, yes, y, 1; false, no, n, 0)")


def node_name(word: str) -> str:
    """Validate and return a node name. Raises BadValue."""
    if _NAME.fullmatch(word) is None:
        raise BadValue(word, "a node name as `uname -n` prints it (letters, digits, dots, dashes)")
    return word


def device(word: str) -> str:
    """Validate the syntax of a network interface name. Its existence is checked at startup. Raises BadValue."""
    if not 1 <= len(word) <= 15 or "/" in word or word in (".", "..") or not word.isascii() or not word.isprintable():
        raise BadValue(word, "the name of a network interface such as eth0")
    return word


def host(word: str) -> str:
    """Parse a unicast address or host name.

    An IPv6 link-local address may have an interface suffix, such as `%eth0`. Raises BadValue.
    """
    address = parsed(word)
    if address is None:
        looks_like_number = word.replace(".", "").isdigit()
        if looks_like_number or _NAME.fullmatch(word) is None:
            raise BadValue(word, "an IPv4 address such as 10.0.0.2, an IPv6 address such as fd00::2, or a host name")
        return word
    if isinstance(address, IPv6Address) and address.ipv4_mapped:
        raise BadValue(word, f"the plain IPv4 address {address.ipv4_mapped}")
    # Reserved IPv6 addresses are allowed, because they include the NAT64 prefix (RFC 6052).
    if address.is_multicast or address.is_unspecified or (address.version == 4 and address.is_reserved):
        raise BadValue(word, f"an IPv{address.version} unicast address")
    if "%" not in word:
        return str(address)
    if not is_link_local(word):
        raise BadValue(word, f"{address}: only a link-local address (fe80::…) can have an interface suffix")
    try:
        return on_device(str(address), device(zone_of(word)))
    except BadValue as error:
        raise BadValue(word, f"'%' followed by {error.expected}") from None


def host_anywhere(word: str) -> str:
    """Parse an address or host name for which no interface is given separately.

    An IPv6 link-local address must therefore have an interface suffix, such as `%eth0`. Raises BadValue.
    """
    found = host(word)
    if is_link_local(found) and not zone_of(found):
        raise BadValue(word, f"a link-local address with its interface, such as {found}%eth0")
    return found


def host_on(word: str, interface: str) -> str:
    """Parse the address or host name of a peer that is reached through `interface`.

    Return it without any interface suffix, such as `%eth0`. Raises BadValue.
    """
    found = host(word)
    if zone_of(found) not in ("", interface):
        raise BadValue(
            word,
            f"the address {without_zone(found)} without a suffix, because this line already specifies the "
            f"interface {interface}",
        )
    return without_zone(found)


def multicast_group(word: str) -> str:
    """Parse a multicast address whose scope extends beyond the local machine. Raises BadValue."""
    address = None if "%" in word else parsed(word)
    if address is None or not address.is_multicast:
        raise BadValue(
            word, "a multicast address from 224.0.0.0 to 239.255.255.255, or an IPv6 group such as ff12::694"
        )
    if isinstance(address, IPv6Address) and address.packed[1] & 0x0F < 2:
        raise BadValue(
            word, "a multicast group with link-local or wider scope (fourth digit at least 2), such as ff12::694"
        )
    return str(address)


def absolute_path(word: str) -> str:
    """Validate and return an absolute file path. Raises BadValue."""
    if not word.startswith("/") or "\0" in word:
        raise BadValue(word, "an absolute path such as /var/log/ha-log")
    if word.endswith("/"):
        raise BadValue(word, "the path of a file, not of a directory")
    return word


def facility(word: str) -> str | None:
    """Parse a syslog facility, returning None for `none`. Raises BadValue."""
    name = word.lower()
    if name == "none":
        return None
    if name not in FACILITIES:
        raise BadValue(word, "a syslog facility such as local0 or daemon, or none")
    return name
