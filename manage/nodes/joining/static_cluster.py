"""Generates a node's files from a node list and a shared key, so that machines can boot in any order.

Any machine may be recreated from the same input while the cluster runs. Two rules prevent a second cluster:

- `wait_for_all` withholds quorum until all listed nodes have met, or until the node joins a partition with quorum.
- The keys depend on the whole description, so machines with different node lists never count each other's votes.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from cib.typed_views.empty_cib import empty_document
from heartbeat.config.corosync_conf import with_value
from heartbeat.config.ha_cf_values import BadValue, host, node_name
from heartbeat.config.initial_timeouts import PATIENT, InitialTimeouts
from heartbeat.ip_addresses import is_ipv6, is_link_local, parsed
from heartbeat.messages import Engine
from manage.common.option_parser import UsageError
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.joining import corosync_join, initial_config
from manage.nodes.joining.bootstrap import SECRET_BYTES, add_initial_settings, node_files
from manage.nodes.joining.messages import File, Interface
from manage.stack.corosync import node_list

KEY_CHARACTERS_MIN = 32
Nodes = dict[str, tuple[str, ...]]
"""Each node's address on each link, sorted by node name."""


def parse_nodes(words: Sequence[str]) -> Nodes:
    """Parse words of the form `NAME=ADDRESS[,ADDRESS…]`. Raises UsageError."""
    nodes: Nodes = {}
    seen: set[str] = set()
    for word in words:
        name, _, listed = word.partition("=")
        try:
            name, addresses = node_name(name), tuple(map(_address, listed.split(",")))
        except BadValue as error:
            raise UsageError(f"--node '{word}': expected {error.expected}") from None
        for each in (name.lower(), *addresses):
            if each in seen:
                raise UsageError(f"--node '{word}': {each} is given twice")
            seen.add(each)
        if list(map(is_ipv6, addresses)) != list(map(is_ipv6, next(iter(nodes.values()), addresses))):
            raise UsageError(
                f"--node '{word}': expected as many addresses as in '{words[0]}', with IPv4 and IPv6 in the same order"
            )
        nodes[name] = addresses
    if len(nodes) < 2:
        raise UsageError("--node: expected one option for each node of the cluster, and at least two nodes")
    return dict(sorted(nodes.items()))


def _address(word: str) -> str:
    if parsed(word) is None or is_link_local(word):
        raise BadValue(word, "NAME=ADDRESS with an IP address that is not link-local, such as n1=10.0.0.1")
    return host(word)


def local_links(nodes: Nodes, here: str, interfaces: Sequence[Interface]) -> list[Interface]:
    """Return the interfaces that have this machine's listed addresses. Raises UsageError."""
    if here not in nodes:
        raise UsageError(
            f"--node: this machine's host name is {here}: expected one of {', '.join(nodes)}, or --node-name"
        )
    own = {interface.address: interface for interface in interfaces}
    if missing := [address for address in nodes[here] if address not in own]:
        raise UsageError(f"--node: {here} does not have the address {missing[0]}: expected one of {', '.join(own)}")
    return [own[address] for address in nodes[here]]


def static_files(
    nodes: Nodes,
    here: str,
    links: Sequence[Interface],
    key: str,
    *,
    name: str,
    engine: Engine,
    deadtime_s: int,
    defaults: InitialTimeouts = PATIENT,
) -> list[File]:
    """Generate the configuration files for the node named `here`, in a cluster whose nodes are all listed in advance.

    Every node gets the same files, except for interface names. `deadtime_s` overrides `defaults` unless it is 0.
    """
    # Machines with different versions must derive the same keys, so this derivation cannot change.
    description = msgspec.json.encode([name, engine, deadtime_s, nodes])
    keys = HKDF(SHA256(), SECRET_BYTES + node_list.KEY_BYTES, description, b"pacekeeper init").derive(key.encode())
    timeouts = defaults.with_deadtime(deadtime_s)
    if engine == "corosync":
        ha_cf = initial_config.ha_cf_on_corosync(timeouts)
        more = corosync_join.new_files(_corosync_conf(name, nodes), keys[SECRET_BYTES:], timeouts)
    else:
        ha_cf = initial_config.ha_cf(here, links, timeouts=timeouts, all_nodes=nodes)
        more = []
    return [*node_files(ha_cf, keys[:SECRET_BYTES]), *more, File("state", "cib/cib.xml", _initial_cib(name), 0o600)]


def _corosync_conf(cluster: str, nodes: Nodes) -> str:
    first, *others = nodes
    conf = node_list.new_conf(cluster, first, nodes[first])
    for name in others:
        conf = node_list.with_node(conf, name, dict(enumerate(nodes[name])))
    return with_value(conf, "quorum.wait_for_all", "1")


def _initial_cib(name: str) -> bytes:
    """Return the initial CIB for a new cluster.

    It is not marked as confirmed by a DC, so it cannot overwrite the CIB of a cluster that already exists.
    """
    copy = WorkingCopy(empty_document().root)
    add_initial_settings(copy, name)
    copy.document.set_attribute(copy.cib, "epoch", "1")
    return copy.document.to_disk_bytes()
