"""`python -m crmsh.tools.fetch_authority`: a member takes the certificates for remote nodes from another one.

The controller runs it where the configuration has such nodes and this member was off when the first one came.
"""

from __future__ import annotations

import sys

from host.joining.shared_authority import fetch
from ipc import exit_codes
from ipc.directories import NodeDirectories
from manage.backend import LiveBackend
from manage.ground.failure import Failure


def main() -> int:
    """The exit code says whether this node has them now."""
    try:
        members = LiveBackend().client().state().members
        return exit_codes.OK if fetch(NodeDirectories.from_environment().config, members) else exit_codes.NO_SUCH
    except (Failure, OSError) as error:
        sys.stderr.write(f"the certificates for remote nodes were not taken: {error}\n")
        return exit_codes.ERROR


if __name__ == "__main__":
    sys.exit(main())
