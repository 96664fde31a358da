"""The files of our cluster, made of those of Corosync and Pacemaker.

Every node makes the same ones by itself: from a configuration that all have, and from a key that all have.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from cib.configuration import nodes
from cib.document import Document
from cib.operations import apply_requests
from cib.requests import Request
from cib.settings import set_node_attribute, set_property
from cib.typed.status_view import transient_attributes
from cib.values.other_manager_mark import OTHER_MANAGER, to_text
from heartbeat.addresses import is_ipv6, is_loopback, parsed, zone_of
from host.adopting import pacemaker_marks
from host.adopting.corosync_conf import Corosync
from host.joining.machine import addresses_of
from host.joining.messages import Interface
from host.joining.new_cluster import DEADTIME_S, authkeys, ha_cf
from ipc import exit_codes
from manage.ground.failure import Failure

BEGUN = "pacekeeper-adopts"
"""An option in Pacemaker's configuration, which says which node came over first: its configuration counts."""
_KEY_BYTES = 32
OF_PACEMAKER = ("cluster-infrastructure", "dc-version", "have-watchdog", "last-lrm-refresh", BEGUN)
"""What it writes into the options by itself."""
_NOT_TAKEN = ("fail-count-", "last-failure-", "shutdown", "probe_complete", "#", "terminate")
"""How the names of those attributes begin that are not for another cluster manager."""


def our_cib(theirs: Document) -> bytes:
    """The configuration to begin with: in maintenance, and each node marked with what it has noted."""
    document = theirs.copy()
    noted = {node.id: noted_on(theirs, node.id) for node in nodes(theirs)}
    requests = [without_option(name) for name in OF_PACEMAKER if name in options_of(document)]
    if pacemaker_marks.are_in(document):
        requests.append(Request("delete", xpath=pacemaker_marks.ALL, multiple=True))
    requests.append(set_property("maintenance-mode", "true"))
    requests += [set_node_attribute(node, OTHER_MANAGER, to_text(attributes)) for node, attributes in noted.items()]
    apply_requests(document, requests)
    return document.to_disk_bytes()


def options_of(document: Document) -> dict[str, str]:
    """The options of the cluster, whatever their sets are called."""
    pairs = document.root.iterfind("configuration/crm_config//nvpair")
    return {pair.get("name", ""): pair.get("value", "") for pair in pairs}


def without_option(name: str) -> Request:
    """Delete an option in whichever set it stands."""
    path = f"/cib/configuration/crm_config/cluster_property_set/nvpair[@name='{name}']"
    return Request("delete", xpath=path, multiple=True)


def noted_on(document: Document, node_id: str) -> dict[str, str]:
    """What agents have noted on a node for the time that it is a member, such as promotion scores."""
    found = transient_attributes(document, node_id)
    return {name: value for name, value in found.items() if not name.startswith(_NOT_TAKEN)}


def our_authkeys(key: bytes, cluster_name: str) -> str:
    """authkeys with a key that is derived from Corosync's: alike on all nodes, and known to nobody else."""
    info = f"pacekeeper authkeys {cluster_name}".encode()
    return authkeys(HKDF(algorithm=SHA256(), length=_KEY_BYTES, salt=None, info=info).derive(key))


def ha_cf_on_corosync() -> str:
    """ha.cf of a node that keeps its Corosync, whose file says the rest."""
    return (
        "# Written by 'crm cluster adopt'. Nodes, links and times are in corosync.conf.\nengine corosync\ninitdead 30\n"
    )


def our_ha_cf(
    corosync: Corosync,
    names: dict[str, str],
    here: str,
    interfaces: tuple[Interface, ...],
    resolve: Callable[[str], Sequence[str]] = addresses_of,
) -> str:
    """ha.cf with all nodes, and a link for each of Corosync's. Raises Failure.

    `names` are those of the nodes by their ids, `here` is this one's. `resolve` gives the addresses of what
    corosync.conf has for one, which may be a host's name: those of IPv4 first.
    """
    lines = ha_cf(here, (), deadtime_s=deadtime_s(corosync), writer="crm cluster adopt").splitlines()
    lines.remove(f"node {here}")
    return "\n".join([*lines, *link_and_node_lines(corosync, names, here, interfaces, resolve), ""])


def deadtime_s(corosync: Corosync) -> int:
    """Whoever gave Corosync more time has a network that needs it."""
    return max(DEADTIME_S, -(-corosync.token_ms // 1000))


def link_and_node_lines(
    corosync: Corosync,
    names: dict[str, str],
    here: str,
    interfaces: tuple[Interface, ...],
    resolve: Callable[[str], Sequence[str]] = addresses_of,
) -> list[str]:
    """Those of `our_ha_cf`. Raises Failure."""
    called = {node: names.get(node.id) or node.name or node.addresses[0] for node in corosync.nodes}
    own = next((node for node in corosync.nodes if called[node] == here), None)
    if own is None:
        raise Failure(exit_codes.CONFIG, f"corosync.conf has no address of {here}, by which the others find it")
    links = [_own(written, resolve(written), interfaces, only_ipv6=corosync.only_ipv6) for written in own.addresses]
    lines = [*(f"ucast {link.device} {link.address}" for link in links), f"node {here}"]
    for node in corosync.nodes:
        if node is not own:
            for link, written in zip(links, node.addresses, strict=False):
                lines.append(f"ucast {link.device} {_of_another(called[node], written, resolve(written), link)}")
            lines.append(f"node {called[node]}")
    return lines


def _own(written: str, found: Sequence[str], interfaces: Sequence[Interface], *, only_ipv6: bool) -> Interface:
    """The interface that has this node's address on a link. Raises Failure."""
    meant = [each for each in found if is_ipv6(each) or not only_ipv6 or parsed(written) is not None]
    there = [each for each in interfaces if zone_of(written) in ("", each.device)]
    link = next((interface for address in meant for interface in there if interface.address == address), None)
    if link is None:
        known = ", ".join(interface.address for interface in interfaces) or "none"
        text = f"this machine has no address {written}, but corosync.conf says so (it has {known})"
        raise Failure(exit_codes.CONFIG, text)
    return link


def _of_another(node: str, written: str, found: Sequence[str], link: Interface) -> str:
    """The address by which another node is reached on a link. Raises Failure."""
    ipv6 = is_ipv6(link.address)
    address = next((each for each in found if is_ipv6(each) == ipv6 and not is_loopback(each)), None)
    if address is None:
        expected = f"an IPv{6 if ipv6 else 4} address, or a name that has one here"
        raise Failure(exit_codes.CONFIG, f"corosync.conf has '{written}' for {node}: expected {expected}")
    return address
