"""Decide what a device's `status` action proves about a node's power."""

from cib.catalogue.fence_agents import POWER_CONTROLLERS
from stonith.agent_metadata import FenceAgentMetadata
from stonith.device import Device


def reports_power(device: Device, known: FenceAgentMetadata) -> bool:
    """Return whether the device's `status` describes a node's power, as opposed to its storage access or SBD slot."""
    is_storage = device.provides == "unfencing" or known.on_is_unfencing or known.on_target
    return known.supports("status") and not (is_storage or device.is_sbd or device.only_listens)


def is_authoritative(device: Device, known: FenceAgentMetadata) -> bool:
    """Return whether the device's "off" means that the node runs nowhere.

    That does not hold for an agent that sees one hypervisor, which reports "off" after a live migration.
    """
    return reports_power(device, known) and (device.agent in POWER_CONTROLLERS or known.is_status_authoritative)
