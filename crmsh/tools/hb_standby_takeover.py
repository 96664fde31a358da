"""Classic Heartbeat's `hb_standby` and `hb_takeover`, which move resources from or to this node.

Source: the manual pages hb_standby(1) and hb_takeover(1).
"""

from __future__ import annotations

import time
from collections.abc import Callable

from crmsh.invocation.cib_selection import live_backend, open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.cib_backend import own_name
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.heartbeat_takeover import Share, give_away, held_resources, take_over

Move = Callable[[WorkingCopy, Share, str], list[str]]

SHARES: dict[str, Share] = {"all": "all", "local": "local", "foreign": "foreign", "failback": "foreign"}
_USAGE = "[all|foreign|local|failback]"
_NOTES = """
Resources to move:
  all                   all resources (default)
  local                 resources that are running on their preferred node
  foreign, failback     resources that prefer a different node

The command does not wait for the move: use 'crm_mon' to follow it. The resources can still fail over afterwards.
To remove the resulting constraint, run 'crm resource clear NAME'.
"""


def _tool(name: str, summary: str) -> Tool:
    return Tool(name, summary, (), usage=_USAGE, formats=("text",), words=True, notes=_NOTES)


STANDBY = _tool("hb_standby", "move this node's resources to another node")
TAKEOVER = _tool("hb_takeover", "move other nodes' resources to this node")


def main_standby(argv: list[str] | None = None) -> int:
    """Run `hb_standby`."""
    return run(STANDBY, argv, lambda call: _move(call, give_away, is_told=True))


def main_takeover(argv: list[str] | None = None) -> int:
    """Run `hb_takeover`."""
    return run(TAKEOVER, argv, lambda call: _move(call, take_over, is_told=False))


def share_held() -> str:
    """Return which resources run on this node, in classic Heartbeat's terms: all, local, foreign or none.

    Raise BackendError on error.
    """
    backend = live_backend()
    return held_resources(read_copy(backend), own_name(backend))


def _move(call: ToolCall, change: Move, *, is_told: bool) -> int:
    words = call.given.words or ["all"]
    if len(words) > 1 or words[0] not in SHARES:
        raise Failure(exit_codes.ERROR, f"invalid argument '{' '.join(words)}': expected {_USAGE}")
    backend = open_backend()
    here = own_name(backend)
    edit(backend, lambda copy: change(copy, SHARES[words[0]], here))
    if is_told:
        call.print_text(f"{time.strftime('%b %d %H:%M:%S')} Going standby [{words[0]}].\n")
    return exit_codes.OK
