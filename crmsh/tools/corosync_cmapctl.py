"""`corosync-cmapctl`: the nodes and whether they are there, as `pcs` and scripts ask Corosync for them."""

from __future__ import annotations

import sys

from crmsh.caller.frame import Tool, ToolCall, run
from crmsh.tools.corosync_quorumtool import node_ids
from crmsh.tools.messaging import ask_heartbeat
from crmsh.tools.real_corosync import hand_over
from heartbeat.messages import Status
from ipc import exit_codes
from manage.ground.failure import Failure
from manage.ground.options import REQUIRED, Option

_ONLY_READ = "this cluster is configured by 'crm'"
TOOL = Tool(
    "corosync-cmapctl",
    "what Corosync's tool tells of the nodes",
    (
        Option("get", ("-g",), "print one value", REQUIRED, "KEY"),
        Option("binary", ("-b",), "accepted"),
        Option("set", ("-s",), "", REQUIRED, "KEY"),
        Option("delete", ("-d",), "", REQUIRED, "KEY"),
        Option("delete-prefix", ("-D",), "", REQUIRED, "KEY"),
        Option("load", ("-p",), "", REQUIRED, "FILE"),
        Option("track", ("-t",), "", REQUIRED, "KEY"),
        Option("track-prefix", ("-T",), "", REQUIRED, "KEY"),
        Option("version", ("-V", "--version"), "print the version"),
        Option("verbose", ("--verbose",), "accepted"),
        Option("help", ("-h", "--help"), "this text"),
    ),
    usage="[options] [PREFIX…]",
    words=True,
    formats=("text",),
    refused={
        "set": _ONLY_READ,
        "delete": _ONLY_READ,
        "delete-prefix": _ONLY_READ,
        "load": _ONLY_READ,
        "track": "'crm_mon' follows the changes",
        "track-prefix": "'crm_mon' follows the changes",
    },
)


def main(argv: list[str] | None = None) -> int:
    """Run the tool; returns the exit code."""
    hand_over(TOOL.name, argv)
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    status = ask_heartbeat(exit_codes.ERROR)
    if status is None:
        raise Failure(exit_codes.ERROR, "heartbeat does not run on this machine, or does not answer")
    values = _values(status, node_ids())
    key, prefixes = call.given.get("get"), tuple(call.given.words) or ("",)
    if key and key not in values:
        raise Failure(exit_codes.ERROR, f"there is no key {key}")
    for name, value in values.items():
        if name == key if key else name.startswith(prefixes):
            call.say(f"{name} ({'str' if isinstance(value, str) else 'u32'}) = {value}\n")
    return exit_codes.OK


def _values(status: Status, ids: dict[str, str]) -> dict[str, str | int]:
    """By the keys of corosync-cmapctl(8)."""
    here = set(status.view.names) if status.view else set()
    found: dict[str, str | int] = {}
    for number, (name, identity) in enumerate(ids.items()):
        found[f"nodelist.node.{number}.name"] = name
        found[f"nodelist.node.{number}.nodeid"] = int(identity) if identity.isdecimal() else identity
        found[f"nodelist.node.{number}.ring0_addr"] = name
        found[f"runtime.members.{identity}.status"] = "joined" if name in here else "left"
    if status.quorum.quorate:  # without it the status of heartbeat says what is waited for
        found["runtime.votequorum.wait_for_all_status"] = 0
    return found


if __name__ == "__main__":
    sys.exit(main())
