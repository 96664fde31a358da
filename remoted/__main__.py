"""Entry point of `pacekeeper-remoted`, the remote node daemon. Its directories come from the environment."""

from __future__ import annotations

import argparse
import os
import sys

from crmd.remote_access.remote_node_certificates import DEFAULT_PORT
from ipc import exit_codes, node_options
from ipc.files.node_directories import NodeDirectories
from ipc.text.integer_parsing import is_number
from remoted import crash_cleanup
from remoted.daemon import run

PORT_VARIABLE = "PCMK_remote_port"
ADDRESS_VARIABLE = "PCMK_remote_address"


def main(argv: list[str] | None = None) -> int:
    """Run the daemon until SIGTERM and return its exit code."""
    parser = argparse.ArgumentParser(
        prog="pacekeeper-remoted",
        description="Run this machine as a remote node, which runs cluster resources but does not vote or store the "
        "configuration. The daemon runs in the foreground and is normally started by "
        "pacekeeper-remoted.service. On SIGTERM, it waits for the cluster to move its resources away "
        "and then exits. SIGHUP reopens the log file. For setup instructions, see 'crm help manual "
        "remote-nodes'.",
    )
    parser.add_argument(
        "--port",
        type=_port,
        default=os.environ.get(PORT_VARIABLE) or str(DEFAULT_PORT),
        help=f"TCP port on which to accept connections from cluster nodes (default: ${PORT_VARIABLE}, or "
        f"{DEFAULT_PORT} if that is not set)",
    )
    parser.add_argument(
        "--address",
        default=os.environ.get(ADDRESS_VARIABLE, ""),
        help=f"IP address or host name on which to accept connections (default: ${ADDRESS_VARIABLE}, or all "
        "addresses if that is not set)",
    )
    parser.add_argument(
        "--after-exit",
        action="store_true",
        help="used by systemd: if fencing is disabled, stop any resources that a crashed daemon left running",
    )
    options, directories = parser.parse_args(argv), NodeDirectories.from_environment()
    if options.after_exit:
        return crash_cleanup.run(directories)
    if errors := node_options.option_errors(os.environ):
        sys.stderr.writelines(f"pacekeeper-remoted: {error}\n" for error in errors)
        return exit_codes.CONFIG
    return run(directories, options.port, options.address)


def _port(text: str) -> int:
    if not (is_number(text) and 0 < int(text) < 1 << 16):
        raise argparse.ArgumentTypeError(f"'{text}' is not a valid port: expected a number from 1 to 65535")
    return int(text)


if __name__ == "__main__":
    sys.exit(main())
