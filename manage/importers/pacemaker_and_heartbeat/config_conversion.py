"""Generates ha.cf, authkeys and cib.xml from the configuration of Corosync and Pacemaker.

Each node generates matching files independently, from the configuration and the key that all nodes already share.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from cib.configuration import nodes
from cib.document import Document
from cib.operations import apply_requests
from cib.property_requests import set_node_attribute, set_property
from cib.requests import Request
from cib.typed_views.transient_node_attributes import transient_values
from cib.values.attribute_names import UTILIZATION
from cib.values.other_manager_attribute import OTHER_MANAGER, to_text
from heartbeat.config.initial_timeouts import FAST, PATIENT, InitialTimeouts
from heartbeat.ip_addresses import is_ipv6, is_loopback, parsed, zone_of
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.importers.pacemaker_and_heartbeat import pacemaker_maintenance
from manage.importers.pacemaker_and_heartbeat.corosync_conf import Corosync
from manage.nodes.joining.host_facts import addresses_of
from manage.nodes.joining.initial_config import authkeys, ha_cf
from manage.nodes.joining.messages import Interface

FIRST_NODE_OPTION = "pacekeeper-adopts"
"""The Pacemaker cluster option that names the first migrated node, whose copy of the configuration is used."""
_KEY_BYTES = 32
PACEMAKER_OPTIONS = ("cluster-infrastructure", "dc-version", "have-watchdog", "last-lrm-refresh", FIRST_NODE_OPTION)
"""The cluster options that describe the Pacemaker cluster itself and are not transferred."""
_NOT_TRANSFERRED = ("fail-count-", "last-failure-", "shutdown", "probe_complete", "#", "terminate")
"""The name prefixes of the transient attributes that are not transferred to another cluster manager."""


def our_cib(theirs: Document) -> bytes:
    """Convert Pacemaker's CIB to Pacekeeper's initial CIB, with maintenance mode enabled.

    Each node gets a node attribute that marks it as not yet migrated and stores its transient attributes.
    """
    document = theirs.copy()
    noted = {node.id: transferable_attributes(theirs, node.id) for node in nodes(theirs)}
    requests = [without_option(name) for name in PACEMAKER_OPTIONS if name in options_of(document)]
    if pacemaker_maintenance.is_set_in(document):
        requests.append(Request("delete", xpath=pacemaker_maintenance.ALL, multiple=True))
    requests.append(set_property("maintenance-mode", "true"))
    requests += [set_node_attribute(node, OTHER_MANAGER, to_text(attributes)) for node, attributes in noted.items()]
    apply_requests(document, requests)
    return document.to_disk_bytes()


def options_of(document: Document) -> dict[str, str]:
    """Return the cluster options from all property sets."""
    pairs = document.root.iterfind("configuration/crm_config//nvpair")
    return {pair.get("name", ""): pair.get("value", "") for pair in pairs}


def without_option(name: str) -> Request:
    """Return a request that deletes a cluster option from all property sets."""
    path = f"/cib/configuration/crm_config/cluster_property_set/nvpair[@name='{name}']"
    return Request("delete", xpath=path, multiple=True)


def transferable_attributes(document: Document, node_id: str) -> dict[str, str]:
    """Return the transient attributes that agents have set on a node, such as promotion scores."""
    found = transient_values(document, node_id)
    return {
        name: value
        for name, value in found.items()
        if name.startswith(UTILIZATION) or not name.startswith(_NOT_TRANSFERRED)
    }


def our_authkeys(key: bytes, cluster_name: str) -> str:
    """Return an authkeys file whose key is derived from Corosync's key, and so is the same on all nodes."""
    info = f"pacekeeper authkeys {cluster_name}".encode()
    return authkeys(HKDF(algorithm=SHA256(), length=_KEY_BYTES, salt=None, info=info).derive(key))


def our_ha_cf(
    corosync: Corosync,
    names: dict[str, str],
    here: str,
    interfaces: tuple[Interface, ...],
    resolve: Callable[[str], Sequence[str]] = addresses_of,
) -> str:
    """Return an ha.cf with the nodes and links of corosync.conf. Raises Failure.

    `names` maps node IDs to names, and `here` is the local node's name. `resolve` resolves a host name or address, with
    IPv4 addresses first.
    """
    lines = ha_cf(here, (), timeouts=native_timeouts(corosync, PATIENT), writer="crm cluster adopt").splitlines()
    lines.remove(f"node {here}")
    return "\n".join([*lines, *link_and_node_lines(corosync, names, here, interfaces, resolve), ""])


def native_timeouts(corosync: Corosync, least: InitialTimeouts = FAST) -> InitialTimeouts:
    """Return timeouts with which the native stack tolerates the same stalls as Corosync's token timeout.

    The deadtime is no shorter than the one in `least`.
    """
    if corosync.token_ms >= PATIENT.token_ms:
        least = PATIENT
    return least.with_deadtime(-(-max(least.deadtime_ms, corosync.token_ms) // 1000))


def link_and_node_lines(
    corosync: Corosync,
    names: dict[str, str],
    here: str,
    interfaces: tuple[Interface, ...],
    resolve: Callable[[str], Sequence[str]] = addresses_of,
) -> list[str]:
    """Return the `ucast` and `node` lines of ha.cf. See `our_ha_cf` for the arguments. Raises Failure."""
    called = {node: names.get(node.id) or node.name or node.addresses[0] for node in corosync.nodes}
    own = next((node for node in corosync.nodes if called[node] == here), None)
    if own is None:
        raise Failure(exit_codes.CONFIG, f"corosync.conf contains no address for {here}")
    links = [
        _local_interface(written, resolve(written), interfaces, only_ipv6=corosync.only_ipv6)
        for written in own.addresses
    ]
    lines = [*(f"ucast {link.device} {link.address}" for link in links), f"node {here}"]
    for node in corosync.nodes:
        if node is not own:
            for link, written in zip(links, node.addresses, strict=False):
                lines.append(f"ucast {link.device} {_peer_address(called[node], written, resolve(written), link)}")
            lines.append(f"node {called[node]}")
    return lines


def _local_interface(
    written: str, found: Sequence[str], interfaces: Sequence[Interface], *, only_ipv6: bool
) -> Interface:
    """Return the local interface that has this node's address for a link. Raises Failure."""
    meant = [each for each in found if is_ipv6(each) or not only_ipv6 or parsed(written) is not None]
    there = [each for each in interfaces if zone_of(written) in ("", each.device)]
    link = next((interface for address in meant for interface in there if interface.address == address), None)
    if link is None:
        known = ", ".join(interface.address for interface in interfaces) or "none"
        text = (
            f"corosync.conf specifies the address {written}, which this machine does not have (local "
            f"addresses: {known})"
        )
        raise Failure(exit_codes.CONFIG, text)
    return link


def _peer_address(node: str, written: str, found: Sequence[str], link: Interface) -> str:
    """Return another node's address for a link, in the link's address family. Raises Failure."""
    ipv6 = is_ipv6(link.address)
    address = next((each for each in found if is_ipv6(each) == ipv6 and not is_loopback(each)), None)
    if address is None:
        expected = f"an IPv{6 if ipv6 else 4} address, or a host name that resolves to one"
        raise Failure(exit_codes.CONFIG, f"corosync.conf has '{written}' for {node}: expected {expected}")
    return address
