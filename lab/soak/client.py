"""A client that writes numbered rows, and notes each one that the database acknowledged.

usage: python -m lab.soak.client insert HOST FILE    until ended; a line `NUMBER TIME` for each row
       python -m lab.soak.client missing HOST FILE   the noted rows that the database does not have, one a line

TIME is in seconds of CLOCK_BOOTTIME. `missing` waits up to 30 s for the database; exit code 1: it did not answer.
"""

import contextlib
import sys
import time
from pathlib import Path

from lab.namespaces.lab import boottime
from lab.soak.postgres import PostgresError, PostgresSession

PAUSE_S = 0.03
PATIENCE_S = 2.0
"""For one row: then the client connects anew."""
CHECK_S = 30.0


def insert(host: str, acknowledged: Path) -> None:
    """Write rows for ever. No number is used twice: whether a row without an answer was kept is not known."""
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


def noted(acknowledged: Path) -> list[tuple[int, float]]:
    """Number and time of each acknowledged row; a line that is being written is left out."""
    lines = acknowledged.read_text().splitlines(keepends=True)
    return [(int(line.split()[0]), float(line.split()[1])) for line in lines if line.endswith("\n")]


def missing(host: str, acknowledged: Path) -> list[int]:
    """The rows that are lost. Raises OSError or Refused when the database does not answer."""
    wanted = {number for number, _ in noted(acknowledged)}
    deadline = time.monotonic() + CHECK_S
    while True:
        try:
            with contextlib.closing(PostgresSession(host, CHECK_S)) as connection:
                kept = {int(row[0]) for row in connection.query("select number from rows")}
            return sorted(wanted - kept)
        except (OSError, PostgresError):
            if time.monotonic() > deadline:
                raise
            time.sleep(PAUSE_S)


def main() -> int:
    """Do what the first word says."""
    what, host, path = sys.argv[1:]
    if what == "insert":
        insert(host, Path(path))
    try:
        sys.stdout.write("".join(f"{number}\n" for number in missing(host, Path(path))))
    except (OSError, PostgresError) as error:
        sys.stderr.write(f"the database does not answer: {error}\n")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
