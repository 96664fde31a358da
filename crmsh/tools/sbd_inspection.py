"""The process that reports a member's SBD state. Its input is a JSON list of the fence devices' disks."""

from __future__ import annotations

import sys

import msgspec

from crmd.client import Client
from ipc.transport.safe_decoding import from_json
from manage.fencing.sbd.inspection.sbd_inspection import inspect_locally


def main() -> None:
    """Print the state as JSON."""
    with Client.connect() as client:
        state = inspect_locally(client, from_json(sys.stdin.buffer.read(), list[str]))
    sys.stdout.buffer.write(msgspec.json.encode(state))


if __name__ == "__main__":
    main()
