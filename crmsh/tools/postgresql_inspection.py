"""Answers a replication query about one PostgreSQL instance on this host. Input and output are JSON."""

from __future__ import annotations

import sys

import msgspec

from ipc.transport.safe_decoding import from_json
from manage.replication.postgresql import PostgresQuery, query_postgresql


def main() -> None:
    """Report the replication state of a local PostgreSQL instance.

    Read the query from standard input and write the result to standard output, both as JSON.
    """
    try:
        query = from_json(sys.stdin.buffer.read(), PostgresQuery)
    except msgspec.MsgspecError as error:
        sys.exit(f"invalid replication query: {error}")
    sys.stdout.buffer.write(msgspec.json.encode(query_postgresql(query)))


if __name__ == "__main__":
    main()
