"""`corosync-cpgtool` for the native stack: show the membership as a single process group."""

from __future__ import annotations

from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.tools.corosync_emulation import query_stack
from crmsh.tools.corosync_passthrough import exec_real_tool
from ipc import exit_codes
from manage.common.option_parser import REQUIRED, Option

TOOL = Tool(
    "corosync-cpgtool",
    "show the members as a Corosync process group",
    (
        Option("delimiter", ("-d",), "print one line per member, with this field delimiter", REQUIRED, "CHARACTER"),
        Option("names", ("-n",), "print only the name of the process group"),
        Option("plain", ("-e",), "ignored: the group name needs no escaping"),
        Option("version", ("-V", "--version"), "print the version"),
        Option("verbose", ("--verbose",), "ignored"),
        Option("help", ("-h", "--help"), "show this help"),
    ),
    formats=("text",),
    notes="\nThe process ids of other nodes are not known and are shown as 0.\n",
)
_GROUP = "pacekeeper"


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    exec_real_tool(TOOL.name, argv)
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    seen, between = query_stack(), call.given.get("delimiter")[:1]
    if call.given.has("names"):
        call.print_text(f"{_GROUP}\n")
        return exit_codes.OK
    call.print_text(
        f"GRP_NAME{between}PID{between}NODEID\n" if between else f"Group Name\t{'PID':>10}\t{'Node ID':>10}\n"
    )
    call.print_text("" if between else f"{_GROUP}\n")
    for name in seen.members:
        process, identity = seen.status.pid if name == seen.status.node else 0, seen.ids.get(name, "0")
        if between:
            call.print_text(f"{_GROUP}{between}{process}{between}{identity}\n")
        else:
            call.print_text(f"\t\t{process:>10}\t{identity:>10} ({' '.join(seen.addresses(name)) or name})\n")
    return exit_codes.OK
