"""Finds copies of the cluster's services on a machine that is about to join."""

from __future__ import annotations

import os
import shlex
import time
from collections.abc import Collection, Iterator, Sequence

from cib.document import Document
from lrmd.systemd.resource_units import units_of
from manage.configuration.checks.systemd_units_check import is_unit_active
from manage.nodes.joining.messages import Finding, ManagedService
from manage.resources.agents.manual_operations import operation_on
from manage.state.status.conditions import cluster_of
from ocf.lib.mounts import mounted_at, read_mounts
from pengine.constants import ADDRESSES, BUNDLE, CLONE, PRIMITIVE


def managed_services(document: Document) -> tuple[ManagedService, ...]:
    """Describe the primitives that may run on only one node at a time."""
    cluster = cluster_of(document, int(time.time()))
    found = []
    for each in (each for each in cluster.by_id.values() if each.kind == PRIMITIVE and each.top().kind < CLONE):
        if cluster.nodes and not (each.is_fence_device or each.removed or each.outermost().kind == BUNDLE):
            given = operation_on(cluster, each, "monitor", cluster.nodes[0]).parameters
            address = given.get("ip", given.get("ipv6addr", "")) if each.type in ADDRESSES else ""
            directory = given.get("directory", "") if each.type == "Filesystem" else ""
            found.append(
                ManagedService(each.id, each.standard, each.type, bool(each.found.running_on), address, directory)
            )
    return tuple(found)


def about_local_copies(services: Sequence[ManagedService], addresses: Collection[str]) -> Iterator[Finding]:
    """Report the services that run on this machine. `addresses` are the machine's."""
    mounts = read_mounts()
    for each in services:
        if active := [unit for unit in units_of(each.standard, each.type) if is_unit_active(unit)]:
            copy, remedy = f"{active[0]} is running", f"run 'systemctl stop {shlex.quote(active[0])}'"
        elif each.address and each.address in addresses:
            copy, remedy = f"the address {each.address} is configured", "remove that address"
        elif each.directory and mounted_at(mounts, os.path.normpath(each.directory)):
            copy, remedy = f"{each.directory} is mounted", "unmount it"
        else:
            continue
        effect = "find a second copy and restart the service" if each.is_active else "take control of it"
        text = f"{copy} on this machine, but belongs to the resource {each.resource}. The cluster would {effect}"
        yield Finding(text, remedy, refuses=each.is_active)
