"""`pacekeeper node-name`, which prints the local node's name for scripts and systemd units."""

from __future__ import annotations

import sys

from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from ipc.system.node_name import local_node_name

TOOL = Tool(
    "pacekeeper node-name",
    "print the name of this node",
    (),
    formats=("text",),
    notes="""
This is the name that was stored at setup, or else the host name. If the node is stopped, run the command as root.
""",
)


def main(argv: list[str] | None = None) -> int:
    """Run `pacekeeper node-name`."""
    return run(TOOL, argv, _print_name)


def _print_name(_call: ToolCall) -> int:
    sys.stdout.write(f"{local_node_name()}\n")
    return exit_codes.OK
