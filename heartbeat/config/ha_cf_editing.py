"""Edit the nodes, addresses and timeouts in ha.cf, preserving the rest of the file."""

import re
from collections.abc import Collection, Iterable, Mapping

from heartbeat.ip_addresses import canonical_address, common_bits, is_ipv6, parsed

_COMMENT = re.compile(r"#|-{5,}")
"""Matches the start of a comment; see `heartbeat.config.ha_cf`."""
_UCAST = ("ucast", "ucast6")
_NEAR_BITS = 8
"""The shortest common prefix for which two addresses are considered to be on the same network."""


class CannotChange(ValueError):
    """The edit cannot be applied to this file. The message gives the reason."""


def without_node(text: str, node: str, addresses: Collection[str] = (), own: Iterable[tuple[str, str]] = ()) -> str:
    """Return the text of ha.cf with a node removed from the `node`, `stonith_host` and `ucast` lines.

    The last `ucast` line of a link is never deleted, because it marks where the lines for future nodes go. Instead, its
    address is replaced by the local node's address on that link, if known. `own` lists the local (device, address)
    pairs.
    """
    lines = [_without(line, node) for line in _lines(text)]
    leaving = [node, *map(canonical_address, addresses)]
    here = {(device, is_ipv6(address)): address for device, address in own}
    links: dict[tuple[str, str, bool], list[int]] = {}
    for index, device, port in _ucast_lines(lines):
        is_name = parsed(_words(lines[index])[2]) is None
        ipv6 = _is_ipv6_line(lines[index]) or (is_name and (device, True) in here and (device, False) not in here)
        links.setdefault((device, port, ipv6), []).append(index)
    for (device, _, ipv6), places in links.items():
        gone = [index for index in places if _is_named(_address(lines[index]), leaving)]
        if gone == places:
            last = gone.pop()
            if address := here.get((device, ipv6)):
                lines[last] = _with_address(lines[last], address)
        for index in gone:
            lines[index] = ""
    return "".join(lines)


def _ucast_lines(lines: list[str]) -> list[tuple[int, str, str]]:
    """Return the index, device and port of each `ucast` line."""
    found, port = [], ""
    for index, (directive, *values) in enumerate(map(_words, lines)):
        if directive == "udpport":
            port = " ".join(values)
        elif directive in _UCAST and len(values) == 2:
            found.append((index, values[0], port))
    return found


def _address(line: str) -> str:
    """Return the address of a `ucast` line in canonical form."""
    return canonical_address(_words(line)[2])


def _is_ipv6_line(line: str) -> bool:
    return _words(line)[0] == "ucast6" or is_ipv6(_address(line))


def _with_address(line: str, address: str) -> str:
    """Return a `ucast` line with its address replaced."""
    return re.sub(r"^(\s*\S+\s+\S+\s+)" + re.escape(_words(line)[2]), lambda found: found[1] + address, line)


def with_node(text: str, node: str, addresses: Iterable[tuple[str, str]]) -> str:
    """Return the text with a node added, and a `ucast` line for each (device, address) pair. Raises CannotChange."""
    lines = _lines(text)
    named = [index for index, line in enumerate(lines) if _words(line)[0] == "node"]
    if not named:
        raise CannotChange("cannot add the node because the file has no node line")
    if not any(_is_named(node, _words(lines[index])[1:]) for index in named):
        _insert(lines, named[-1], f"node {node}")
    for device, address in addresses:
        _add_address(lines, _device_here(lines, address) or device, address)
    return "".join(lines)


def with_moved_address(text: str, old: str, new: str) -> str:
    """Return the text with an address replaced in all `ucast` lines. Raises CannotChange."""
    lines = _lines(text)
    found = {index: _address(lines[index]) for index, _, _ in _ucast_lines(lines)}
    if canonical_address(old) not in found.values() and canonical_address(new) not in found.values():
        raise CannotChange(f"no ucast line has the address {old}")
    if parsed(old) is not None and parsed(new) is not None and is_ipv6(old) != is_ipv6(new):
        raise CannotChange(f"{old} and {new} have different address families; expected two IPv4 or two IPv6 addresses")
    for index, address in found.items():
        if address == canonical_address(old):
            lines[index] = _with_address(lines[index], canonical_address(new))
    return "".join(lines)


def with_times(text: str, times: Mapping[str, int]) -> str:
    """Return the text with the given timeouts, in milliseconds. New directives are inserted after existing ones."""
    lines = _lines(text)
    for directive, value in times.items():
        word = f"{value}ms" if value % 1000 else str(value // 1000)
        places = [index for index, line in enumerate(lines) if _words(line)[0] == directive]
        for index in places:
            lines[index] = re.sub(r"^(\s*\S+\s+)[^#\r\n]*?(?=\s*(#|-{5,}|$))", rf"\g<1>{word}", lines[index], count=1)
        if not places:
            others = (index for index, line in enumerate(lines) if _words(line)[0] in times)
            _insert(lines, max(others, default=len(lines) - 1), f"{directive} {word}")
    return "".join(lines)


def without_directives(text: str, names: Collection[str]) -> str:
    """Return the text with all lines of the given directives removed."""
    return "".join(line for line in _lines(text) if _words(line)[0] not in names)


def watchdog_of(text: str) -> str:
    """Return the device of the `watchdog` directive, or an empty string."""
    return next(("".join(words[1:2]) for words in map(_words, reversed(_lines(text))) if words[0] == "watchdog"), "")


def with_watchdog(text: str, device: str) -> str:
    """Return the text with `device` as its watchdog. An empty device removes the directive."""
    lines = _lines(without_directives(text, ["watchdog"]))
    if device:
        _insert(lines, len(lines) - 1, f"watchdog {device}")
    return "".join(lines)


def _device_here(lines: list[str], address: str) -> str:
    """Return the local interface through which to reach a new node's `address`, or "" if none is found.

    Choose the interface whose existing `ucast` addresses share the longest prefix with `address`. The new node's own
    interface name cannot be used, because names can differ between nodes.
    """
    near: dict[str, int] = {}
    for index, device, _ in _ucast_lines(lines):
        near[device] = max(near.get(device, 0), common_bits(_address(lines[index]), address))
    best = [device for device, bits in near.items() if bits == max(near.values())]
    return best[0] if len(best) == 1 and near[best[0]] >= _NEAR_BITS else ""


def _add_address(lines: list[str], device: str, address: str) -> None:
    """Add `ucast` lines for `address` to the lines of ha.cf, one for each UDP port in use on `device`.

    Each goes after the last existing line with the same device and address family.
    """
    found = _ucast_lines(lines)
    ports = {index: port for index, its, port in found if its == device}
    if not ports:
        known = ", ".join(dict.fromkeys(its for _, its, _ in found)) or "none"
        raise CannotChange(f"the interface {device} has no ucast line in ha.cf; interfaces with a ucast line: {known}")
    places = [index for index in ports if _is_ipv6_line(lines[index]) == is_ipv6(address)]
    if not places and is_ipv6(address):
        places = [index for index in ports if parsed(_address(lines[index])) is None]
    if not places:
        raise CannotChange(f"cannot add {address}: {device} has no ucast line with the same address family")
    last = {ports[index]: index for index in places}
    has = {ports[index] for index in places if _address(lines[index]) == canonical_address(address)}
    for place in sorted((index for port, index in last.items() if port not in has), reverse=True):
        _insert(lines, place, f"{_words(lines[place])[0]} {device} {address}")


def _insert(lines: list[str], behind: int, line: str) -> None:
    end = "\r\n" if lines[behind].endswith("\r\n") else "\n"
    if not lines[behind].endswith("\n"):
        lines[behind] += end
    lines.insert(behind + 1, line + end)


def _lines(text: str) -> list[str]:
    return [line for line in re.split(r"(?<=\n)", text) if line]


def _words(line: str) -> list[str]:
    """Return the normalised directive name of a line, followed by its values."""
    directive, *values = _COMMENT.split(line, maxsplit=1)[0].split() or [""]
    directive = directive.lower().replace("-", "_")
    if directive == "node":
        values = [name for value in values for name in value.split(",") if name]
    return [directive, *values]


def _is_named(node: str, names: Iterable[str]) -> bool:
    """Return whether `node` is in `names`, ignoring case."""
    return node.lower() in [name.lower() for name in names]


def _without(line: str, node: str) -> str:
    values = _COMMENT.split(line, maxsplit=1)[0]
    match _words(line):
        case ["node", *names] if _is_named(node, names):
            left = [name for name in names if not _is_named(node, [name])]
            if not left:
                return ""
            if "," in values:
                return " ".join([values.split()[0], *left]) + line[len(values.rstrip()) :]
            return re.sub(rf"\s+{re.escape(node)}(?!\S)", "", values, flags=re.IGNORECASE) + line[len(values) :]
        case ["stonith_host", host, *_] if _is_named(node, [host]):
            return ""
    return line
