"""Creates the text of corosync.conf and edits its node list.

The functions raise BadConf for invalid input. Sources: corosync.conf(5), votequorum(5).
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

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
from heartbeat.config.corosync_nodes import ID_MAX, ListedNode, number
from heartbeat.config.corosync_nodes import listed as listed
from heartbeat.corosync.quorum_settings import read_quorum
from heartbeat.corosync.timeouts import TOKEN_MS_DEFAULT, with_scaled_consensus
from heartbeat.ip_addresses import is_ipv6, parsed
from ipc.system.linux_distribution import this_family

PORT_DEFAULT = 5405
"""The default UDP port of link 0. Each further link uses the next port."""
KEY_BYTES = 256
TRANSPORTS = ("knet", "udpu", "udp")
_NEW = """\
# Written by '{writer}'. This file must be the same on all nodes. To change it, see 'crm help corosync'.
totem {{
    version: 2
    # A node with a lower config_version than the others cannot join.
    config_version: 1
    transport: knet
    crypto_cipher: aes256
    crypto_hash: sha256
    # A node that does not pass the token on within this many milliseconds is declared lost.
    token: {token}
}}

quorum {{
    provider: corosync_votequorum
}}

logging {{
    to_syslog: yes
    # Corosync hangs while the disk of its log file is stalled.
    to_logfile: no
    logfile: {log}
    timestamp: hires
}}

nodelist {{
}}
"""


def port_of(root: Section, link: int) -> int:
    """Return the UDP port of a link."""
    named = [each for each in root.below("totem.interface") if number(each, "linknumber", 0) == link]
    return number(named[-1], "mcastport", PORT_DEFAULT + link) if named else PORT_DEFAULT + link


def new_conf(cluster: str, node: str, addresses: Sequence[str], writer: str = "crm cluster init") -> str:
    """Return the corosync.conf of a new cluster with one node."""
    text = _NEW.format(writer=writer, token=TOKEN_MS_DEFAULT, log=this_family().corosync_log)
    text = with_value(text, "totem.cluster_name", ring_name(cluster))
    return with_node(text, node, dict(enumerate(addresses)))


def with_transport(text: str, transport: str) -> str:
    """Return corosync.conf with the given transport. Only knet supports encryption."""
    if transport != "knet":
        text = with_value(with_value(text, "totem.crypto_cipher", "none"), "totem.crypto_hash", "none")
        if any(map(is_ipv6, parse(text).all("nodelist.node.ring0_addr"))):
            text = with_value(text, "totem.ip_version", "ipv6")
    return with_value(text, "totem.transport", transport)


def ring_name(cluster: str) -> str:
    """Convert a cluster name to one that GFS2 and the quorum device accept: no spaces and at most 32 characters."""
    return re.sub(r"[^\w-]", "_", cluster, flags=re.ASCII)[:32]


def with_node(text: str, name: str, addresses: Mapping[int, str], wanted_id: int = 0) -> str:
    """Return corosync.conf with a node added.

    The node gets `wanted_id` if that is free, otherwise the next ID. A node without a name is identified by its
    address.
    """
    root = parse(text)
    nodes = listed(root)
    if any(node.name == name for node in nodes):
        raise BadConf(f"node {name} already exists")
    for node in nodes:
        if taken := [new for new in addresses.values() if any(is_same(new, own) for own in node.addresses.values())]:
            raise BadConf(f"the address {taken[0]} is already used by {node.name}")
    if nodes and nodes[0].addresses.keys() != addresses.keys():
        raise BadConf(f"the cluster has {len(nodes[0].addresses)} links, and a new node needs an address on each")
    ids = {0, *(node.id for node in nodes)}
    identity = max(ids) + 1 if wanted_id in ids else wanted_id
    if identity > ID_MAX:  # Older Corosync versions derived the IDs from addresses.
        identity = min(set(range(1, len(nodes) + 2)) - ids)
    values = ({"name": name} if name else {}) | {"nodeid": str(identity)}
    values |= {f"ring{link}_addr": address for link, address in sorted(addresses.items())}
    if not root.below("nodelist"):
        text = with_section(text, root, "nodelist", {})
    return _adjust_to_node_count(text, with_section(text, parse(text).below("nodelist")[-1], "node", values), +1)


def without_node(text: str, name: str) -> str:
    """Return corosync.conf without a node, or unchanged if the node is not listed."""
    root = parse(text)
    for node, section in zip(listed(root), root.below("nodelist.node"), strict=True):
        if node.name == name:
            return _adjust_to_node_count(text, without_section(text, section), -node.votes)
    return text


def hiding_node(text: str, name: str) -> str:
    """Remove a node's entry without adjusting the votes, as a temporary step in changing its addresses."""
    root = parse(text)
    return without_section(text, root.below("nodelist.node")[[node.name for node in listed(root)].index(name)])


def _adjust_to_node_count(before: str, text: str, more: int) -> str:
    """Return corosync.conf with expected_votes, consensus and two_node adjusted after adding or removing a node.

    The argument `more` is the change in the total number of votes.
    """
    root = parse(text)
    if expected := number(root, "quorum.expected_votes", 0):
        text = with_value(text, "quorum.expected_votes", str(max(1, expected + more)))
    return with_two_node(with_scaled_consensus(before, text))


def with_two_node(text: str) -> str:
    """Enable `two_node` if there are exactly two single-vote nodes and no tie breaker or device.

    Otherwise disable it.
    """
    root = parse(text)
    quorum = read_quorum(root)
    if [node.votes for node in quorum.nodes] == [1, 1] and not (quorum.device or quorum.tie_breaker):
        return with_value(text, "quorum.two_node", "1")
    # On a reload, Corosync keeps the old value of an option that was merely removed.
    return with_value(text, "quorum.two_node", "0") if root.all("quorum.two_node") else text


def holder_of(root: Section, address: str) -> tuple[ListedNode, int] | None:
    """Return the node and link number that use an address, or None."""
    found = ((node, link) for node in listed(root) for link, own in node.addresses.items() if is_same(own, address))
    return next(found, None)


def with_address(text: str, name: str, link: int, address: str) -> str:
    """Return corosync.conf with a node's address on one link changed."""
    root = parse(text)
    if (holder := holder_of(root, address)) is not None and (holder[0].name, holder[1]) != (name, link):
        raise BadConf(f"the address {address} is already used by {holder[0].name}")
    place = [node.name for node in listed(root)].index(name)
    return with_entry(text, root.below("nodelist.node")[place], f"ring{link}_addr", address)


def without_link(text: str, link: int) -> str:
    """Return corosync.conf with a link removed from all nodes."""
    text = without_value(text, f"nodelist.node.ring{link}_addr")
    for section in reversed(parse(text).below("totem.interface")):
        if number(section, "linknumber", 0) == link:
            text = without_section(text, section)
    return text


def with_next_version(text: str) -> str:
    """Increment config_version if it is set, so that a node with an outdated node list cannot join."""
    version = number(parse(text), "totem.config_version", 0)
    return with_value(text, "totem.config_version", str(version + 1)) if version else text


def is_address(word: str) -> bool:
    """Return whether a string is an IP address rather than a host name."""
    return parsed(word) is not None


def is_same(one: str, other: str) -> bool:
    """Return whether two strings are the same IP address or the same host name."""
    return (parsed(one) or one) == (parsed(other) or other)


def with_encryption(text: str) -> str:
    """Return corosync.conf with encryption enabled. This requires the knet transport."""
    text = with_value(text, "totem.crypto_cipher", "aes256")
    return (
        text
        if parse(text).get("totem.crypto_hash", "none") != "none"
        else with_value(text, "totem.crypto_hash", "sha256")
    )
