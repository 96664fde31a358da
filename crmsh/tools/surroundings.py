"""What a controller runs when `crm cluster health` asks its node to look around: a line of JSON for each sight."""

from __future__ import annotations

import signal
import sys

import msgspec

from host.health.surroundings import look_around
from manage.backend import LiveBackend, own_name

SECONDS_MAX = 20
"""A disk that hangs must not keep the others' answers from being told."""


def main() -> None:
    """Each line is written at once, so that it counts whatever comes after it."""
    signal.alarm(SECONDS_MAX)
    backend = LiveBackend()
    for sight in look_around(backend.read, own_name(backend)):
        sys.stdout.buffer.write(msgspec.json.encode(sight) + b"\n")
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    main()
