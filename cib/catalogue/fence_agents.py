"""The fence agents whose effect on a node is known."""


def _agents(*groups: str) -> frozenset[str]:
    return frozenset(f"fence_{name}" for names in groups for name in names.split())


POWER_CONTROLLERS = _agents(
    # BMCs and blade enclosures
    "alom amt amt_ws bladecenter cisco_ucs drac drac5 hds_cb hpblade ibmblade idrac ilo ilo2 ilo3 ilo3_ssh ilo4 "
    "ilo4_ssh ilo5 ilo5_ssh ilo_moonshot ilo_mp ilo_ssh imm intelmodular ipmilan ipmilanplus redfish rsa rsb",
    # PDUs
    "apc apc_snmp cdu cyberpower_ssh eaton_snmp eaton_ssh emerson eps ipdu lindypdu netio powerman raritan "
    "raritan_px3 tripplite_snmp wti",
    # Clouds
    "aliyun aws azure_arm gce ibm_powervs ibm_vpc",
)
"""The agents that switch a node's power, and whose "off" means that the node runs nowhere."""

HALTING_AGENTS = (
    POWER_CONTROLLERS
    | _agents("kubevirt ldom lpar nutanix_ahv openstack pve rhevm vbox virsh virt vmware vmware_rest vmware_soap")
    | _agents("vmware_vcloud xenapi xvm zvm zvmip sbd")
    | {f"external/{name}" for name in ("ec2", "ipmi", "libvirt", "riloe", "sbd", "vcenter")}
)
"""The agents that end all of a node's processes, unlike those that only cut it off from its disks or its network."""

AUXILIARY_AGENTS = _agents("heuristics_ping kdump watchdog")
"""The agents that do nothing to a node themselves."""
