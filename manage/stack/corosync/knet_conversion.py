"""Converts the text of a corosync.conf from the udp or udpu transport to knet. Pure.

The functions raise BadConf. Sources: corosync.conf(5), and exec/totemconfig.c of Corosync 2 for its defaults.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import reduce
from ipaddress import ip_interface

from msgspec.structs import replace

from heartbeat.config.corosync_conf import (
    BadConf,
    Section,
    parse,
    with_entry,
    with_section,
    with_value,
    without_section,
    without_value,
)
from heartbeat.config.corosync_nodes import ID_MAX, LINKS_MAX, ListedNode, listed, number
from heartbeat.corosync.quorum_settings import read_quorum
from heartbeat.ip_addresses import parsed
from manage.stack.corosync.node_list import TRANSPORTS, is_address

_UDP_ONLY = tuple(f"totem.interface.{key}" for key in ("bindnetaddr", "mcastaddr", "broadcast", "ttl"))
_OBSOLETE = (
    *_UDP_ONLY, "totem.interface.ringnumber", "totem.nodeid", "totem.clear_node_high_bit", "totem.rrp_mode",
    "totem.rrp_problem_count_timeout", "totem.rrp_problem_count_threshold", "totem.rrp_problem_count_mcast_threshold",
    "totem.rrp_token_expired_timeout", "totem.rrp_autorecovery_check_timeout",
)  # fmt: skip


def old_transport(root: Section) -> str:
    """Return `udp` or `udpu`, or "" if the file uses knet. The default is udp in Corosync 2, and knet in Corosync 3."""
    if not root.below("totem"):
        raise BadConf("there is no totem section")
    is_old = not root.below("nodelist.node") or any(map(root.all, (*_UDP_ONLY, "totem.rrp_mode")))
    transport = root.get("totem.transport", "udp" if is_old else "knet")
    if transport not in TRANSPORTS:
        raise BadConf(f"totem.transport '{transport[:40]}': expected one of {', '.join(TRANSPORTS)}")
    return "" if transport == "knet" else transport


def named_nodes(root: Section, cib_ids: Mapping[str, int]) -> list[ListedNode]:
    """Return the cluster's nodes, taking missing names and IDs from the CIB.

    If the file has no node list, return the CIB's nodes without addresses.
    """
    names, nodes = {identity: name for name, identity in cib_ids.items() if identity}, []
    for node, section in zip(listed(root), root.below("nodelist.node"), strict=True):
        name = section.get("name") or names.get(node.id, node.name)
        if not node.addresses:
            raise BadConf("the node entry has no ring0_addr", section.line)
        if is_address(name):
            raise BadConf(f"the name of node {name} is unknown: add 'name:' with its 'uname -n'", section.line)
        nodes.append(replace(node, name=name, id=node.id or cib_ids.get(name, 0)))
    if not (nodes or cib_ids):
        raise BadConf("neither this file nor a readable CIB lists the nodes: add a nodelist section")
    return nodes or [ListedNode(name, identity, {}) for name, identity in sorted(cib_ids.items())]


def bound_addresses(root: Section, name: str, interfaces: Sequence[str]) -> Mapping[int, str]:
    """Return a node's address on each link, given its own file and its addresses in CIDR notation."""
    if known := next((node for node in listed(root) if node.name == name), None):
        return known.addresses
    own, addresses = [ip_interface(each) for each in interfaces], {}
    for section in root.below("totem.interface") or root.below("totem"):
        word = section.get("bindnetaddr")
        wanted = parsed(word)
        # A file that was copied from another node contains that node's address, which identifies only the network.
        nearby = {each.ip for each in own if wanted is not None and wanted in each.network}
        if wanted not in nearby and len(nearby) != 1:
            text = f"bindnetaddr '{word[:60]}' matches {len(nearby)} addresses of {name}"
            raise BadConf(f"{text}: set it to the node's own address", section.line)
        addresses[_link_number(section)] = str(wanted if wanted in nearby else nearby.pop())
    return addresses


def with_knet_ids(root: Section, nodes: Sequence[ListedNode]) -> list[ListedNode]:
    """Replace the node IDs that are missing or too large for knet, such as those derived from an address."""
    if all(0 < node.id <= ID_MAX for node in nodes):
        return list(nodes)
    if number(root, "quorum.auto_tie_breaker", 0):
        raise BadConf(f"auto_tie_breaker depends on node IDs: list each node with a nodeid from 1 to {ID_MAX}")
    free = iter(sorted(set(range(1, len(nodes) + 1)) - {node.id for node in nodes}))
    return [node if 0 < node.id <= ID_MAX else replace(node, id=next(free)) for node in nodes]


def converted(text: str, nodes: Sequence[ListedNode]) -> str:
    """Return corosync.conf for knet, with the given nodes. A file that already uses knet is returned unchanged."""
    root = parse(text)
    if not old_transport(root):
        return text
    interfaces = root.below("totem.interface")
    if len(interfaces) > LINKS_MAX:
        raise BadConf(f"there are {len(interfaces)} interface sections: expected at most {LINKS_MAX}")
    for section in reversed(interfaces):
        text = with_entry(text, section, "linknumber", str(_link_number(section)))
    text = reduce(without_section, reversed(parse(text).below("totem.interface.member")), text)
    text = with_value(reduce(without_value, _OBSOLETE, text), "totem.transport", "knet")
    if root.get("totem.rrp_mode") == "active":
        text = with_value(text, "totem.link_mode", "active")
    if not all(is_address(address) for node in nodes for address in node.addresses.values()):
        # Corosync 2 resolves host names to IPv4 addresses, whereas knet prefers IPv6.
        text = with_value(text, "totem.ip_version", root.get("totem.ip_version", "ipv4-6"))
    return _without_expected_votes(_with_nodes(_with_explicit_encryption(text), nodes))


def _link_number(interface: Section) -> int:
    return number(interface, "linknumber", number(interface, "ringnumber", 0))


def _with_explicit_encryption(text: str) -> str:
    """Set the cipher and the hash, because Corosync 2 encrypts by default and Corosync 3 does not."""
    root = parse(text)
    for path, weak, strong in (("totem.crypto_cipher", "3des", "aes256"), ("totem.crypto_hash", "sha1", "sha256")):
        value = root.get(path, "none" if root.get("totem.secauth") == "off" else strong)
        text = with_value(text, path, strong if value == weak else value)
    return without_value(text, "totem.secauth")


def _with_nodes(text: str, nodes: Sequence[ListedNode]) -> str:
    root = parse(text)
    present = listed(root)
    if present and [node.addresses for node in present] != [node.addresses for node in nodes]:
        raise BadConf("the node list differs between the nodes: correct it, then run 'crm corosync push'")
    if not present and number(root, "quorum.votes", 1) != 1:
        raise BadConf("quorum.votes cannot be converted: add a nodelist section with quorum_votes for each node")
    if not root.below("nodelist"):
        text = with_section(text, root, "nodelist", {})
    for index, node in enumerate(nodes):
        if not present:
            addresses = {f"ring{link}_addr": address for link, address in sorted(node.addresses.items())}
            text = with_section(text, parse(text).below("nodelist")[-1], "node", addresses)
        text = with_value(text, "nodelist.node.name", node.name, index)
        text = with_value(text, "nodelist.node.nodeid", str(node.id), index)
    return text


def _without_expected_votes(text: str) -> str:
    """Let the node list determine the expected votes, unless that would lower the quorum."""
    quorum = read_quorum(parse(text))
    if quorum.expected_votes > quorum.total_votes:
        raise BadConf(
            f"quorum.expected_votes is {quorum.expected_votes}, but only {quorum.total_votes} votes are known: "
            "list every node in a nodelist section, or correct the value"
        )
    return without_value(text, "quorum.expected_votes")
