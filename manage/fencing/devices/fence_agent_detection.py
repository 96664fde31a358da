"""Suggest fence agents for this machine from /sys and /dev, without contacting any device or network."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from msgspec import Struct

from ipc.files.optional_files import text_or_empty

_BMC_DEVICES = ("dev/ipmi0", "dev/ipmi/0", "dev/ipmidev/0")
"""The device files that indicate a BMC."""
_BMC_AGENT_BY_VENDOR = (("Dell", "fence_idrac"), ("HPE", "fence_ilo5"), ("HP", "fence_ilo4"), ("LENOVO", "fence_imm"))
_AZURE = "7783-7084-3265-9085-8269-3286-77"
"""The chassis asset tag that distinguishes Azure machines from other Hyper-V guests."""
_MACHINES = (
    ("sys_vendor", "Amazon EC2", "an AWS EC2 instance", ("fence_aws",)),
    ("sys_vendor", "Google", "a Google Cloud instance", ("fence_gce",)),
    ("chassis_asset_tag", _AZURE, "an Azure virtual machine", ("fence_azure_arm",)),
    ("sys_vendor", "Alibaba Cloud", "an Alibaba Cloud instance", ("fence_aliyun",)),
    ("sys_vendor", "OpenStack", "an OpenStack instance", ("fence_openstack",)),
    ("sys_vendor", "VMware", "a VMware virtual machine", ("fence_vmware_rest",)),
    ("sys_vendor", "innotek", "a VirtualBox virtual machine", ("fence_vbox",)),
    ("sys_vendor", "oVirt", "an oVirt virtual machine", ("fence_rhevm",)),
    ("sys_vendor", "Xen", "a Xen virtual machine", ("fence_xenapi",)),
    ("sys_vendor", "QEMU", "a QEMU or KVM virtual machine", ("fence_virsh", "fence_pve")),
)
"""For each platform: the DMI field and prefix that identify it, a description, and its fence agents."""
_WIZARDS = {"fence_aws": "aws-fencing", "fence_gce": "gcp-fencing", "fence_azure_arm": "azure-fencing"}
_SHARED = ("-iscsi-", "-fc-", "-fc0x", "-sas-exp")


class SuitableAgent(Struct, frozen=True):
    """A fence agent that suits this machine, with the reason for the suggestion."""

    agent: str
    why: str
    values: tuple[tuple[str, str], ...] = ()
    """Parameter values that were detected."""

    @property
    def wizard(self) -> str:
        """The name of the wizard that configures this agent, or an empty string."""
        return _WIZARDS.get(self.agent, "")


def suggest_agents(root: Path = Path("/")) -> list[SuitableAgent]:
    """Return the fence agents that suit this machine, best match first. `root` is the filesystem root."""
    return [*_bmc_agents(root), *_platform_agents(root), *_shared_disk_agents(root)]


def _bmc_agents(root: Path) -> Iterator[SuitableAgent]:
    device = next((each for each in _BMC_DEVICES if (root / each).exists()), None)
    if device is None:
        return
    vendor = _dmi_field(root, "sys_vendor")
    agent = next((agent for maker, agent in _BMC_AGENT_BY_VENDOR if vendor.startswith(maker)), "fence_ipmilan")
    yield SuitableAgent(agent, f"this machine has a BMC for IPMI (/{device}{f', {vendor}' if vendor else ''})")


def _platform_agents(root: Path) -> Iterator[SuitableAgent]:
    for field, text, what, agents in _MACHINES:
        if _dmi_field(root, field).startswith(text):
            yield from (SuitableAgent(agent, f"this machine is {what}") for agent in agents)
            return


def _shared_disk_agents(root: Path) -> Iterator[SuitableAgent]:
    """Suggest SBD fencing for each disk that may be shared between nodes, meaning a whole disk attached through iSCSI,
    Fibre Channel or a SAS expander.
    """
    try:
        names = sorted(each.name for each in (root / "dev/disk/by-path").iterdir())
    except OSError:
        return
    for name in names:
        if any(mark in name for mark in _SHARED) and "-part" not in name:
            disk = f"/dev/disk/by-path/{name}"
            yield SuitableAgent("fence_sbd", f"the disk {disk} may be shared", (("devices", disk),))


def _dmi_field(root: Path, field: str) -> str:
    """Return a DMI field of this machine, or an empty string if it cannot be read."""
    return text_or_empty(root / "sys/class/dmi/id" / field).strip()
