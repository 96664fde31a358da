"""Nodes, their addresses and times in ha.cf, with everything else in the file as somebody wrote it."""

import re
from collections.abc import Collection, Iterable, Mapping

from heartbeat.addresses import common_bits, is_ipv6, parsed, plain

_REMARK = re.compile(r"#|-{5,}")
"""Where the values of a line end; see `heartbeat.config.ha_cf`."""
_UCAST = ("ucast", "ucast6")
_NEAR_BITS = 8
"""Addresses of one network have at least so many in common."""


class CannotChange(ValueError):
    """The file has no place for the change; the message says what was expected there."""


def without_node(text: str, node: str, addresses: Collection[str] = (), own: Iterable[tuple[str, str]] = ()) -> str:
    """The file without a node: its name in `node` lines, the `stonith_host` lines of devices that only it reaches, and
    the `ucast` lines with its name or one of its addresses.

    The last line of a link stays, since the next node is put behind it: with this machine's address, where `own` has
    that of the device (pairs).
    """
    lines = [_without(line, node) for line in _lines(text)]
    leaving = [node, *map(plain, addresses)]
    here = {(device, is_ipv6(address)): address for device, address in own}
    links: dict[tuple[str, str, bool], list[int]] = {}
    for index, device, port in _ucast_lines(lines):
        is_name = parsed(_words(lines[index])[2]) is None
        ipv6 = _says_ipv6(lines[index]) or (is_name and (device, True) in here and (device, False) not in here)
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
    """The place of each, its device and its port."""
    found, port = [], ""
    for index, (directive, *values) in enumerate(map(_words, lines)):
        if directive == "udpport":
            port = " ".join(values)
        elif directive in _UCAST and len(values) == 2:
            found.append((index, values[0], port))
    return found


def _address(line: str) -> str:
    """Of a `ucast` line, however it is written."""
    return plain(_words(line)[2])


def _says_ipv6(line: str) -> bool:
    return _words(line)[0] == "ucast6" or is_ipv6(_address(line))


def _with_address(line: str, address: str) -> str:
    """A `ucast` line with another address, and all else as it was."""
    return re.sub(r"^(\s*\S+\s+\S+\s+)" + re.escape(_words(line)[2]), lambda found: found[1] + address, line)


def with_node(text: str, node: str, addresses: Iterable[tuple[str, str]]) -> str:
    """The file with a node, and with its address on each device (pairs) whose links are `ucast`.

    Raises CannotChange.
    """
    lines = _lines(text)
    named = [index for index, line in enumerate(lines) if _words(line)[0] == "node"]
    if not named:
        raise CannotChange("there is no node line to put another one behind")
    if not any(_is_named(node, _words(lines[index])[1:]) for index in named):
        _insert(lines, named[-1], f"node {node}")
    for device, address in addresses:
        _add_address(lines, _device_here(lines, address) or device, address)
    return "".join(lines)


def with_moved_address(text: str, old: str, new: str) -> str:
    """The file with another address in the place of one in its `ucast` lines. Raises CannotChange."""
    lines = _lines(text)
    found = {index: _address(lines[index]) for index, _, _ in _ucast_lines(lines)}
    if plain(old) not in found.values() and plain(new) not in found.values():
        raise CannotChange(f"no ucast line has the address {old}")
    if parsed(old) is not None and parsed(new) is not None and is_ipv6(old) != is_ipv6(new):
        raise CannotChange(f"{old} and {new} are not on one link; expected two IPv4 or two IPv6 addresses")
    for index, address in found.items():
        if address == plain(old):
            lines[index] = _with_address(lines[index], plain(new))
    return "".join(lines)


def with_times(text: str, times: Mapping[str, int]) -> str:
    """The file with these directives, in milliseconds. A new one goes behind the last of them that is there."""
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
    """The file without their lines."""
    return "".join(line for line in _lines(text) if _words(line)[0] not in names)


def _device_here(lines: list[str], address: str) -> str:
    """The device whose peers are nearest to an address, as each machine has names of its own; empty where none is."""
    near: dict[str, int] = {}
    for index, device, _ in _ucast_lines(lines):
        near[device] = max(near.get(device, 0), common_bits(_address(lines[index]), address))
    best = [device for device, bits in near.items() if bits == max(near.values())]
    return best[0] if len(best) == 1 and near[best[0]] >= _NEAR_BITS else ""


def _add_address(lines: list[str], device: str, address: str) -> None:
    """Behind the last of the device's links of its family; of those with another port behind the last of each port."""
    found = _ucast_lines(lines)
    ports = {index: port for index, its, port in found if its == device}
    if not ports:
        known = ", ".join(dict.fromkeys(its for _, its, _ in found)) or "none"
        raise CannotChange(f"{device} has no ucast line; expected a device that has one: {known}")
    places = [index for index in ports if _says_ipv6(lines[index]) == is_ipv6(address)]
    if not places and is_ipv6(address):
        places = [index for index in ports if parsed(_address(lines[index])) is None]
    if not places:
        raise CannotChange(f"{device} has no ucast line of the family of {address}; expected one, as on the others")
    last = {ports[index]: index for index in places}
    has = {ports[index] for index in places if _address(lines[index]) == plain(address)}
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
    """The directive as it is known, and its values."""
    directive, *values = _REMARK.split(line, maxsplit=1)[0].split() or [""]
    directive = directive.lower().replace("-", "_")
    if directive == "node":
        values = [name for value in values for name in value.split(",") if name]
    return [directive, *values]


def _is_named(node: str, names: Iterable[str]) -> bool:
    """Whether a node is among these names: upper and lower case are the same, since no two nodes differ by them."""
    return node.lower() in [name.lower() for name in names]


def _without(line: str, node: str) -> str:
    values = _REMARK.split(line, maxsplit=1)[0]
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
