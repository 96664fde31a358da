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


def our_ha_cf(
    corosync: Corosync,
    names: dict[str, str],
    here: str,
    interfaces: tuple[Interface, ...],
    resolve: Callable[[str], Sequence[str]] = addresses_of,
) -> str:
    """ha.cf with all nodes, and a link for each of Corosync's. Raises Failure.

    `names` are those of the nodes by their ids, `here` is this one's. `resolve` gives the IPv4 addresses of what
    corosync.conf has for one, which may be a host's name.
    """
    called = {node: names.get(node.id) or node.name or node.addresses[0] for node in corosync.nodes}
    own = next((node for node in corosync.nodes if called[node] == here), None)
    if own is None:
        raise Failure(exit_codes.CONFIG, f"corosync.conf has no address of {here}, by which the others find it")
    by_address = {interface.address: interface for interface in interfaces}
    links = []
    for address in own.addresses:
        link = next((by_address[each] for each in resolve(address) if each in by_address), None)
        if link is None:
            known = ", ".join(by_address) or "none"
            raise Failure(
                exit_codes.CONFIG,
                f"this machine has no IPv4 address {address}, but corosync.conf says so (it has {known})",
            )
        links.append(link)
    # Whoever gave Corosync more time has a network that needs it.
    deadtime_s = max(DEADTIME_S, -(-corosync.token_ms // 1000))
    lines = ha_cf(here, links, deadtime_s=deadtime_s, writer="crm cluster adopt").splitlines()
    for node in corosync.nodes:
        if node is not own:
            addresses = (_of_another(called[node], each, resolve(each)) for each in node.addresses)
            lines += [f"ucast {link.device} {address}" for link, address in zip(links, addresses, strict=False)]
            lines.append(f"node {called[node]}")
    return "\n".join([*lines, ""])


def _of_another(node: str, written: str, found: Sequence[str]) -> str:
    """The address by which another node is reached. Raises Failure."""
    address = next((each for each in found if not each.startswith("127.")), None)
    if address is None:
        text = f"corosync.conf has '{written}' for {node}: expected an IPv4 address, or a name that has one here"
        raise Failure(exit_codes.CONFIG, text)
    return address
