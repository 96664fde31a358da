"""The worker process that answers one expensive query or dry run for `crmd.serving.xpath_query_process`."""

from __future__ import annotations

import os
import sys

import msgspec

from cib.access.acls import Subject
from cib.document import Document
from cib.errors import CibError
from cib.operations import read
from cib.requests import Request
from crmd.serving import dry_runs
from ipc.system.process_priority import reset_priority

NICENESS = 10
DRY_RUN = "--dry-run"
"""Selects a dry run. Without it the input is a `Query`. A running controller of 1.2 starts this worker too."""


class Query(msgspec.Struct, frozen=True):
    """A query, the CIB to run it on, and the ACL subject (formatted by `cib.access.acls.Subject`)."""

    query: Request
    user: str
    document: bytes


class QueryResult(msgspec.Struct, frozen=True):
    """The XML that a query matched, or an error if `rc` is not 0."""

    xml: bytes = b""
    rc: int = 0
    text: str = ""
    details: tuple[str, ...] = ()


def answer(question: Query) -> QueryResult:
    """Run a query and return its result or error."""
    try:
        return QueryResult(read(Document.from_bytes(question.document), question.query, Subject.of(question.user)))
    except CibError as error:
        return QueryResult(rc=error.rc, text=error.text, details=error.details)


def main() -> None:
    """Read a CIB query or dry run from standard input, perform it, and write the result to standard output."""
    reset_priority()
    os.nice(NICENESS)
    data = sys.stdin.buffer.read()
    result: msgspec.Struct
    if DRY_RUN in sys.argv[1:]:
        result = dry_runs.answer(msgspec.msgpack.decode(data, type=dry_runs.DryRun))
    else:
        result = answer(msgspec.msgpack.decode(data, type=Query))
    sys.stdout.buffer.write(msgspec.msgpack.encode(result))
    sys.stdout.buffer.flush()
    os._exit(0)  # Skip freeing the document.


if __name__ == "__main__":
    main()
