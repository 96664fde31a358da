"""The rule that a BMC belongs to exactly one node.

A BMC ignores the name of the fencing target. If it is used for another node, it powers off its own machine and reports
success, while the target keeps running. A device that breaks the rule is therefore rejected at commit and never used.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator, Sequence
from typing import Literal, NamedTuple

from msgspec import Struct

from cib.values.scalars import is_true
from ipc.access.placeholders import MARK
from stonith.device import Device
from stonith.host_mapping import configured_check, device_name_of, parse_host_list, static_names

IPMI_AGENTS = frozenset(
    {"fence_ipmilan", "fence_ipmilanplus", "fence_idrac", "fence_imm", "fence_ilo3", "fence_ilo4", "fence_ilo5"}
)
_OTHER_AGENTS = frozenset(
    {
        "fence_alom", "fence_amt", "fence_amt_ws", "fence_drac", "fence_ilo", "fence_ilo2", "fence_ilo3_ssh",
        "fence_ilo4_ssh", "fence_ilo5_ssh", "fence_ilo_mp", "fence_ilo_ssh", "fence_redfish", "fence_rsa", "fence_rsb",
    }
)  # fmt: skip
"""Agents for chassis managers, such as fence_drac5, are not listed, because they select a machine by its plug."""
_PLUGINS = {
    "external/drac5": ("hostname", "ipaddr"),
    "external/ibmrsa": ("hostname", "ipaddr"),
    "external/ibmrsa-telnet": ("nodename", "ip_address"),
    "external/ipmi": ("hostname", "ipaddr"),
    "external/riloe": ("hostlist", "ilo_hostname"),
}
"""The classic STONITH plugins for BMCs, with the parameters that name the node and the BMC's address."""
BMC_AGENTS = IPMI_AGENTS | _OTHER_AGENTS | _PLUGINS.keys()
_IPMI_PORTS = ("623",)
_OTHER_PORTS = ("22", "23", "443")
_BMC_ITSELF = ("0x20", "32")
"""The values of the IPMI parameter `target` that do not bridge to another controller."""
_UNLISTED_NODES = (":1", ":2")
"""Two names that no host map can contain."""

FaultKind = Literal["no-host-list", "host-check", "several-nodes", "shared"]


class OwnershipFault(Struct, frozen=True):
    """A device that would use one BMC to fence more than one node."""

    device: Device
    kind: FaultKind
    nodes: tuple[str, ...] = ()
    """The nodes that share the BMC. Empty if the device accepts any node."""
    other_device: str = ""
    """For `shared`, a device that uses the same BMC for another node."""

    @property
    def cause(self) -> str:
        """The mistake in the configuration, as a clause."""
        match self.kind:
            case "no-host-list":
                return "the device has no pcmk_host_list"
            case "host-check":
                return f"pcmk_host_check={self.device.parameters['pcmk_host_check']} lets the device fence any node"
            case "several-nodes":
                return f"the device uses the same BMC for {' and '.join(self.nodes)}"
            case "shared":
                return f"the BMC of {self.nodes[0]} is also the BMC of {self.nodes[1]} according to {self.other_device}"

    @property
    def correction(self) -> str:
        """An imperative sentence without a full stop."""
        match self.kind:
            case "no-host-list":
                return "Set pcmk_host_list to the node that the BMC belongs to"
            case "host-check":
                return "Remove pcmk_host_check"
            case "several-nodes":
                return "Configure one device for each node, with the address of that node's BMC"
            case "shared":
                return "Correct the BMC address or the node name in one of the two devices"

    @property
    def text(self) -> str:
        """The mistake, its consequence and its correction."""
        return f"{self.cause}. A BMC controls one machine, so fencing could reset the wrong node. {self.correction}"


_Controller = tuple[str, str, str]
"""The address, port and bridged IPMI target to which an agent sends its commands. The defaults are empty strings."""


class _Use(NamedTuple):
    """The machine that a device would power off in order to fence a node."""

    device: Device
    node: str
    controller: _Controller
    system: str
    """The Redfish system. If it is empty, the agent selects the controller's first system."""


def is_bmc(device: Device) -> bool:
    """Return whether the device's agent is known to control BMCs."""
    return device.agent in BMC_AGENTS


def ownership_faults(devices: Sequence[Device]) -> list[OwnershipFault]:
    """Return one fault for each device that breaks the rule, in configuration order.

    If two devices assign one BMC to different nodes, both are faulty, because either could be the wrong one.
    """
    bmcs = [device for device in devices if is_bmc(device)]
    faults = {device.id: fault for device in bmcs if (fault := _own_fault(device))}
    uses = [_use(device, node) for device in bmcs if device.id not in faults for node in _listed_nodes(device)]
    for use, other in _conflicts(uses):
        faults.setdefault(use.device.id, OwnershipFault(use.device, "shared", (use.node, other.node), other.device.id))
    return [faults[device.id] for device in bmcs if device.id in faults]


def _own_fault(device: Device) -> OwnershipFault | None:
    """Return the fault that a BMC device has regardless of the other devices."""
    nodes = _listed_nodes(device)
    if _accepts_any_node(device) and any(_conflicts(_use(device, node) for node in _UNLISTED_NODES)):
        return OwnershipFault(device, "host-check" if nodes else "no-host-list")
    for use, other in _conflicts(_use(device, node) for node in nodes):
        return OwnershipFault(device, "several-nodes", (use.node, other.node))
    return None


def _accepts_any_node(device: Device) -> bool:
    """Return whether the fencer could choose the device for a node that the device does not list."""
    check = configured_check(device)
    if device.agent in _PLUGINS:  # A plugin lists its own node.
        return check in ("status", "none")
    return check != "static-list"


def _listed_nodes(device: Device) -> list[str]:
    """Return the nodes that a device lists. A short name is omitted if its fully qualified name is also listed."""
    names = static_names(device)
    if device.agent in _PLUGINS and configured_check(device) != "static-list":
        names = parse_host_list(device.parameters.get(_PLUGINS[device.agent][0], ""))
    short_names = {name.lower().partition(".")[0] for name in names if "." in name}
    return [name for name in names if name.lower() not in short_names]


def _conflicts(uses: Iterable[_Use]) -> Iterator[tuple[_Use, _Use]]:
    """Yield each use that may power off the same machine as a use for another node, together with that use."""
    listed = list(uses)
    by_machine: dict[tuple[_Controller, str | None], dict[str, _Use]] = {}
    """The first use for each node, by controller and system. The system None collects all systems."""
    for use in listed:
        for system in (use.system, None):
            by_machine.setdefault((use.controller, system), {}).setdefault(use.node.lower(), use)
    for use in listed:
        systems = (use.system, "") if use.system else (None,)
        others = (each for system in systems for each in by_machine.get((use.controller, system), {}).items())
        if other := next((each for node, each in others if node != use.node.lower()), None):
            yield use, other


def _use(device: Device, node: str) -> _Use:
    if device.agent in _PLUGINS:
        address = device.parameters.get(_PLUGINS[device.agent][1], "")
        return _Use(device, node, (_canonical_address(device, address), "", ""), "")
    address = _value(device, node, "ip", "ipaddr")
    if is_true(_value(device, node, "port_as_ip")):
        address = _value(device, node, "plug", "port") or address
    port = _value(device, node, "ipport")
    is_ipmi = device.agent in IPMI_AGENTS
    target = _value(device, node, "target").lower() if is_ipmi else ""
    controller = (
        _canonical_address(device, address),
        "" if port in (_IPMI_PORTS if is_ipmi else _OTHER_PORTS) else port,
        "" if target in _BMC_ITSELF else target,
    )
    system = _value(device, node, "systems_uri") if device.agent == "fence_redfish" else ""
    return _Use(device, node, controller, system.rstrip("/"))


def _value(device: Device, node: str, *names: str) -> str:
    """Return the value that the agent receives for a parameter when it fences a node. `names` are synonyms.

    The value is the configured one, or else the node's entry in the host map if the parameter is the host argument.
    """
    for name, value in device.parameters.items():
        if name.replace("-", "_") in names and value != "dynamic":
            return value.strip()
    host_argument = device.parameters.get("pcmk_host_argument") or "plug"
    return device_name_of(device, node) if host_argument.replace("-", "_") in names else ""


def _canonical_address(device: Device, address: str) -> str:
    """Return an address in a form that can be compared. An unknown address differs from those of other devices."""
    if address in ("", MARK):
        return f"the address of {device.id}"
    try:
        return str(ipaddress.ip_address(address.strip("[]")))
    except ValueError:
        return address.lower().rstrip(".")
