"""`python -m crmsh.tools.members_settings`: what the members' ha.cf say of all that has to be alike, as JSON.

`heartbeat check` compares its own file with that. It asks here because only the controller reaches the others.
"""

from __future__ import annotations

import json
import sys

from crmd.client import Client, ClientError
from ipc.directories import NodeDirectories


def main() -> int:
    """Print the values by node and directive, or why they are not known."""
    try:
        with Client.connect(NodeDirectories.from_environment()) as client:
            members = client.change_files(None, trial=True).members if client.state().dc else ()
    except ClientError as error:
        sys.stderr.write(f"{error.text}\n")
        return error.rc
    json.dump({each.node: {one.name: one.in_file for one in each.taken.settings} for each in members}, sys.stdout)
    return 0


if __name__ == "__main__":
    sys.exit(main())
