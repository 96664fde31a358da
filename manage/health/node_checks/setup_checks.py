"""Checks the nodes, their files and the network for `crm cluster check`."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from ipaddress import ip_address

from msgspec.structs import replace

from cib.document import Document
from crmd.remote_access.certificate_fetch import is_in_use
from heartbeat.file_changes import NodeSnapshot
from heartbeat.ip_addresses import is_link_local, on_device
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.cib_backend import Backend, BackendError
from manage.common.error_conversion import client_errors_as
from manage.common.suggested_fix import Remedy
from manage.fencing.sbd.inspection.watchdog_fencing import check_fencing_watchdogs
from manage.health.findings.health_finding import RISK, UNSEEN, WELL, WRONG
from manage.health.findings.health_finding import Finding as Line
from manage.health.node_checks.node_consistency import Aspect, compare, refused_nodes
from manage.health.node_checks.node_inspection import addresses_by_node
from manage.nodes.joining import ca_distribution
from manage.nodes.joining.host_facts import addresses_of, interfaces, other_software
from manage.nodes.joining.join_checks import about_resolving
from manage.nodes.joining.messages import Finding
from manage.nodes.joining.mtu_check import AddressPair, about_packets


def check_nodes(backend: Backend) -> list[Line]:
    """Return one finding for each problem, and one for each check that passed. Raises Failure."""
    config = NodeDirectories.from_environment().config
    begun = time.monotonic()
    with client_errors_as(BackendError):
        told = backend.client().change_files(None, trial=True)
    took_ms = round((time.monotonic() - begun) * 1000)
    here = local_node_name()
    others = {
        member.node: member.taken.now for member in told.members if member.taken.now is not None and member.node != here
    }
    own = next((member.taken.now for member in told.members if member.node == here), None)
    refused = refused_nodes(told.members, told.off, addresses_of)
    off = [node for node in told.off if node not in refused]
    on_corosync = own is not None and own.ring is not None
    subjects = [
        *compare(told.members, off, took_ms),
        Aspect("no node is rejected by the cluster", tuple(refused.values())),
        Aspect(
            "full-size packets from this node reach the other nodes",
            _converted(about_packets(_address_pairs(own, others))),
        ),
        Aspect(
            "node names resolve to the correct addresses on this node",
            tuple(wrong_names(backend.parsed(), here, others)),
        ),
        Aspect("no other cluster software is on this machine", _converted(other_software(but_corosync=on_corosync))),
    ]
    watchdogs = check_fencing_watchdogs(backend.parsed(), told.members)
    if problems := tuple(replace(each, level=WRONG) if each.level == RISK else each for each in watchdogs):
        subjects.append(Aspect("watchdog fencing works", problems))
    if is_in_use(backend.parsed()):
        lacking = _converted(ca_distribution.compare(config, [member.node for member in told.members]))
        subjects.append(Aspect("all members have the certificate for remote nodes", lacking))
    return [line for subject in subjects for line in subject.findings or [Line(WELL, subject.well)]]


def _converted(problems: Iterable[Finding]) -> tuple[Line, ...]:
    """Convert problems found by the preflight checks of `crm cluster join` into output lines for `crm cluster
    check`.
    """
    return tuple(
        Line(WRONG if each.refuses else RISK, each.text, Remedy("", (), each.remedy) if each.remedy else None)
        for each in problems
    )


def _address_pairs(own: NodeSnapshot | None, others: dict[str, NodeSnapshot]) -> list[AddressPair]:
    """Pair each local interface with the other members' addresses in the same subnet.

    Link-local addresses all share one subnet, so they are matched by the name of the cluster link instead.
    """
    here = list(interfaces())
    named = {link.name for link in own.all_links} if own is not None else set()
    ways = {
        (interface.device, link.address): AddressPair(
            interface.address, on_device(link.address, interface.device), interface.mtu, name
        )
        for name, now in others.items()
        for link in now.all_links
        for interface in here
        if link.address and ip_address(link.address) in interface.network
        if not is_link_local(link.address) or (link.name in named and link.name.split()[1] == interface.device)
    }
    return list(ways.values())


def wrong_names(document: Document, here: str, others: dict[str, NodeSnapshot]) -> Iterator[Line]:
    """Report the node names that resolve to none of that node's addresses.

    A name often resolves to an address outside the cluster links, so such a node is asked for all its addresses.
    """
    resolved = {name: addresses_of(name) for name in others}
    suspects = [
        name
        for name, now in others.items()
        if any(about_resolving(here, name, resolved[name], [link.address for link in now.all_links if link.address]))
    ]
    reported = addresses_by_node(document, suspects)
    for name in suspects:
        if own := reported.get(name):
            yield from _converted(about_resolving(here, name, resolved[name], own))
        else:
            yield Line(UNSEEN, f"the name {name} was not checked, because that node did not report its addresses")
