"""`corosync-quorumtool` for the native stack, with the output that monitoring, pcs and crmsh parse."""

from __future__ import annotations

import sys
import time
from ipaddress import ip_address

from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.tools.corosync_emulation import StackSnapshot, changes, query_stack
from crmsh.tools.corosync_passthrough import exec_real_tool
from heartbeat.messages import Status
from ipc import exit_codes
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.common.option_parser import REQUIRED, Option
from manage.health.node_checks.link_status import votes_needed
from manage.state.status.text_layout import format_timestamp

TOOL = Tool(
    "corosync-quorumtool",
    "show quorum and votes in Corosync's format",
    (
        Option("status", ("-s",), "print the quorum status (default); exit with 2 without quorum"),
        Option("list", ("-l",), "print the members"),
        Option("parsable", ("-p",), "machine-readable output; exit with 1 without quorum"),
        Option("hexadecimal", ("-H",), "print node ids in hexadecimal"),
        Option("addresses", ("-i",), "print addresses instead of names"),
        Option("all", ("-a",), "with -i: print the addresses of all links"),
        Option("order", ("-o",), "order the members by address (a), name (n) or id (default)", REQUIRED, "a|n|i"),
        Option("monitor", ("-m",), "print the status after each change, until interrupted"),
        Option(
            "votes", ("-v",), "accepted only if VOTES is 1, because every node always has one vote", REQUIRED, "VOTES"
        ),
        Option("nodeid", ("-n",), "the node id for -v", REQUIRED, "ID"),
        Option(
            "expected",
            ("-e",),
            "accepted only if VOTES equals the current number of expected votes, which this tool cannot change",
            REQUIRED,
            "VOTES",
        ),
        Option("force", ("-f",), ""),
        Option("version", ("-V", "--version"), "print the version"),
        Option("verbose", ("--verbose",), "ignored"),
        Option("help", ("-h", "--help"), "show this help"),
    ),
    formats=("text",),
    refused={"force": "to remove an arbiter, delete its line from ha.cf"},
)
_NO_QUORUM, _NO_QUORUM_PARSABLE = 2, 1


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    exec_real_tool(TOOL.name, argv)
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given = call.given
    if given.has("expected") or given.has("votes"):
        _confirm_votes(call, query_stack())
        return exit_codes.OK
    if given.has("monitor"):
        for seen in changes():
            _print_status(call, seen)
            sys.stdout.flush()
    seen = query_stack()
    _print_status(call, seen)
    if seen.status.quorum.quorate or (given.has("list") and not given.has("status")):
        return exit_codes.OK
    return _NO_QUORUM_PARSABLE if given.has("parsable") and not given.has("status") else _NO_QUORUM


def _print_status(call: ToolCall, seen: StackSnapshot) -> None:
    if not call.given.has("list") or call.given.has("status"):
        call.print_text(_quorum(seen.status, seen.own_id))
    call.print_text(_members(call, seen))


def _confirm_votes(call: ToolCall, seen: StackSnapshot) -> None:
    """Handle a request to set votes or expected votes.

    Reject it unless the value equals the current one, because lowering the expected votes could cause split brain.
    """
    given, expected = call.given, seen.status.quorum.expected
    if given.has("nodeid"):
        seen.name_of(given.get("nodeid"))
    if given.has("votes") and _votes(given.get("votes")) != 1:
        raise Failure(exit_codes.UNIMPLEMENTED, "votes cannot be changed: each node has one vote")
    if given.has("expected") and _votes(given.get("expected")) != expected:
        text = f"{expected} votes are expected, one per node; to lower this number, run 'crm cluster remove NODE'"
        raise Failure(exit_codes.UNIMPLEMENTED, text)


def _votes(text: str) -> int:
    if not (text.isascii() and text.isdecimal() and len(text) < 10):
        raise Failure(exit_codes.ERROR, f"'{text}' is not a valid number of votes")
    return int(text)


def _quorum(status: Status, own_id: str) -> str:
    quorum, view = status.quorum, status.view
    two = quorum.basis == "two_node"
    flags = [word for word, holds in (("2Node", two), ("Quorate", quorum.quorate)) if holds]
    return _block("Quorum information", {
        "Date": format_timestamp(int(time.time())),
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


def _members(call: ToolCall, seen: StackSnapshot) -> str:
    given, status, ids, names = call.given, seen.status, seen.ids, seen.members
    if given.get("order") == "n":
        names.sort()
    elif given.get("order") == "a":
        names.sort(key=lambda name: [ip_address(each).packed for each in seen.addresses(name)])
    column = "   Qdevice" if given.has("parsable") else ""
    lines = [f"    Nodeid      Votes{column} Name"]
    for name in names:
        own = " (local)" if name == status.node else ""
        shown = ids.get(name, "0")
        if given.has("hexadecimal") and is_number(shown):
            shown = f"{int(shown):#010x}"
        addresses = seen.addresses(name)[: None if given.has("all") else 1] if given.has("addresses") else []
        lines.append(f"{shown:>10} {1:>10}{'        NR' if column else ''} {','.join(addresses) or name}{own}")
    return _title("Membership information") + "".join(f"{line}\n" for line in lines)


def _block(title: str, values: dict[str, object]) -> str:
    return _title(title) + "".join(f"{name + ':':<17} {value}\n" for name, value in values.items()) + "\n"


def _title(text: str) -> str:
    return f"{text}\n{'-' * len(text)}\n"
