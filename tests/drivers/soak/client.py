"""A PostgreSQL client that inserts numbered rows and records each acknowledged one.

usage: python -m tests.drivers.soak.client insert HOST FILE    # append `NUMBER TIME` to FILE for each row, until killed
       python -m tests.drivers.soak.client missing HOST FILE   # print the recorded rows that the database lacks

TIME is in seconds of CLOCK_BOOTTIME. `missing` exits with status 1 if the database does not respond within 30 s.
"""

import contextlib
import sys
import time
from pathlib import Path

from lab.namespaces.lab import boottime
from tests.drivers.soak.postgres import PostgresError, PostgresSession

PAUSE_S = 0.03
PATIENCE_S = 2.0
"""The timeout for one insert, after which the client reconnects."""
CHECK_S = 30.0


def insert(host: str, acknowledged: Path) -> None:
    """Insert rows indefinitely. Numbers are never reused, because an unacknowledged row may have been committed."""
    number = 0
    with acknowledged.open("a", buffering=1) as notes:
        while True:
            with (
                contextlib.suppress(OSError, PostgresError),
                contextlib.closing(PostgresSession(host, PATIENCE_S)) as connection,
            ):
                connection.query("create table if not exists rows (number bigint primary key)")
                while True:
                    number += 1
                    connection.query(f"insert into rows values ({number})")
                    notes.write(f"{number} {boottime():.3f}\n")
                    time.sleep(PAUSE_S)
            time.sleep(PAUSE_S)


def read_acknowledged(acknowledged: Path) -> list[tuple[int, float]]:
    """Return the number and time of each acknowledged row, ignoring an incomplete last line."""
    lines = acknowledged.read_text().splitlines(keepends=True)
    return [(int(line.split()[0]), float(line.split()[1])) for line in lines if line.endswith("\n")]


def missing(host: str, acknowledged: Path) -> list[int]:
    """Return the acknowledged rows that the database lacks. Raises OSError or PostgresError if it is unavailable."""
    wanted = {number for number, _ in read_acknowledged(acknowledged)}
    deadline = time.monotonic() + CHECK_S
    while True:
        try:
            with contextlib.closing(PostgresSession(host, CHECK_S)) as connection:
                kept = {int(row[0]) for row in connection.query("select number from rows")}
            return sorted(wanted - kept)
        except OSError, PostgresError:
            if time.monotonic() > deadline:
                raise
            time.sleep(PAUSE_S)


def main() -> int:
    """Run the `insert` or `missing` subcommand."""
    what, host, path = sys.argv[1:]
    if what == "insert":
        insert(host, Path(path))
    try:
        sys.stdout.write("".join(f"{number}\n" for number in missing(host, Path(path))))
    except (OSError, PostgresError) as error:
        sys.stderr.write(f"the database is not responding: {error}\n")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
