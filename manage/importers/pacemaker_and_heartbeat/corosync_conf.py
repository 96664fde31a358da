"""Reads the settings from corosync.conf that are needed to replace Corosync. Source: corosync.conf(5)."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from msgspec import Struct

from heartbeat.config.corosync_conf import BadConf, parse
from heartbeat.config.corosync_nodes import LINKS_MAX
from heartbeat.corosync.quorum_settings import QuorumSettings, read_quorum
from heartbeat.corosync.timeouts import read_timeouts
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.joining.host_facts import addresses_of

KEY_FILE_DEFAULT = "/etc/corosync/authkey"
_MEMBER = re.compile(r"^runtime\.(?:totem\.pg\.mrp\.srp\.)?members\.(\d+)\.ip \(str\) = (.*)", re.MULTILINE)
"""Matches a member's addresses in the output of corosync-cmapctl. Corosync 2 uses the longer key."""
_ADDRESS = re.compile(r"ip\(([^)]+)\)")


class CorosyncNode(Struct, frozen=True):
    """A node in the nodelist section of corosync.conf."""

    id: str
    name: str
    """The node name, or an empty string if the file specifies none."""
    addresses: tuple[str, ...]
    """One address or host name per link, in link order."""


class Corosync(Struct, frozen=True):
    """The configuration of a Corosync cluster."""

    cluster_name: str
    token_ms: int
    nodes: tuple[CorosyncNode, ...]
    quorum_device: str
    """The model of the quorum device, or an empty string if there is none."""
    key_file: str
    of_votes: tuple[str, ...] = ()
    """The configured options that deviate from a simple majority with one vote per node."""
    only_ipv6: bool = False
    """Whether `ip_version: ipv6` is set, so that host names resolve only to IPv6 addresses."""
    wait_for_all: str = ""
    """The value of `wait_for_all`. If it is empty, `two_node` determines the behaviour."""
    has_nodelist: bool = True
    """Whether the file has a node list. If not, `nodes` holds the nodes that Corosync has seen since it started."""


def read_corosync_conf(
    text: str,
    source: str,
    runtime: Callable[[], str] = str,
    resolve: Callable[[str], Sequence[str]] = addresses_of,
) -> Corosync:
    """Parse corosync.conf. `source` is the file name for error messages. Raises Failure.

    `runtime` returns the output of `corosync-cmapctl runtime`. It is called only if the file omits the nodes or their
    IDs.
    """
    try:
        root = parse(text)
        quorum, timeouts = read_quorum(root), read_timeouts(root)
    except BadConf as error:
        raise Failure(exit_codes.CONFIG, error.at(source)) from None
    nodes = []
    for section in root.below("nodelist.node"):
        keys = (f"ring{number}_addr" for number in range(LINKS_MAX))
        addresses = tuple(section.get(key) for key in keys if section.all(key))
        if not addresses:
            raise _config_error(source, section.line, "the node entry has no ring0_addr")
        nodes.append(CorosyncNode(section.get("nodeid"), section.get("name"), addresses))
    has_nodelist = bool(nodes)
    if not has_nodelist or not all(node.id for node in nodes):
        met = _members(runtime())
        nodes = [_with_id(node, met, resolve) for node in nodes] or met
    if not nodes:
        raise Failure(exit_codes.CONFIG, f"{source}: there is no nodelist, so the nodes of the cluster are not known")
    return Corosync(
        cluster_name=root.get("totem.cluster_name", "cluster"),
        token_ms=timeouts.token_ms,
        nodes=tuple(nodes),
        quorum_device=quorum.device.model if quorum.device else "",
        key_file=root.get("totem.keyfile", KEY_FILE_DEFAULT),
        of_votes=_vote_options(quorum),
        only_ipv6=root.get("totem.ip_version") == "ipv6",
        wait_for_all=root.get("quorum.wait_for_all"),
        has_nodelist=has_nodelist,
    )


def _members(runtime: str) -> list[CorosyncNode]:
    found = ((number, tuple(_ADDRESS.findall(links))) for number, links in _MEMBER.findall(runtime))
    return [CorosyncNode(number, "", addresses) for number, addresses in found if addresses]


def _with_id(node: CorosyncNode, met: Sequence[CorosyncNode], resolve: Callable[[str], Sequence[str]]) -> CorosyncNode:
    if node.id:
        return node
    meant = resolve(node.addresses[0])
    return CorosyncNode(next((each.id for each in met if each.addresses[0] in meant), ""), node.name, node.addresses)


def _vote_options(quorum: QuorumSettings) -> tuple[str, ...]:
    options = tuple(name for name in ("last_man_standing", "auto_tie_breaker") if name in quorum.requested)
    return (*options, "quorum_votes") if any(node.votes != 1 for node in quorum.nodes) else options


def _config_error(source: str, line: int, text: str) -> Failure:
    return Failure(exit_codes.CONFIG, f"{source}:{line}: {text}")
