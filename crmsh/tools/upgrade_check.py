"""`pacekeeper upgrade-check`, which package scripts and other nodes run to check this node."""

from __future__ import annotations

import sys
import time

from crmsh.invocation.json_output import json_text
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from manage.cib_backend import LiveBackend
from manage.common.option_parser import Option
from manage.installation.upgrade_check.local_check import check_local_upgrade
from manage.installation.upgrade_check.on_nodes import UpgradeFindings, obstacles, require_root
from manage.state.status.display_words import finding_lines

TOOL = Tool(
    "pacekeeper upgrade-check",
    "list what the installed version would stop, move or reject on this running node",
    (Option("json", ("--json",), "print the findings as JSON"),),
    formats=("text",),
    notes="""
The exit status is 1 if the node must not be restarted yet. To check all nodes, run 'crm cluster upgrade-check'.
""",
)


def main(argv: list[str] | None = None) -> int:
    """Run `pacekeeper upgrade-check`."""
    return run(TOOL, argv, _check)


def _check(call: ToolCall) -> int:
    require_root()
    found = check_local_upgrade(LiveBackend())
    lines = finding_lines(found, int(time.time()))
    sys.stdout.write(f"{json_text(UpgradeFindings(found)) if call.given.has('json') else lines}\n")
    return exit_codes.ERROR if obstacles(found) else exit_codes.OK
