"""Entry point of `pacekeeper-remoted`, the remote node daemon. Its directories come from the environment."""

from __future__ import annotations

import argparse
import os
import sys

from crmd.remote_access.machines import DEFAULT_PORT
from ipc.digits import is_number
from ipc.directories import NodeDirectories
from remoted import after_exit
from remoted.daemon import run

PORT_VARIABLE = "PCMK_remote_port"


def main(argv: list[str] | None = None) -> int:
    """Run the daemon until SIGTERM and return its exit code."""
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
    parser.add_argument(
        "--after-exit",
        action="store_true",
        help="used by systemd: stop the services if fencing is off and the daemon has ended without stopping them",
    )
    options, directories = parser.parse_args(argv), NodeDirectories.from_environment()
    return after_exit.run(directories) if options.after_exit else run(directories, options.port)


def _port(text: str) -> int:
    if not (is_number(text) and 0 < int(text) < 1 << 16):
        raise argparse.ArgumentTypeError(f"'{text}' is no port: give a number from 1 to 65535")
    return int(text)


if __name__ == "__main__":
    sys.exit(main())
