"""`crm_node`: names, ids and membership of nodes."""

from __future__ import annotations

import os

import msgspec

from crmd.client import Client
from crmd.messages import ClusterState
from crmsh.invocation.cib_selection import acting_user, open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run, unexpected_arguments
from crmsh.tools.crm_node_state import read_carriers, read_state
from crmsh.tools.xpath_queries import elements_at
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.common.option_parser import REQUIRED, Option, UsageError
from manage.resources.operations.cleanup_targets import remove_node_everywhere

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
        Option(
            "state",
            ("--state",),
            "print the membership and these comma-separated node attributes and properties as JSON",
            REQUIRED,
            "NAMES",
        ),
        Option(
            "carriers",
            ("--carriers",),
            "print as JSON whether up to eight other members have a carrier for this IP address",
            REQUIRED,
            "ADDRESS[%INTERFACE]",
        ),
        Option("remove", ("-R", "--remove"), "remove a node from the cluster (requires --force)", REQUIRED, "NAME"),
        Option("force", ("-f", "--force"), "confirm --remove"),
        Option("cluster", ("-C", "--corosync"), "ignored: ha.cf selects the cluster stack"),
        Option("quiet", ("-Q", "--quiet"), "ignored: the output is always minimal"),
    ),
    words=True,
)
COMMANDS = ("name", "cluster-id", "list", "partition", "quorum", "name-for-id", "state", "carriers", "remove")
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
    if command != "remove":
        call.warn_ignored(given.words)
    # Agents often ask for the local node name. The executor provides it in the environment, which saves a query.
    own = os.environ.get("OCF_RESKEY_CRM_meta_on_node", "") if command == "name" else ""  # noqa: SIM112
    if own and not call.as_xml:
        call.print_text(f"{own}\n")
        return 0
    if command == "remove":
        return _remove(call)
    with Client.connect(user=acting_user()) as client:
        if command == "state":
            call.write(msgspec.json.encode(read_state(client, given.get("state").split(","))).decode() + "\n")
            return 0
        if command == "carriers":
            call.write(msgspec.json.encode(read_carriers(client, given.get("carriers"))).decode() + "\n")
            return 0
        state = client.state()
        if command == "quorum":
            call.root.add("cluster-info", quorum=state.quorate)
            call.print_text(f"{int(state.quorate)}\n")
        elif command in ("name", "partition") and not call.as_xml:
            call.print_text(f"{state.node if command == 'name' else ' '.join(state.members)}\n")
        else:
            _from_nodes(command, call, client, state, own or state.node)
    return 0


def _from_nodes(command: str, call: ToolCall, client: Client, state: ClusterState, own: str) -> None:
    wanted = call.given.get("name-for-id")
    entries = elements_at(client, "/cib/configuration/nodes/node", "node", no_children=True)
    of_ring = {name: str(number) for name, number in state.node_ids}
    ids = {node.get("uname", ""): of_ring.get(node.get("uname", ""), node.get("id", "")) for node in entries}
    if command in ("list", "partition"):
        voters = [node.get("uname", "") for node in entries if node.get("type") != "remote"]
        _print_nodes(
            call, {name: ids.get(name, "") for name in (voters if command == "list" else state.members)}, state
        )
        return
    if command == "name-for-id":
        own = next((name for name in ids if wanted in (ids[name], name)), "")
    if own not in ids and command != "name":
        raise Failure(NO_SUCH, f"{f'Node {wanted}' if wanted else 'This node'} is not known to the cluster")
    call.root.add("node-info", nodeid=_numeric(ids.get(own, "")), uname=own)
    call.print_text(f"{ids[own] if command == 'cluster-id' else own}\n")


def _print_nodes(call: ToolCall, ids: dict[str, str], state: ClusterState) -> None:
    if not ids:
        return
    listed = call.root.add("nodes")
    for name, identifier in ids.items():
        condition = "member" if name in state.members else "lost"
        listed.add("node", id=_numeric(identifier), name=name, state=condition)
        call.print_text(f"{identifier} {name} {condition}\n")


def _numeric(identifier: str) -> str:
    """Return a node id for XML output, whose schema requires a number. As in Pacemaker, 0 means that there is none."""
    return identifier if is_number(identifier) else "0"


def _remove(call: ToolCall) -> int:
    name = call.given.get("remove")
    if call.given.words:
        raise unexpected_arguments(call.given.words)  # a user who names two nodes would assume that both were removed
    if not call.given.has("force"):
        raise Failure(UNSAFE, "The supplied command is considered dangerous: use --force to proceed")
    remove_node_everywhere(open_backend(), name, force=True)
    return 0
