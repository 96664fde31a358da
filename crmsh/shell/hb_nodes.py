"""Classic Heartbeat's `hb_addnode` and `hb_delnode`, implemented with `crm cluster add` and `remove`.

Source: the manual pages hb_addnode(1) and hb_delnode(1).
"""

from __future__ import annotations

from crmsh.invocation.cib_selection import live_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.shell import crm
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import known_nodes

ADD = Tool(
    "hb_addnode",
    "invite machines to become nodes of the cluster",
    (),
    usage="NODE ...",
    formats=("text",),
    words=True,
    notes="""
Like 'crm cluster add', this prints a join command for each NODE. Run that command on the new machine to copy the
cluster's files and join. If any NODE is already a cluster node, no machine is invited.
""",
)
DELETE = Tool(
    "hb_delnode",
    "remove nodes from the cluster permanently",
    (),
    usage="NODE ...",
    formats=("text",),
    words=True,
    notes="""
Run this on a node that stays in the cluster. The resources of each NODE move to other nodes first.
If any NODE is unknown, or its resources cannot move safely, no node is removed.
'crm cluster remove' does the same, but asks for confirmation.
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
        raise Failure(exit_codes.ERROR, f"cannot add {', '.join(known)}: already in the cluster")
    return max(crm.main(["cluster", "add", name]) for name in names)


def _delete(call: ToolCall) -> int:
    return crm.main(["cluster", "remove", "-y", *_names(call)])


def _names(call: ToolCall) -> list[str]:
    if not call.given.words:
        raise Failure(exit_codes.ERROR, f"no node was given; usage: {call.tool.name} NODE ...")
    return call.given.words
