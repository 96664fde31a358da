"""The helper process of `heartbeat.cluster_queries`. It prints trial reload results or restart risks as JSON."""

from __future__ import annotations

import sys

import msgspec

from crmd.client import Client
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.nodes.restarting.cluster_facts import gather, member_trials
from manage.nodes.restarting.risks import restart_risks


def main(subject: str) -> int:
    """Query the cluster on behalf of the `heartbeat` command, print the result as JSON and return the exit code.

    If `subject` is "restart", list the risks of restarting this node. Otherwise, report whether each member could
    reload its configuration files. On failure, print an error message instead.
    """
    answer: object
    try:
        with Client.connect(NodeDirectories.from_environment()) as client:
            if subject == "restart":
                answer = restart_risks(gather(client), [client.state().node], with_corosync=False)
            else:
                answer = member_trials(client)
    except Failure as error:
        sys.stderr.write(f"{error.text}\n")
        return error.rc
    sys.stdout.buffer.write(msgspec.json.encode(answer))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
