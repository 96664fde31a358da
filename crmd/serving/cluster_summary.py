"""Summarises a large cluster for clients that would need many seconds and gigabytes to parse its CIB."""

from __future__ import annotations

import msgspec

from cib.document import Document
from crmd.messages import AskOutline, Outline
from pengine.wire import Seen

HISTORIES_MIN = 96_000
"""The product of nodes and primitives from which a cluster is large. Its CIB is then about 64 MiB."""


def outline(request: AskOutline, document: Document, seen: Seen | None) -> Outline:
    """Return the summary that the console shows for a large cluster instead of loading the full CIB.

    `seen` holds the latest state of each service, which may not be known yet.
    """
    if seen is None or _count(document, "nodes", "node") * _count(document, "resources", "primitive") < HISTORIES_MIN:
        return Outline(request.id, "")
    stamp = f"{document.version} {seen.state}"
    if stamp == request.known:
        return Outline(request.id, stamp)
    xml = document.to_outline_bytes(with_resources=request.with_resources)
    return Outline(request.id, stamp, xml, msgspec.msgpack.encode(seen.services), seen.state, request.with_resources)


def _count(document: Document, section: str, tag: str) -> int:
    found = document.section(section)
    return sum(1 for _ in found.iter(tag)) if found is not None else 0
