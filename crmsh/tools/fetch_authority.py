"""Fetch the certificates for remote nodes from another member.

The controller runs this module if the member was offline when the first remote node was added.
"""

from __future__ import annotations

import sys

from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.cib_backend import LiveBackend
from manage.nodes.joining.ca_distribution import fetch


def main() -> int:
    """Copy the TLS certificates that this node needs to connect to remote nodes.

    They are fetched from another cluster member. Return 0 if this node now has them.
    """
    try:
        members = LiveBackend().client().state().members
        return exit_codes.OK if fetch(NodeDirectories.from_environment().config, members) else exit_codes.NO_SUCH
    except (Failure, OSError) as error:
        sys.stderr.write(f"could not fetch the certificates for remote nodes: {error}\n")
        return exit_codes.ERROR


if __name__ == "__main__":
    sys.exit(main())
