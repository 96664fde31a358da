"""The types of wizard parameters and their validation."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from ipaddress import IPv4Address
from typing import NamedTuple

from cib.values.scalars import interval_ms_or, is_false, is_true
from ipc.text.address_parsing import parse_address
from ocf.lib.http_client import PageError, read_addresses, read_url

_ID = re.compile(r"[A-Za-z_][\w.-]*", re.ASCII)
_MAPPED = re.compile(r"[\w.-]+", re.ASCII)


class ValueKind(NamedTuple):
    """A parameter type: a description of the valid values, and a function that validates one."""

    expected: str
    accepts: Callable[[str], bool]


def pairs(text: str) -> list[tuple[str, str]]:
    """Parse a map such as `n1:a;n2:b` (the pcmk_host_map format) into (node, value) pairs."""
    return [(node, value) for node, _, value in (item.partition(":") for item in text.replace(";", " ").split())]


def unit_names(text: str) -> list[str]:
    """Split a list of systemd units at commas and spaces."""
    return text.replace(",", " ").split()


def split_paths(text: str) -> list[str]:
    """Split a list of paths, such as the meta attribute `files`, at spaces and commas. A backslash escapes a space."""
    return [each.replace("\\ ", " ") for each in re.findall(r"(?:\\ |[^\s,])+", text)]


def _parses(parse: Callable[[str], object]) -> Callable[[str], bool]:
    def accepts(text: str) -> bool:
        try:
            return bool(parse(text))
        except PageError, ValueError:
            return False

    return accepts


def _is_node_map(text: str) -> bool:
    found = pairs(text)
    return 0 < len(found) == len(dict(found)) and all(node and _MAPPED.fullmatch(value) for node, value in found)


def _are_node_addresses(text: str) -> bool:
    return bool(found := pairs(text)) and all(node and parse_address(value) is not None for node, value in found)


def _are_paths(text: str) -> bool:
    return bool(words := shlex.split(text)) and all(each.startswith("/") for each in words)


def _is_service(text: str) -> bool:
    return bool(_ID.fullmatch(text.removesuffix(":Promoted")))


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdigit()


KINDS = {
    "string": ValueKind("a string", lambda text: True),
    "resource": ValueKind(
        "an ID that starts with a letter and contains only letters, digits, '_', '-' and '.'",
        lambda text: bool(_ID.fullmatch(text)),
    ),
    "node": ValueKind("the name of a node", lambda text: not any(char.isspace() for char in text)),
    "ip_address": ValueKind("an IPv4 or IPv6 address", lambda text: parse_address(text) is not None),
    "ipv4_address": ValueKind("an IPv4 address", lambda text: isinstance(parse_address(text), IPv4Address)),
    "node_map": ValueKind("one NODE:VALUE pair per node, separated by ';'", _is_node_map),
    "service": ValueKind("a resource ID, or the ID of a promotable clone followed by ':Promoted'", _is_service),
    "units": ValueKind("one or more systemd units, separated by commas", _parses(unit_names)),
    "url": ValueKind("an http or https URL", _parses(read_url)),
    "tcp_address": ValueKind("PORT or HOST:PORT, or several separated by commas", _parses(read_addresses)),
    "command": ValueKind("a command and its arguments, with shell quoting", _parses(shlex.split)),
    "integer": ValueKind("a whole number", _is_number),
    "port": ValueKind("a port from 1 to 65535", lambda text: _is_number(text) and 0 < int(text[:6]) < 65536),
    "path": ValueKind("an absolute path", lambda text: text.startswith("/")),
    "paths": ValueKind("absolute paths, separated by spaces", _parses(_are_paths)),
    "size": ValueKind("a size such as 500M or 20G", lambda text: bool(re.fullmatch(r"[1-9][0-9]{0,8}[MGTmgt]", text))),
    "node_addresses": ValueKind("one NODE:ADDRESS pair per node, separated by ';'", _are_node_addresses),
    "time": ValueKind("a duration such as 30s or 5min", lambda text: interval_ms_or(text, -1) >= 0),
    "replication_mode": ValueKind("sync, strict or async", lambda text: text in ("sync", "strict", "async")),
    "boolean": ValueKind("yes or no", lambda text: is_true(text) or is_false(text)),
}


def is_valid(kind: str, text: str) -> bool:
    """Return whether `text` is a valid value of this type. Unprintable characters are never valid."""
    return text.isprintable() and KINDS[kind].accepts(text)
