"""Removes a secret's value from archived CIBs after it has moved from the configuration to a file on the nodes.

The documents are processed as text, because there can be hundreds and nothing else in them may change.
"""

from __future__ import annotations

import re

from ipc.access.secret_files import MARK

_MARK = f'"{MARK}"'.encode()
_PAIR = re.compile(rb"<nvpair\b(?:\s+[\w:.-]+\s*=\s*(?:\"[^\"]*\"|'[^']*'))*\s*/?>")
_ATTRIBUTE = re.compile(rb"\s(id|name|value)\s*=\s*(?:\"([^\"]*)\"|'([^']*)')")

Pair = tuple[bytes, bytes]
"""Id and name of an nvpair."""


def secret_pairs(document: bytes) -> frozenset[Pair]:
    """Return the nvpairs of a document whose values are stored in secret files."""
    found = set()
    place = document.find(_MARK)
    while place >= 0:
        attributes = _attributes(document, document.rfind(b"<", 0, place))
        if attributes.get(b"value") == MARK.encode():
            found.add((attributes.get(b"id", b""), attributes.get(b"name", b"")))
        place = document.find(_MARK, place + 1)
    return frozenset(found)


def _attributes(document: bytes, start: int) -> dict[bytes, bytes]:
    """Return the id, name and value of the nvpair at offset `start`, or an empty dict for any other element."""
    pair = _PAIR.match(document, start)
    if pair is None:
        return {}
    return {found[1]: found[2] if found[2] is not None else found[3] for found in _ATTRIBUTE.finditer(pair[0])}


def redact_secrets(document: bytes, pairs: frozenset[Pair]) -> bytes:
    """Return the document with the values of the given nvpairs replaced by the secret placeholder."""
    for identifier, name in sorted(pairs):
        place = document.find(identifier)
        while place >= 0:
            start = document.rfind(b"<", 0, place)
            attributes = _attributes(document, start)
            is_meant = (attributes.get(b"id"), attributes.get(b"name")) == (identifier, name)
            if is_meant and attributes.get(b"value", MARK.encode()) != MARK.encode():
                document = document[:start] + _marked(document, start)
                place = start  # The replacement shifted all later offsets.
            place = document.find(identifier, place + 1)
    return document


def _marked(document: bytes, start: int) -> bytes:
    """Return the XML from offset `start` onwards, with the first `value` attribute set to the placeholder that stands
    for a secret.
    """
    value = next(found for found in _ATTRIBUTE.finditer(document, start) if found[1] == b"value")
    return document[start : value.start()] + b" value=" + _MARK + document[value.end() :]
