"""Whether a node is a member, in the words that programs look for in `cibadmin`'s answers.

Pacemaker wrote `true` and `online` before 2.1.7, and writes since when it is so today, as we do. Programs that know
times know the words too; older ones, such as DRBD's fence handlers and rabbitmq-cluster, know the words alone.
"""

from __future__ import annotations

from cib.document import Document
from cib.editing.query import query
from cib.requests import Request
from cib.tree.xml import Element

_MEMBER, _ONLINE = "in_ccm", "crmd"


def put_words(answer: Element) -> None:
    """Write the words in the place of the times. How long a node has been waited for stays: the policy engine, which
    may be given the answer, acts by it."""
    for state in answer.iter("node_state"):
        since, online = state.get(_MEMBER), state.get(_ONLINE)
        if since is not None and since.isdigit() and (since == "0" or online != "0"):
            state.set(_MEMBER, str(since != "0").lower())
        if online is not None and online.isdigit():
            state.set(_ONLINE, "offline" if online == "0" else "online")


def is_about_words(asked: Request) -> bool:
    """Whether the XPath may depend on them, so that only a document that has them can be searched."""
    return _MEMBER in asked.xpath or f"@{_ONLINE}" in asked.xpath


def search(data: bytes, asked: Request) -> bytes:
    """Answer a query by a cluster's whole document. Raises CibError."""
    document = Document.from_bytes(data, "the CIB")
    put_words(document.root)
    return query(document, asked)
