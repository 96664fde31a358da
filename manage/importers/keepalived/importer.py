"""The entry point for importing the keepalived.conf files of all nodes."""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence

from msgspec.structs import replace

from cib.configuration import cluster_options, resources
from manage.common.text_files import is_xml
from manage.configuration.checks.virtual_ip_check import virtual_ips
from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers.keepalived import notify_scripts
from manage.importers.keepalived.files_per_node import settings_by_node
from manage.importers.keepalived.placement import Placement, is_sticky
from manage.importers.keepalived.resource_builder import ResourceBuilder, listed
from manage.importers.keepalived.resources import members
from manage.importers.keepalived.settings import Instance
from manage.importers.keepalived.unsupported_keywords import NO_VRRP
from manage.importers.keepalived.virtual_servers import VirtualServers
from manage.importers.keepalived.vrrp_groups import Service, services
from manage.importers.proposal import (
    ActivityTests,
    MigratedService,
    NotImported,
    Place,
    PreviewNote,
    Proposal,
    Source,
    Verdict,
)

_TYPICAL = re.compile(
    rb"\b(vrrp_(instance|script|sync_group)|virtual_server|global_defs)\b|(?m:^[ \t]*include[rmwba]?[ \t])"
)


def recognises(data: bytes) -> bool:
    """Return whether the data contains a typical keepalived keyword.

    NULs are skipped, so that the importer can report the encoding of a UTF-16 file.
    """
    return not (is_xml(data) and b"<<<<<<<" not in data) and _TYPICAL.search(data.replace(b"\0", b"")) is not None


def propose(sources: Sequence[Source], copy: WorkingCopy) -> Proposal:
    """Convert the nodes' keepalived.conf files to one import proposal. Raises NotImported."""
    remarks: list[PreviewNote] = []
    machines = settings_by_node(sources, copy.member_names(), remarks)
    found = services(machines, remarks)
    _refuse_known_addresses(found, copy)
    objects = ResourceBuilder(copy, remarks)
    for service in found:
        service.group_id = objects.new_id(service.name, may_be_taken=not service.addresses)
    placement = Placement(found, objects)
    servers = VirtualServers(machines, found, objects)
    for service in found:
        _add(service, placement, servers, objects)
    servers.add_shared_clone()
    if not objects.lines:
        hints = [(each.place, each.text) for each in objects.remarks if each.place and each.verdict is Verdict.TO_DO]
        raise NotImported((Place(sources[0].name), "the file has neither a vrrp_instance nor a virtual_server"), *hints)
    for node in machines:
        text = (
            "keepalived is still running and would compete for the virtual IPs: run 'systemctl disable "
            "--now keepalived'"
        )
        objects.require(node, "! systemctl --quiet is-active keepalived", text)
        text = "keepalived would start at the next boot: run 'systemctl disable keepalived'"
        objects.require(
            node, "! systemctl --quiet is-enabled keepalived || ! test -s /etc/keepalived/keepalived.conf", text
        )
    _handle_fencing_and_quorum(copy, objects)
    return replace(objects.proposal(), services=tuple(map(_migrated, found)))


def _migrated(service: Service) -> MigratedService:
    router = max(service.routers, key=lambda router: any(each.addresses for each in router.values()))
    tests = {node: activity_tests(instance) for node, instance in router.items()}
    files = (notify_scripts.starting_state(service),) if service.notify_program else ()
    return MigratedService(
        service.group_id,
        service.first.place,
        tests,
        is_sticky(service),
        files,
        may_promote=bool(service.notify_program),
    )


def _add(service: Service, placement: Placement, servers: VirtualServers, objects: ResourceBuilder) -> None:
    group = service.group_id
    parts = members(service, objects)
    if service.notify_program or not parts:
        parts.append(notify_scripts.marker(service, group, objects))
    if service.notify_program:
        notify_scripts.alert(service, group, parts, placement, objects)
    parts += servers.member(service, group)
    stickiness = placement.stickiness(service, len(parts))
    objects.lines.append(f"group {group} {' '.join(parts)} meta resource-stickiness={stickiness}")
    names = listed(instance.name for instance in service.instances_on(service.nodes[0]))
    what = listed(service.addresses) if service.addresses else "no address"
    objects.note(
        Verdict.SAME,
        service.first.place,
        f"{names}: imported as the group {group}, which runs on one node at a time with {what}",
    )
    objects.note(Verdict.DIFFERS, None, NO_VRRP)
    for instance in (
        each for node in service.nodes for each in service.instances_on(node) if each.peers >= len(service.nodes)
    ):
        text = (
            f"{instance.name} has VRRP peers outside the cluster: stop keepalived on those peers, or "
            "they will also claim the virtual IPs"
        )
        objects.note(Verdict.TO_DO, instance.place, text)
    placement.constrain(service, group, len(parts))


def _refuse_known_addresses(found: Sequence[Service], copy: WorkingCopy) -> None:
    known = virtual_ips(copy.cib)
    twice = [
        (
            address.place,
            f"the resource {known[address.ip]} already uses {address.ip}; this file may have been imported before",
        )
        for service in found
        for instance in service.instances_on(service.nodes[0])
        for address in instance.addresses
        if address.ip in known
    ]
    if twice:
        raise NotImported(*twice)


def _handle_fencing_and_quorum(copy: WorkingCopy, objects: ResourceBuilder) -> None:
    options, there = cluster_options(copy.document), resources(copy.document)
    unfenced = Verdict.DIFFERS if len(copy.member_names()) > 2 else Verdict.SAME
    if not options.stonith_enabled:
        text = "fencing is disabled, so a virtual IP can be active on both sides of a network partition (split brain)"
        objects.note(unfenced, None, text)
    elif options.watchdog_timeout_ms or any(each.standard == "stonith" for each in there):
        objects.note(
            Verdict.DIFFERS,
            None,
            "a lost node is fenced before its virtual IPs fail over, so they are never active on two nodes",
        )
    elif there or "fencing-enabled" in options.values:
        objects.note(
            Verdict.TO_DO, None, "no resource starts until a fence device is configured: run 'crm cluster fence-setup'"
        )
    else:
        objects.lines.append("property stonith-enabled=false")
        text = (
            "the import disables fencing, which keepalived did not have either. A virtual IP can "
            "therefore be active on both sides of a network partition (split brain). Before you add "
            "shared disks or databases, run 'crm cluster fence-setup'"
        )
        objects.note(unfenced, None, text)
    if len(copy.member_names()) > 2:
        text = (
            "services run only while a majority of the nodes is up. To let a single node continue, at the "
            "risk of split brain, run 'crm configure property no-quorum-policy=ignore'"
        )
        objects.note(Verdict.DIFFERS, None, text)


def activity_tests(instance: Instance) -> ActivityTests:
    """Return the tests for one node. keepalived logs each state that it enters, but logs no state when it stops."""
    entering = shlex.quote(f"({instance.name}) Entering ")
    states = f"journalctl --boot --output=cat --unit=keepalived.service | grep -aF {entering}"
    is_active = "false"
    for address in instance.addresses[:1]:  # LVS real servers keep the virtual IP on lo, whose index is 1.
        is_active = f"ip -oneline address show to {address.ip} | grep -qv '^1:'"
    return ActivityTests(is_active, f"{states} | tail -n 1 | grep -q 'Entering MASTER'", states)
