"""`pacekeeper reopen-logs`, which logrotate runs after it has renamed the log files."""

from __future__ import annotations

from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from manage.installation.log_rotation import reopen_logs

TOOL = Tool(
    "pacekeeper reopen-logs",
    "make the daemons on this machine reopen their log files",
    (),
    formats=("text",),
    notes="""
Run it after log rotation. Unlike 'heartbeat reload', it does not apply changes in ha.cf or authkeys.
""",
)


def main(argv: list[str] | None = None) -> int:
    """Run `pacekeeper reopen-logs`."""
    return run(TOOL, argv, _reopen)


def _reopen(_call: ToolCall) -> int:
    reopen_logs(NodeDirectories.from_environment())
    return exit_codes.OK
