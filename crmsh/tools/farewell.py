"""Stops this machine's node for good: the messaging layer runs it where others have taken this node out."""

from __future__ import annotations

import sys
from contextlib import suppress

from host.joining import service
from host.joining.node_removal import leave_for_good
from ipc.directories import NodeDirectories
from manage.ground.failure import Failure


def main() -> int:
    """What goes wrong is told where the daemons write."""
    # Before the stop, which is all that the others wait for: the machine may be rebooted right after it.
    with suppress(Failure):
        service.enable(wanted=False)
    try:
        leave_for_good(NodeDirectories.from_environment())
    except (Failure, OSError) as error:
        details = error.details if isinstance(error, Failure) else ()
        sys.stderr.write("".join(f"{line}\n" for line in (f"this node could not leave for good: {error}", *details)))
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
