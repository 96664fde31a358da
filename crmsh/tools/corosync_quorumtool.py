"""`corosync-quorumtool`: quorum and votes, in the form in which monitoring, `pcs` and crmsh read them."""

from __future__ import annotations

import sys
import time

from crmd.client import Client
from crmsh.caller.frame import Tool, ToolCall, run
from crmsh.caller.opening import acting_user
from crmsh.tools.live_elements import elements_at
from crmsh.tools.messaging import ask_heartbeat
from crmsh.tools.real_corosync import hand_over
from heartbeat.messages import Status
from host.health.links import votes_needed
from ipc import exit_codes
from manage.ground.failure import Failure
from manage.ground.options import REQUIRED, Option
from manage.status.blocks import when

_CONFIGURED = "votes are counted from the nodes that are configured"
TOOL = Tool(
    "corosync-quorumtool",
    "quorum and the votes of nodes, as Corosync's tool tells them",
    (
        Option("status", ("-s",), "print whether there is quorum, and why (default); exit code 2: there is none"),
        Option("list", ("-l",), "print the members"),
        Option("parsable", ("-p",), "with the column that programs expect; exit code 1 without quorum"),
        Option("hexadecimal", ("-H",), "print ids of nodes as hexadecimal numbers"),
        Option("order", ("-o",), "order the members by name (n) or by id", REQUIRED, "a|n|i"),
        Option("all", ("-a",), "accepted: nodes have one name"),
        Option("monitor", ("-m",), ""),
        Option("votes", ("-v",), "", REQUIRED, "VOTES"),
        Option("nodeid", ("-n",), "", REQUIRED, "ID"),
        Option("expected", ("-e",), "", REQUIRED, "VOTES"),
        Option("force", ("-f",), ""),
        Option("version", ("-V", "--version"), "print the version"),
        Option("verbose", ("--verbose",), "accepted"),
        Option("help", ("-h", "--help"), "this text"),
    ),
    formats=("text",),
    refused={
        "monitor": "'crm_mon' follows the changes",
        "votes": "each node has one vote",
        "nodeid": "each node has one vote",
        "expected": _CONFIGURED,
        "force": "an arbiter is left out by its line in ha.cf",
    },
)
_NO_QUORUM, _NO_QUORUM_PARSABLE = 2, 1


def main(argv: list[str] | None = None) -> int:
    """Run the tool; returns the exit code."""
    hand_over(TOOL.name, argv)
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given = call.given
    status = ask_heartbeat(exit_codes.ERROR)
    if status is None:
        raise Failure(exit_codes.ERROR, "heartbeat does not run on this machine, or does not answer")
    ids = node_ids()
    if not given.has("list") or given.has("status"):
        call.say(_quorum(status, ids.get(status.node, "0")))
    call.say(_members(call, status, ids))
    if status.quorum.quorate or (given.has("list") and not given.has("status")):
        return exit_codes.OK
    return _NO_QUORUM_PARSABLE if given.has("parsable") and not given.has("status") else _NO_QUORUM


def node_ids() -> dict[str, str]:
    """The ids of the nodes by their names."""
    with Client.connect(user=acting_user()) as client:
        nodes = elements_at(client, "/cib/configuration/nodes/node", "node", no_children=True)
    return {node.get("uname", ""): node.get("id", "") for node in nodes}


def _quorum(status: Status, own_id: str) -> str:
    quorum, view = status.quorum, status.view
    two = quorum.basis == "two_node"
    flags = [word for word, holds in (("2Node", two), ("Quorate", quorum.quorate)) if holds]
    return _block("Quorum information", {
        "Date": when(int(time.time())),
        "Quorum provider": "pacekeeper",
        "Nodes": len(view.members) if view else 0,
        "Node ID": own_id,
        "Ring ID": f"{own_id}.{view.number if view else 0}",
        "Quorate": "Yes" if quorum.quorate else "No",
    }) + _block("Votequorum information", {
        "Expected votes": quorum.expected,
        "Highest expected": quorum.expected,
        "Total votes": quorum.votes,
        "Quorum": f"{votes_needed(quorum)}{'' if quorum.quorate else ' Activity blocked'}",
        "Flags": " ".join(flags),
    })  # fmt: skip


def _members(call: ToolCall, status: Status, ids: dict[str, str]) -> str:
    given = call.given
    names = list(status.view.names) if status.view else []
    if given.get("order") != "n":
        names.sort(key=lambda name: (len(ids.get(name, "")), ids.get(name, "")))
    column = "   Qdevice" if given.has("parsable") else ""
    lines = [f"    Nodeid      Votes{column} Name"]
    for name in names:
        own = " (local)" if name == status.node else ""
        shown = ids.get(name, "0")
        if given.has("hexadecimal") and shown.isdecimal():
            shown = f"{int(shown):#010x}"
        lines.append(f"{shown:>10} {1:>10}{'        NR' if column else ''} {name}{own}")
    return _title("Membership information") + "".join(f"{line}\n" for line in lines)


def _block(title: str, values: dict[str, object]) -> str:
    return _title(title) + "".join(f"{name + ':':<17} {value}\n" for name, value in values.items()) + "\n"


def _title(text: str) -> str:
    return f"{text}\n{'-' * len(text)}\n"


if __name__ == "__main__":
    sys.exit(main())
