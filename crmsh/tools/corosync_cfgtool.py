"""`corosync-cfgtool`: the links between the nodes, in the form in which monitoring reads them."""

from __future__ import annotations

import sys

from crmsh.caller.frame import Tool, ToolCall, run
from crmsh.tools.corosync_quorumtool import node_ids
from crmsh.tools.messaging import ask_heartbeat
from crmsh.tools.real_corosync import hand_over
from host.health.links import rings
from ipc import exit_codes
from manage.ground.failure import Failure
from manage.ground.options import REQUIRED, Option, UsageError

TOOL = Tool(
    "corosync-cfgtool",
    "the links between the nodes, as Corosync's tool tells them",
    (
        Option("status", ("-s",), "print the state of this node's links; exit code 1: one is faulty"),
        Option("brief", ("-b",), "accepted"),
        Option("reload", ("-R",), ""),
        Option("kill", ("-k",), "", REQUIRED, "ID"),
        Option("shutdown", ("-H",), ""),
        Option("reopen", ("-r", "-L"), ""),
        Option("version", ("-V", "--version"), "print the version"),
        Option("verbose", ("--verbose",), "accepted"),
        Option("help", ("-h", "--help"), "this text"),
    ),
    formats=("text",),
    refused={
        "reload": "use 'heartbeat reload' on each node",
        "kill": "use 'stonith_admin --reboot NODE'",
        "shutdown": "use 'heartbeat stop'",
        "reopen": "links are opened anew by themselves",
    },
)
_FAULTY = 1


def main(argv: list[str] | None = None) -> int:
    """Run the tool; returns the exit code."""
    hand_over(TOOL.name, argv)
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    if not call.given.has("status"):
        raise UsageError("say what is wanted: -s prints the links")
    status = ask_heartbeat(exit_codes.ERROR)
    if status is None:
        raise Failure(exit_codes.ERROR, "heartbeat does not run on this machine, or does not answer")
    call.say(f"Local node ID {node_ids().get(status.node, '0')}\n")
    found = rings(status)
    for number, ring in enumerate(found):
        address, names = ring.address, ring.silent
        state = f"FAULTY: nothing is heard of {', '.join(names)}" if names else "active with no faults"
        # Corosync has no blanks before the tabs, without which ha_cluster_exporter finds no link.
        call.say(f"RING ID {number}\n\tid \t= {address}\n\tstatus \t= ring {number} {state}\n")
    return _FAULTY if any(ring.silent for ring in found) else exit_codes.OK


if __name__ == "__main__":
    sys.exit(main())
