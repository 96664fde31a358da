"""`pacekeeper-remoted`: the daemon of a machine that only runs services. Directories come from the environment."""

from __future__ import annotations

import argparse
import os
import sys

from crmd.remote_access.machines import DEFAULT_PORT
from ipc.digits import is_number
from ipc.directories import NodeDirectories
from remoted.daemon import run

PORT_VARIABLE = "PCMK_remote_port"


def main(argv: list[str] | None = None) -> int:
    """Run until SIGTERM; the exit code."""
    parser = argparse.ArgumentParser(
        prog="pacekeeper-remoted",
        description="Run the services that a cluster puts on this machine. On SIGTERM they are moved away first.",
    )
    parser.add_argument(
        "--port",
        type=_port,
        default=os.environ.get(PORT_VARIABLE) or str(DEFAULT_PORT),
        help=f"the TCP port to which the cluster's nodes connect (default: {PORT_VARIABLE}, else {DEFAULT_PORT})",
    )
    return run(NodeDirectories.from_environment(), parser.parse_args(argv).port)


def _port(text: str) -> int:
    if not (is_number(text) and 0 < int(text) < 1 << 16):
        raise argparse.ArgumentTypeError(f"'{text}' is no port: give a number from 1 to 65535")
    return int(text)


if __name__ == "__main__":
    sys.exit(main())
