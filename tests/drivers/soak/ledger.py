"""The client of the lab's Ledger agent. It writes to every host, so that it reaches a second active instance too.

usage: python -m tests.drivers.soak.ledger FILE PORT HOST...

This appends `NUMBER TIME HOST` to FILE for each acknowledged write
"""

import contextlib
import itertools
import socket
import sys
import threading
import time
from collections.abc import Iterable
from pathlib import Path

from lab.namespaces.lab import boottime
from tests.drivers.soak.client import PATIENCE_S, read_acknowledged

PAUSE_S = 0.25


def write(acknowledged: Path, host: str, port: int, numbers: Iterable[int]) -> None:
    """Offer each number to a host once, and record those that it acknowledges."""
    with acknowledged.open("a", buffering=1) as record:
        for number in numbers:
            with contextlib.suppress(OSError), socket.create_connection((host, port), PATIENCE_S) as connection:
                connection.sendall(f"write {number}\n".encode())
                if connection.recv(16) == b"ok\n":
                    record.write(f"{number} {boottime():.3f} {host}\n")
            time.sleep(PAUSE_S)


def last_host(acknowledged: Path) -> str:
    """Return the address that acknowledged the last write; empty before the first."""
    return "".join(acknowledged.read_text().rpartition("\n")[0].split()[-1:])


def lost_writes(acknowledged: Path, stored: Path) -> list[int]:
    """Return the acknowledged writes that were not stored, or whose slot a later acknowledged write has taken."""
    wanted = {number for number, _ in read_acknowledged(acknowledged)}
    entries = (line.split() for line in stored.read_text().split("\n")[:-1])
    slots = {slot: int(number) for slot, number in entries if int(number) in wanted}
    return sorted(wanted - set(slots.values()))


def main() -> None:
    """Write until the process is killed."""
    path, port, *hosts = sys.argv[1:]
    for first, host in enumerate(hosts):
        threading.Thread(target=write, args=(Path(path), host, int(port), itertools.count(first, len(hosts)))).start()


if __name__ == "__main__":
    main()
