"""Nodes and their addresses in ha.cf, with everything else in the file as somebody wrote it."""

import re
from collections.abc import Collection, Iterable, Mapping
from ipaddress import AddressValueError, IPv4Address

_REMARK = re.compile(r"#|-{5,}")
"""Where the values of a line end; see `heartbeat.ha_cf`."""
_NEAR_BITS = 8
"""Addresses of one network have at least so many in common."""


class CannotChange(ValueError):
    """The file has no place for the change; the message says what was expected there."""


def without_node(text: str, node: str, addresses: Collection[str] = (), own: Mapping[str, str] | None = None) -> str:
    """The file without a node: its name in `node` lines, the `stonith_host` lines of devices that only it reaches, and
    the `ucast` lines with its name or one of its addresses.

    The last line of a link stays, since the next node is put behind it: with this machine's address, where `own` has
    that of the device.
    """
    lines = [_without(line, node) for line in _lines(text)]
    links: dict[tuple[str, str], list[int]] = {}
    port = ""
    for index, (directive, *values) in enumerate(map(_words, lines)):
        if directive == "udpport":
            port = " ".join(values)
        elif directive == "ucast" and len(values) == 2:
            links.setdefault((values[0], port), []).append(index)
    for (device, _), places in links.items():
        gone = [index for index in places if _is_named(_words(lines[index])[2], [node, *addresses])]
        if gone == places:
            last = gone.pop()
            if here := (own or {}).get(device):
                lines[last] = _with_address(lines[last], here)
        for index in gone:
            lines[index] = ""
    return "".join(lines)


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
    found = [_words(line)[2:3] for line in lines if _words(line)[0] == "ucast"]
    if [old] not in found and [new] not in found:
        raise CannotChange(f"no ucast line has the address {old}")
    for index, line in enumerate(lines):
        if _words(line)[0] == "ucast" and _words(line)[2:3] == [old]:
            lines[index] = _with_address(line, new)
    return "".join(lines)


def _device_here(lines: list[str], address: str) -> str:
    """The device whose peers are nearest to an address, as each machine has names of its own; empty where none is."""
    near: dict[str, int] = {}
    for words in map(_words, lines):
        if words[0] == "ucast" and len(words) == 3:
            near[words[1]] = max(near.get(words[1], 0), _common_bits(words[2], address))
    best = [device for device, bits in near.items() if bits == max(near.values())]
    return best[0] if len(best) == 1 and near[best[0]] >= _NEAR_BITS else ""


def _common_bits(one: str, other: str) -> int:
    """With how many equal bits two addresses begin; 0 where one of them is a name."""
    try:
        return 32 - (int(IPv4Address(one)) ^ int(IPv4Address(other))).bit_length()
    except AddressValueError:
        return 0


def _add_address(lines: list[str], device: str, address: str) -> None:
    """Behind the last of the device's links; of those with another port behind the last of each port."""
    last: dict[str, int] = {}
    has: set[str] = set()
    port = ""
    devices: list[str] = []
    for index, line in enumerate(lines):
        directive, *values = _words(line)
        if directive == "udpport":
            port = " ".join(values)
        elif directive == "ucast" and len(values) == 2:
            devices.append(values[0])
            if values[0] == device:
                last[port] = index
                if values[1] == address:
                    has.add(port)
    if not last:
        known = ", ".join(dict.fromkeys(devices)) or "none"
        raise CannotChange(f"{device} has no ucast line; expected a device that has one: {known}")
    for place in sorted((index for port, index in last.items() if port not in has), reverse=True):
        _insert(lines, place, f"ucast {device} {address}")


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
