"""Passes an inspection on to a remote or guest node that the asking member cannot reach. Input and output are JSON."""

from __future__ import annotations

import sys

import msgspec

from crmd.client import ClientError
from crmd.remote_messages import Inspect
from ipc.transport.safe_decoding import from_json
from manage.nodes.remote_execution.node_inspection import inspect_machine
from manage.nodes.remote_execution.remote_node_requests import JoinedMachine


def main() -> None:
    """Ask a remote or guest node to run health checks.

    Read the node and the request from standard input, and write the node's answer to standard output, both as JSON.
    """
    try:
        machine, request = from_json(sys.stdin.buffer.read(), tuple[JoinedMachine, Inspect])
        sys.stdout.buffer.write(msgspec.json.encode(inspect_machine(machine, request)))
    except (msgspec.MsgspecError, ClientError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
