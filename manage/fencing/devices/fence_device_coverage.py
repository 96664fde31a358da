"""Finds the nodes that the configured fence devices do not cover."""

from __future__ import annotations

from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from manage.configuration.checks.fencing_check import devices_for, fencing_device_sets
from manage.fencing.devices.fence_device_queries import run_locally
from stonith.device_query import DeviceQuery
from stonith.events import DevicesChanged
from stonith.host_mapping import configured_check


def nodes_without_device(document: Document, nodes: list[str]) -> list[str]:
    """Return the nodes that no enabled fence device can fence.

    If a device has no configured host list, run its agent to find out which nodes it can fence.
    """
    fencing = devices_of(document, concurrent=True)

    def has_device(node: str) -> bool:
        # fence_kdump does not count, because it succeeds only while the node writes a crash dump.
        found = [each for each in devices_for(fencing, node) if not each.only_listens]
        if any(configured_check(each) == "static-list" for each in found):
            return True
        query = DeviceQuery(DevicesChanged(tuple(found)), "devices", node)
        run_locally(query)
        return bool(query.names)

    return [node for node in nodes if not has_device(node)]


def nodes_without_level(document: Document, nodes: list[str]) -> list[str]:
    """Return the nodes that have a fence device, but whose fencing levels name no usable device."""
    fencing = devices_of(document, concurrent=True)
    return [node for node in nodes if devices_for(fencing, node) and not fencing_device_sets(fencing, node)]
