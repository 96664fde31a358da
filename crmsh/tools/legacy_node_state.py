"""Convert the membership timestamps in `cibadmin` output to the legacy values `true` and `online`.

Pacekeeper stores timestamps, as Pacemaker does since 2.1.7. Current programs accept both forms, but older ones, such as
DRBD's fence handlers and rabbitmq-cluster, understand only the legacy values.
"""

from __future__ import annotations

from cib.document import Document
from cib.editing.query import query
from cib.requests import Request
from cib.tree.xml import Element

_MEMBER, _ONLINE = "in_ccm", "crmd"


def convert_timestamps(answer: Element) -> None:
    """Replace the `in_ccm` and `crmd` timestamps in `node_state` elements with legacy values, such as `true` and
    `online`.

    A pending node keeps its timestamp, because the result may later be passed to the scheduler, which needs that
    timestamp.
    """
    for state in answer.iter("node_state"):
        since, online = state.get(_MEMBER), state.get(_ONLINE)
        if since is not None and since.isdigit() and (since == "0" or online != "0"):
            state.set(_MEMBER, str(since != "0").lower())
        if online is not None and online.isdigit():
            state.set(_ONLINE, "offline" if online == "0" else "online")


def needs_conversion(asked: Request) -> bool:
    """Return whether a query's XPath may refer to `in_ccm` or `crmd`.

    Their timestamps must then be converted to the legacy values before the query runs.
    """
    return _MEMBER in asked.xpath or f"@{_ONLINE}" in asked.xpath


def search(data: bytes, asked: Request) -> bytes:
    """Run a query on the whole CIB after converting the `in_ccm` and `crmd` timestamps to the legacy values.

    Raise CibError on failure.
    """
    document = Document.from_bytes(data, "the CIB")
    convert_timestamps(document.root)
    return query(document, asked)
