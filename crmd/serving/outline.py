"""A large cluster at a glance, for who would need many seconds and gigabytes to read its document."""

from __future__ import annotations

import msgspec

from cib.document import Document
from crmd.messages import AskOutline, Outline
from pengine.wire import Seen

HISTORIES_MIN = 96_000
"""Nodes times primitives from which on a cluster is large: its document has some 64 MiB then."""


def outline(request: AskOutline, document: Document, seen: Seen | None) -> Outline:
    """`seen`: the last look at the services; None: there was none yet."""
    if seen is None or _count(document, "nodes", "node") * _count(document, "resources", "primitive") < HISTORIES_MIN:
        return Outline(request.id, "")
    stamp = f"{document.version} {seen.state}"
    if stamp == request.known:
        return Outline(request.id, stamp)
    return Outline(request.id, stamp, document.to_outline_bytes(), msgspec.msgpack.encode(seen.services), seen.state)


def _count(document: Document, section: str, tag: str) -> int:
    found = document.section(section)
    return sum(1 for _ in found.iter(tag)) if found is not None else 0
