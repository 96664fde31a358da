"""Input and output of the inspection programs, which read a JSON query and print a JSON result."""

import sys
from collections.abc import Callable
from typing import TypeVar

import msgspec

from ipc.transport.safe_decoding import from_json

Query = TypeVar("Query")


def read_query(kind: type[Query], name: str) -> Query:
    """Decode the query on standard input, or exit with an error message that calls it `name`."""
    try:
        return from_json(sys.stdin.buffer.read(), kind)
    except msgspec.MsgspecError as error:
        sys.exit(f"invalid {name}: {error}")


def answer_query(kind: type[Query], name: str, answer: Callable[[Query], object]) -> None:
    """Read a query with `read_query`, and write the result of `answer` to standard output."""
    sys.stdout.buffer.write(msgspec.json.encode(answer(read_query(kind, name))))
