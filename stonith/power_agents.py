"""Decide what a device's `status` action proves about a node's power."""

from stonith.agent_metadata import FenceAgentMetadata
from stonith.device import Device

_AUTHORITATIVE_AGENTS = frozenset(
    f"fence_{name}"
    for names in (
        # BMCs and blade enclosures
        "alom amt amt_ws bladecenter cisco_ucs drac drac5 hds_cb hpblade ibmblade idrac ilo ilo2 ilo3 ilo3_ssh ilo4 "
        "ilo4_ssh ilo5 ilo5_ssh ilo_moonshot ilo_mp ilo_ssh imm intelmodular ipmilan ipmilanplus redfish rsa rsb",
        # PDUs
        "apc apc_snmp cdu cyberpower_ssh eaton_snmp eaton_ssh emerson eps ipdu lindypdu netio powerman raritan "
        "raritan_px3 tripplite_snmp wti",
        # Clouds
        "aliyun aws azure_arm gce ibm_powervs ibm_vpc",
    )
    for name in names.split()
)


def reports_power(device: Device, known: FenceAgentMetadata) -> bool:
    """Return whether the device's `status` describes a node's power, as opposed to its storage access or SBD slot."""
    is_storage = device.provides == "unfencing" or known.on_is_unfencing or known.on_target
    return known.supports("status") and not (is_storage or device.is_sbd or device.only_listens)


def is_authoritative(device: Device, known: FenceAgentMetadata) -> bool:
    """Return whether the device's "off" means that the node runs nowhere.

    That does not hold for an agent that sees one hypervisor, which reports "off" after a live migration.
    """
    return reports_power(device, known) and (device.agent in _AUTHORITATIVE_AGENTS or known.is_status_authoritative)
