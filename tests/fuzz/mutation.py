"""Structure-aware mutations. Random byte changes rarely get past the XML or msgpack parser."""

import re
from contextlib import suppress
from copy import deepcopy
from random import Random

import msgspec
from lxml import etree

WORDS = (
    "", " ", "0", "-1", "1.5", "1e999", "nan", "inf", "-INFINITY", "4294967296", "9" * 20, "9" * 5000, "²", "٣", "ß",
    "\x00", "\x1b", "\x85", "\u2028", "\ufffe", '"', "'", "\\", "%s", "{0}", "$x", "*", "(", "[", "..", "/", ":",
    "=", "#", "İ", "a" * 300, "true", "0001-01-01", "9999-12-31 23:59:59", "P99999999Y", "n1", "text", "text-1",
    "\r", "\n", "\t", "../..", ")", "{", "+",
)  # fmt: skip
VALUES = (None, True, -1, 0, 1 << 31, (1 << 63) - 1, -(1 << 63), 1e308, b"", b"<a/>", [], {})
_WORD = re.compile(rb"[\w.]+|[^\w\s]")


def mutated(data: bytes, other: bytes, chance: Random) -> bytes:
    """`other`: a seed, from which parts are taken."""
    if chance.random() < 0.04:
        return _swollen(data, chance)
    with suppress(ValueError, TypeError, OverflowError, IndexError, RecursionError, etree.XMLSyntaxError):
        if data.startswith(b"<"):
            return _of_xml(data, other, chance)
        for codec in (msgspec.json, msgspec.msgpack):
            with suppress(msgspec.DecodeError):
                return codec.encode(_of_value(codec.decode(data), chance))
    return _of_text(data, other, chance)


def _swollen(data: bytes, chance: Random) -> bytes:
    """With something very often, or very deep: neither comes of small steps, which reach no new branch."""
    times = chance.choice((40, 300, 3000))
    if chance.random() < 0.7:
        start, end = chance.choice([each.span() for each in _WORD.finditer(data)] or [(0, 0)])
        end += chance.choice((0, 0, 1, 2, chance.randrange(40)))
        return data[:start] + data[start:end] * min(times, 12_000 // (end - start + 1)) + data[end:]
    return deepened(data, times)


def deepened(data: bytes, times: int, *, in_body: bool = False) -> bytes:
    """A message with one more field, as of a later version, in which lists are nested so many times."""
    if data.startswith(b"{"):
        return b'{"later":' + b"[" * times + b"]" * times + b"," + data[1:]
    if data and 0x80 <= data[0] < 0x8F:  # a map of msgpack
        return bytes([data[0] + 1]) + b"\xa5later" + b"\x91" * times + b"\0" + data[1:]
    if data and 0x90 <= data[0] < 0x9F:  # an array
        return bytes([data[0] + 1]) + data[1:] + b"\x91" * times + b"\0"
    head, gap, body = data.partition(b"\n\n")
    return head + gap + deepened(body, times, in_body=True) if body and not in_body else data


def _of_text(data: bytes, other: bytes, chance: Random) -> bytes:
    if chance.random() < 0.3:
        lines = data.split(b"\n")
        at = chance.randrange(len(lines))
        lines[at : at + chance.randrange(2)] = [chance.choice(other.split(b"\n"))] * chance.randrange(2)
        return b"\n".join(lines)
    start, end = chance.choice([each.span() for each in _WORD.finditer(data)] or [(0, 0)])
    word = chance.choice(WORDS).encode() if chance.random() < 0.5 else chance.choice(_WORD.findall(other) or [b""])
    return data[:start] + word + data[chance.choice((start, end, end)) :]


def _of_xml(data: bytes, other: bytes, chance: Random) -> bytes:
    parser = etree.XMLParser(resolve_entities=False)
    root = etree.fromstring(data, parser)
    element, donors = chance.choice([*root.iter("*")]), [*etree.fromstring(other, parser).iter("*")]
    match chance.randrange(8):
        case 0 if element is not root:
            element.getparent().remove(element)
        case 1:
            element.append(deepcopy(chance.choice(donors)))
        case 2:
            del element.attrib[chance.choice(element.keys())]
        case 3:
            element.set(*chance.choice(chance.choice(donors).items()))
        case 4 | 5:
            name = chance.choice(element.keys())
            element.set(name, chance.choice([each.get(name) for each in donors if name in each.attrib]))
        case _:
            element.set(chance.choice(element.keys()), chance.choice(WORDS))
    return etree.tostring(root)


def _of_value(value: object, chance: Random) -> object:
    if isinstance(value, list | dict) and value and chance.random() < 0.9:
        key = chance.choice(list(value) if isinstance(value, dict) else range(len(value)))
        value[key] = _of_value(value[key], chance)
        return value
    if isinstance(value, bytes) and value.startswith(b"<"):
        return _of_xml(value, value, chance)
    if isinstance(value, bytes) and chance.random() < 0.7:
        return _of_text(value, value, chance)
    if isinstance(value, str) and chance.random() < 0.4:
        return _of_text(value.encode(), value.encode(), chance).decode()
    return chance.choice(WORDS if isinstance(value, str) and chance.random() < 0.9 else VALUES)
