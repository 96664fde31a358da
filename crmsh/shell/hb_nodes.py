"""Classic Heartbeat's `hb_addnode` and `hb_delnode`, implemented with `crm cluster add` and `remove`.

Source: the manual pages hb_addnode(1) and hb_delnode(1).
"""

from __future__ import annotations

import sys

from crmsh.caller.frame import Tool, ToolCall, run
from crmsh.caller.opening import live_backend
from crmsh.shell import crm
from ipc import exit_codes
from manage.actions.other_nodes import known_nodes
from manage.ground.failure import Failure

ADD = Tool(
    "hb_addnode",
    "invite machines to become nodes of the cluster",
    (),
    usage="NODE ...",
    formats=("text",),
    words=True,
    notes="""
It prints for each the line that is to be typed there, as 'crm cluster add' does: with that the machine gets the
cluster's files, and joins. Where one of the names is a node already, none is invited.
""",
)
DELETE = Tool(
    "hb_delnode",
    "take nodes out of the cluster for good",
    (),
    usage="NODE ...",
    formats=("text",),
    words=True,
    notes="""
Run it on a node that stays. Where one of the names is no node, or resources run there, none is removed.
'crm cluster remove' does the same, and asks before.
""",
)


def main_add(argv: list[str] | None = None) -> int:
    """Run `hb_addnode`."""
    return run(ADD, argv, _add)


def main_delete(argv: list[str] | None = None) -> int:
    """Run `hb_delnode`."""
    return run(DELETE, argv, _delete)


def _add(call: ToolCall) -> int:
    names = _names(call)
    if known := [name for name in known_nodes(live_backend()) if name in names]:
        raise Failure(exit_codes.ERROR, f"{', '.join(known)} can't be added: there is such a node already")
    return max(crm.main(["cluster", "add", name]) for name in names)


def _delete(call: ToolCall) -> int:
    return crm.main(["cluster", "remove", "-y", *_names(call)])


def _names(call: ToolCall) -> list[str]:
    if not call.given.words:
        raise Failure(exit_codes.ERROR, f"which node? usage: {call.tool.name} NODE ...")
    return call.given.words


if __name__ == "__main__":
    sys.exit(main_delete())
