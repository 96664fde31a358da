"""`cl_status`: Heartbeat's status tool, with its original output and exit codes.

Monitoring calls this tool often, so it imports little. Source: cl_status(1) and the output of Heartbeat 3.0.6.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.tools.heartbeat_status import ask_heartbeat
from heartbeat.config.ha_cf import HaConfig, read_ha_cf
from heartbeat.config.ha_cf_directives import IGNORED_WITH_COROSYNC
from heartbeat.messages import Status
from ipc.files.node_directories import NodeDirectories
from ipc.lazy_import import on_demand
from ipc.text.config_file_errors import lines_of
from ipc.tool_error import Failure
from ipc.version import VERSION
from manage.common.option_parser import Option
from manage.stack.corosync.local_corosync import read_root
from manage.stack.corosync.node_list import listed

if TYPE_CHECKING:
    from crmsh.tools import hb_standby_takeover
else:
    hb_standby_takeover = on_demand("crmsh.tools.hb_standby_takeover")

OK, NO, WRONG, UNKNOWN = 0, 1, 11, 13
"""Exit codes: success; no, dead or offline; invalid name or sub-command; unknown link."""
_WEIGHT = "100"
"""Heartbeat's default node weight. In Pacekeeper all votes are equal."""
_PROCESSES = ("crmd", "lrmd")
_SUBCOMMANDS = """
Sub-commands:
  hbstatus                      print whether heartbeat is running on this machine
  listnodes [-p|-n]             list the nodes
  nodetype NODE                 print normal or ping
  nodestatus NODE               print active, up, dead or ping
  nodeweight NODE               print the node's weight (always 100)
  nodesite NODE                 print an empty line; sites are not supported
  listhblinks NODE              list the heartbeat links to the node
  hblinkstatus NODE LINK        print up or dead
  clientstatus NODE CLIENT      print online or offline
  rscstatus                     print which resources run on this node: all, local, foreign or none
  hbparameter -p NAME           print the value of an ha.cf directive (alias: parameter)
The exit status is 1 for 'dead' or 'offline', or if heartbeat is not running, and 11 for an invalid name.
"""
TOOL = Tool(
    "cl_status",
    "show the status of heartbeat, its nodes and links",
    (
        Option("readable", ("-m",), "print human-readable sentences"),
        Option(
            "details", ("-v",), "with hbstatus, listnodes and listhblinks: also print the state of each node or link"
        ),
        Option(
            "ping",
            ("-p",),
            "with listnodes: list only ping nodes; with hbparameter: -p NAME selects the parameter to print",
        ),
        Option("normal", ("-n",), "with listnodes: normal nodes only"),
    ),
    usage="SUB-COMMAND [options] [NAME ...]",
    formats=("text",),
    words=True,
    notes=_SUBCOMMANDS,
)


def main(argv: list[str] | None = None) -> int:
    """Run the tool."""
    arguments = sys.argv[1:] if argv is None else argv
    return run(TOOL, arguments or ["--help"], _answer)


class HeartbeatFacts:
    """The ha.cf configuration together with the running daemon's status."""

    def __init__(self, config: HaConfig, status: Status) -> None:
        self.config, self.status = config, status

    @property
    def nodes(self) -> tuple[str, ...]:
        """The names of the cluster nodes, followed by those of the ping nodes."""
        return (*self.config.nodes, *self.config.ping)

    def kind(self, node: str) -> str:
        """Return "normal" or "ping". Raise Failure for an unknown node."""
        if node not in self.nodes:
            raise Failure(WRONG, f"unknown node '{node}': expected one of {', '.join(self.nodes)}")
        return "ping" if node in self.config.ping else "normal"

    def state(self, node: str) -> str:
        """Return a node's state in Heartbeat's terms: active, up, dead or ping."""
        if self.kind(node) == "ping":
            return "ping"
        if self.status.view is not None and node in self.status.view.names:
            return "active"
        return "up" if any(node in link.peers_heard for link in self.status.links) else "dead"

    def links(self, node: str) -> dict[str, str]:
        """Return the state of each link to a node, keyed by interface. A ping link is named after its ping node."""
        is_ping = self.kind(node) == "ping"
        found: dict[str, str] = {}
        for link in self.status.links:
            kind, name, *_ = link.name.split()
            name = kind if self.config.engine == "corosync" else name
            if (name == node) if is_ping else (kind != "ping"):
                hears = bool(link.peers_heard) if is_ping else node in (self.status.node, *link.peers_heard)
                found[name] = "up" if hears or found.get(name) == "up" else "dead"
        return found


def _answer(call: ToolCall) -> int:
    subcommand, *words = call.given.words or [""]
    call.warn_ignored(words[_HANDLERS[subcommand][0] if subcommand in _HANDLERS else 0 :])
    if subcommand == "hbstatus":
        return _is_running(call)
    if subcommand == "rscstatus":
        return _resources(call)
    if subcommand not in _HANDLERS:
        raise Failure(WRONG, f"unknown sub-command '{subcommand}': see cl_status --help")
    count, answer = _HANDLERS[subcommand]
    if len(words) < count:
        raise Failure(
            WRONG, f"{subcommand}: {count} name{'s are' if count > 1 else ' is'} required: see cl_status --help"
        )
    return answer(call, _cluster(), words)


def _cluster() -> HeartbeatFacts:
    status = ask_heartbeat(NO)
    if status is None:
        raise Failure(NO, "heartbeat is not running on this machine, or does not respond")
    path = NodeDirectories.from_environment().config / "ha.cf"
    config = read_ha_cf(path, status.node).config
    if config is None:
        raise Failure(NO, f"{path} is invalid: run 'heartbeat check' for details")
    if config.engine == "corosync":
        config = replace(config, nodes=tuple(node.name for node in listed(read_root())))
    return HeartbeatFacts(config, status)


def _is_running(call: ToolCall) -> int:
    is_running = ask_heartbeat(NO) is not None
    call.print_text(f"Heartbeat is {'running' if is_running else 'stopped'} on this machine.\n")
    if is_running and call.given.has("details"):
        return _list_nodes(call, _cluster(), [])
    return OK if is_running else NO


def _resources(call: ToolCall) -> int:
    share = hb_standby_takeover.share_held()  # loaded on demand, because it imports the CIB code
    call.print_text(f"resources on this node: {share}\n" if call.given.has("readable") else f"{share}\n")
    return OK


def _list_nodes(call: ToolCall, cluster: HeartbeatFacts, _words: Sequence[str]) -> int:
    wanted = [kind for kind in ("normal", "ping") if call.given.has(kind)] or ["normal", "ping"]
    for node in cluster.nodes:
        kind = cluster.kind(node)
        if kind not in wanted:
            continue
        if call.given.has("details"):
            call.print_text(f"\n{node}\t{cluster.state(node)}\t(nodetype: {kind})\n")
            _list_links(call, cluster, [node])
        else:
            call.print_text(f"{node}\n")
    return OK


def _list_links(call: ToolCall, cluster: HeartbeatFacts, words: Sequence[str]) -> int:
    if words[0] not in cluster.nodes:
        raise Failure(UNKNOWN, f"unknown node '{words[0]}': expected one of {', '.join(cluster.nodes)}")
    for name, state in cluster.links(words[0]).items():
        call.print_text(f"\t{name}\t{state}\n" if call.given.has("details") else f"\t{name}\n")
    return OK


def _link(call: ToolCall, cluster: HeartbeatFacts, words: Sequence[str]) -> int:
    node, link = words[:2]
    links = cluster.links(node)
    if link not in links:
        raise Failure(UNKNOWN, f"'{link}' is not a link to {node}: expected {' or '.join(links)}")
    return _print_result(call, links[link], f"the link {link} to {node} is")


def _node_type(call: ToolCall, cluster: HeartbeatFacts, words: Sequence[str]) -> int:
    return _print_result(call, cluster.kind(words[0]), f"{words[0]} is of type")


def _node_state(call: ToolCall, cluster: HeartbeatFacts, words: Sequence[str]) -> int:
    return _print_result(call, cluster.state(words[0]), f"{words[0]} is")


def _node_weight(call: ToolCall, cluster: HeartbeatFacts, words: Sequence[str]) -> int:
    cluster.kind(words[0])
    return _print_result(call, _WEIGHT, f"{words[0]} has the weight")


def _node_site(call: ToolCall, cluster: HeartbeatFacts, words: Sequence[str]) -> int:
    cluster.kind(words[0])
    return _print_result(call, "", f"{words[0]} has no site")


def _client(call: ToolCall, cluster: HeartbeatFacts, words: Sequence[str]) -> int:
    """Print whether a Heartbeat client daemon is online on a node.

    Only the local node's daemons are actually checked. On any other active node, crmd and lrmd are assumed to be
    running.
    """
    node, client = words[:2]
    is_online = client in _PROCESSES and cluster.state(node) == "active"
    if node == cluster.status.node:
        is_online = dict(cluster.status.processes).get(client, "").startswith("running (")
    return _print_result(call, "online" if is_online else "offline", f"{client} on {node} is")


def _parameter(call: ToolCall, cluster: HeartbeatFacts, words: Sequence[str]) -> int:
    """Print the value of an ha.cf directive, or its default."""
    name = words[0]
    config = cluster.config
    known = {
        "hbversion": VERSION,
        "auto_failback": config.auto_failback,
        "udpport": "694",
        **{each: _seconds(getattr(config, each)) for each in ("keepalive", "warntime", "deadtime", "initdead")},
    }
    with open(NodeDirectories.from_environment().config / "ha.cf", encoding="utf-8-sig", errors="replace") as file:
        for line in lines_of(file.read()):
            directive, _, value = line.partition("#")[0].strip().partition(" ")
            if directive not in ("node", "stonith", "stonith_host"):  # these can repeat, and some contain secrets
                known[directive] = value.strip()
    if config.engine == "corosync" and name in IGNORED_WITH_COROSYNC:
        raise Failure(NO, f"the cluster stack is Corosync: {IGNORED_WITH_COROSYNC[name]}")
    if not known.get(name):
        raise Failure(NO, f"'{name}' is not set in ha.cf")
    return _print_result(call, known[name], f"{name} is")


def _seconds(duration_ms: int) -> str:
    return f"{duration_ms}ms" if duration_ms % 1000 else str(duration_ms // 1000)


def _print_result(call: ToolCall, answer: str, sentence: str) -> int:
    call.print_text(f"{sentence} {answer}".rstrip() + "\n" if call.given.has("readable") else f"{answer}\n")
    return NO if answer in ("dead", "offline") else OK


_HANDLERS: dict[str, tuple[int, Callable[[ToolCall, HeartbeatFacts, Sequence[str]], int]]] = {
    "listnodes": (0, _list_nodes),
    "nodetype": (1, _node_type),
    "nodestatus": (1, _node_state),
    "nodeweight": (1, _node_weight),
    "nodesite": (1, _node_site),
    "listhblinks": (1, _list_links),
    "hblinkstatus": (2, _link),
    "clientstatus": (2, _client),
    "hbparameter": (1, _parameter),
    "parameter": (1, _parameter),
}
"""The number of arguments and the handler of each sub-command."""
