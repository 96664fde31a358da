"""Stop and disable this node permanently. The messaging layer runs this module after the node has been removed."""

from __future__ import annotations

import sys
from contextlib import suppress

from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.nodes.joining import node_service_control
from manage.nodes.joining.node_removal import leave_cluster


def main() -> int:
    """Leave the cluster and return the exit code. Errors go to standard error, which is the daemon log."""
    # Disable the service first. The other nodes wait only for the stop, and a reboot may follow immediately.
    with suppress(Failure):
        node_service_control.enable(wanted=False)
    try:
        leave_cluster(NodeDirectories.from_environment())
    except (Failure, OSError) as error:
        details = error.details if isinstance(error, Failure) else ()
        sys.stderr.write(
            "".join(
                f"{line}\n"
                for line in (f"this node could not complete its removal from the cluster: {error}", *details)
            )
        )
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
