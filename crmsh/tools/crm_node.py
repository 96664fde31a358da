"""`crm_node`: names, ids and membership of nodes."""

from __future__ import annotations

import os
import sys

from crmd.client import Client
from crmsh.invocation.cib_selection import acting_user, open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run, unexpected_arguments
from crmsh.tools.xpath_queries import elements_at
from manage.actions.cleanup_targets import remove_node_everywhere
from manage.common.option_parser import REQUIRED, Option, UsageError
from manage.common.tool_error import Failure

TOOL = Tool(
    "crm_node",
    "show node names, ids and membership",
    (
        Option("name", ("-n", "--name"), "print this node's name"),
        Option("cluster-id", ("-i", "--cluster-id"), "print this node's id"),
        Option("list", ("-l", "--list"), "print all nodes: id, name, state"),
        Option("partition", ("-p", "--partition"), "print the members of this node's partition"),
        Option("quorum", ("-q", "--quorum"), "print 1 with quorum, else 0"),
        Option("name-for-id", ("-N", "--name-for-id"), "print the name of the node with this id", REQUIRED, "ID"),
        Option("remove", ("-R", "--remove"), "remove a node from the cluster (requires --force)", REQUIRED, "NAME"),
        Option("force", ("-f", "--force"), "confirm --remove"),
        Option("cluster", ("-C", "--corosync"), "ignored: ha.cf selects the cluster stack"),
        Option("quiet", ("-Q", "--quiet"), "ignored: the output is always minimal"),
    ),
    words=True,
)
COMMANDS = ("name", "cluster-id", "list", "partition", "quorum", "name-for-id", "remove")
NO_SUCH, UNSAFE = 105, 107


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given = call.given
    chosen = [name for name in COMMANDS if given.has(name)]
    if not chosen:
        raise UsageError("Must supply a command option: -n, -i, -l, -p, -q, -N ID or -R NAME")
    command = chosen[-1]
    # Agents often ask for the local node name. The executor provides it in the environment, which saves a query.
    if command == "name" and (name := os.environ.get("OCF_RESKEY_CRM_meta_on_node")):  # noqa: SIM112
        _print_name(call, name)
        return 0
    if command == "remove":
        return _remove(call)
    with Client.connect(user=acting_user()) as client:
        if command in ("list", "name-for-id", "cluster-id"):
            return _from_nodes(command, call, client)
        state = client.state()
        if command == "name":
            _print_name(call, state.node)
        elif command == "quorum":
            if call.as_xml:
                call.root.add("cluster-info", quorum=state.quorate)
            call.print_text(f"{int(state.quorate)}\n")
        else:
            if call.as_xml:
                listed = call.root.add("nodes")
                for member in state.members:
                    listed.add("node", name=member, state="member")
            call.print_text(" ".join(state.members) + "\n")
    return 0


def _print_name(call: ToolCall, name: str) -> None:
    if call.as_xml:
        call.root.add("node-info", uname=name)
    call.print_text(f"{name}\n")


def _from_nodes(command: str, call: ToolCall, client: Client) -> int:
    wanted = call.given.get("name-for-id")
    listed_nodes = elements_at(client, "/cib/configuration/nodes/node", "node", no_children=True)
    state = client.state()
    of_ring = {name: str(number) for name, number in state.node_ids}
    nodes = [(of_ring.get(node.get("uname", ""), node.get("id", "")), node.get("uname", "")) for node in listed_nodes]
    if command == "list":
        listed = call.root.add("nodes") if call.as_xml else None
        remote = {node.get("uname") for node in listed_nodes if node.get("type") == "remote"}
        for identifier, name in (node for node in nodes if node[1] not in remote):
            condition = "member" if name in state.members else "lost"
            if listed is not None:
                listed.add("node", id=identifier, name=name, state=condition)
            call.print_text(f"{identifier} {name} {condition}\n")
        return 0
    if command == "cluster-id":
        found = [node for node in nodes if node[1] == state.node]
    else:
        found = [node for node in nodes if wanted in node]
    if not found:
        raise Failure(NO_SUCH, f"{f'Node {wanted}' if wanted else 'This node'} is not known to the cluster")
    identifier, name = found[0]
    if call.as_xml:
        call.root.add("node-info", nodeid=identifier, uname=name)
    call.print_text(f"{identifier if command == 'cluster-id' else name}\n")
    return 0


def _remove(call: ToolCall) -> int:
    name = call.given.get("remove")
    if call.given.words:
        raise unexpected_arguments(call.given.words)  # a user who names two nodes would assume that both were removed
    if not call.given.has("force"):
        raise Failure(UNSAFE, "The supplied command is considered dangerous: use --force to proceed")
    remove_node_everywhere(open_backend(), name, force=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
