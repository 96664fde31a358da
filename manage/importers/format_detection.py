"""Select an importer by file content. The file name is ignored, because copies can have any name."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from msgspec import Struct

from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers.cman import importer as cman
from manage.importers.keepalived import importer as keepalived
from manage.importers.proposal import NotImported, Place, Proposal, Source


class Format(Struct, frozen=True):
    """An importable file format, with functions that detect it and convert a set of files."""

    name: str
    recognises: Callable[[bytes], bool]
    propose: Callable[[Sequence[Source], WorkingCopy], Proposal]


FORMATS = (
    Format("cluster.conf", cman.recognises, cman.propose),
    Format("keepalived.conf", keepalived.recognises, keepalived.propose),
)
"""The supported formats. The first match wins."""


def propose(sources: Sequence[Source], copy: WorkingCopy) -> Proposal:
    """Detect the format of the files to import, and return the configuration proposed for them. Raises NotImported."""
    first = _format_of(sources[0])
    for source in sources[1:]:
        if (other := _format_of(source)) is not first:
            mixed = f"this is a {other.name}, but {sources[0].name} is a {first.name}: import them separately"
            raise NotImported((Place(source.name), mixed))
    return first.propose(sources, copy)


def _format_of(source: Source) -> Format:
    for known in FORMATS:
        if known.recognises(source.data):
            return known
    if not source.data.strip():
        raise NotImported((Place(source.name), "the file is empty"))
    if re.search(rb"(?m)^cluster:", source.data) and b"node_count" in source.data:
        raise NotImported(
            (
                Place(source.name),
                "this is an OCFS2 cluster.conf, which defines no services: expected cman's XML cluster.conf",
            )
        )
    expected = " or a ".join(known.name for known in FORMATS)
    raise NotImported(
        (Place(source.name), f"expected a {expected} (for crm syntax or a CIB, use 'crm configure load')")
    )
