"""IPaddr2 resource agent: adds and removes a virtual IP address through netlink, and announces it on the network.

It accepts the parameters of the IPaddr2 agent in resource-agents, so existing configurations work unchanged.
"""

import contextlib
import errno
import ipaddress
import os
import sys
import time
import zlib
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

lazy import msgspec

from ipc.files.node_directories import NodeDirectories
from ipc.system.waiting import wait_for
from ipc.text.integer_parsing import is_number
from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import arp, iproute, watch
from ocf.lib.cluster_tools import tool_output
from ocf.lib.machine_addresses import why_permanent
from ocf.lib.netlink import LOOPBACK, Address, Kernel, KernelInterface, NoSuchNamespace
from ocf.lib.network_reconfiguration import postpone_until_usable
from ocf.state_file import head_of, read_state, try_write_state, write_state
lazy from ipc.files.executor_state import running_parameters
lazy from ocf.lib.carriers import carriers_of_other_members
lazy from ocf.lib.cluster_state import ClusterState

_LABEL_BYTES = 15
_COLLISION_WAIT_MS = 500
_DAD_LIMIT_S = 10
_LINK_LIMIT_S = 5
_LINK_OUTAGE_S = 10
"""How long a monitor waits for a lost carrier by default, so that a short interruption of one port stops no service."""
_REPEAT_S = 60
"""How long after a start the monitors announce the address. A switch port may drop all frames for the first 50 s."""
_FOREVER = 2**32 - 1
_PROTOCOLS = {
    "redirect": 1, "kernel": 2, "boot": 3, "static": 4, "ra": 9, "zebra": 11, "bird": 12, "dhcp": 16, "keepalived": 18,
    "babel": 42, "bgp": 186, "isis": 187, "ospf": 188, "rip": 189, "eigrp": 192,
}  # fmt: skip
"""The routing protocols of linux/rtnetlink.h, by their names in ip-route(8)."""


_NO_EFFECT = "Accepted for compatibility with existing configurations. This agent ignores the parameter."
_NO_SHARING = "Accepted and ignored, because this agent does not share the traffic of one address between nodes."

PARAMETERS = (
    Parameter(
        "ip",
        "IPv4 or IPv6 address",
        "The virtual IP address, such as 192.168.1.1 or 2001:db8::1.\n"
        "An IPv6 zone (fe80::5%eth0) selects the interface. A permanent address of a node is rejected.",
        required=True,
        unique=True,
    ),
    Parameter(
        "nic",
        "Network interface",
        "The interface to add the address to. Defaults to the interface of the subnet that contains the address. If\n"
        "the node has never had such a subnet, the default is the interface of the route to the address.\n"
        "An alias such as eth0:1 is read as an interface and a label, but iflabel is preferred for labels.",
    ),
    Parameter(
        "cidr_netmask",
        "CIDR netmask",
        "The prefix length, or a dotted netmask for IPv4. Defaults to the prefix length of the directly connected\n"
        "subnet that contains the address. Without such a subnet, the default is 32 (128 for IPv6).",
        default="",
        former="netmask",
    ),
    Parameter(
        "broadcast",
        "Broadcast address",
        "The broadcast address. Use '+' (the default) for the network address with all host bits set to "
        "1,\nor '-' for the network address with all host bits set to 0.",
        default="",
    ),
    Parameter(
        "iflabel",
        "Interface label",
        "A label to append to the interface name. The result must not exceed 15 characters.",
        default="",
    ),
    Parameter(
        "proto",
        "Routing protocol",
        "Derive the interface and prefix length only from routes of this protocol, such as kernel, static or a number.",
        default="",
    ),
    Parameter(
        "lvs_support",
        "Enable support for LVS DR",
        "Not needed. A copy of the address on the loopback interface always stays in place.",
        kind="boolean",
        default="false",
    ),
    Parameter(
        "lvs_ipv6_addrlabel",
        "Add an IPv6 address label",
        "Give an IPv6 address its own label (RFC 6724), so that outgoing connections prefer another source address.\n"
        "The health checks of an LVS director need this.",
        kind="boolean",
        default="false",
    ),
    Parameter(
        "lvs_ipv6_addrlabel_value",
        "IPv6 address label",
        "The label for lvs_ipv6_addrlabel. It must differ from the system's labels in 'ip addrlabel list'.",
        kind="integer",
        default="99",
    ),
    Parameter("mac", "Cluster IP MAC address", _NO_SHARING, default=""),
    Parameter("clusterip_hash", "Cluster IP hashing function", _NO_SHARING, default="sourceip-sourceport"),
    Parameter("clusterip_hash_seed", "Cluster IP hash seed", _NO_SHARING),
    Parameter("clusterip_firewall", "Cluster IP firewall", _NO_SHARING),
    Parameter("clusterip_table", "Cluster IP iptables table", _NO_SHARING),
    Parameter("clusterip_chain", "Cluster IP iptables chain", _NO_SHARING),
    Parameter("clusterip_mac_mangle", "Cluster IP ARP rewriting", _NO_SHARING),
    Parameter(
        "unique_clone_address",
        "Create a unique address for cloned instances",
        "Give each instance of a globally unique clone its own address, which is calculated by "
        "adding\nthe instance number to the 'ip' parameter.",
        kind="boolean",
        default="false",
    ),
    Parameter(
        "arp_interval",
        "ARP/NA packet interval in ms",
        "Milliseconds between gratuitous ARP packets (IPv4) or neighbour advertisements (IPv6).",
        kind="integer",
        default="200",
    ),
    Parameter(
        "arp_count",
        "ARP/NA packet count sent during initialization",
        "Number of gratuitous ARP packets or neighbour advertisements to send when the resource "
        "starts.\nThe start operation waits only for the first packet. The rest are sent in the "
        "background.\nUnless the number is 0, each monitor in the following minute sends one more.",
        kind="integer",
        default="5",
    ),
    Parameter(
        "arp_count_refresh",
        "ARP/NA packet count sent during monitoring",
        "Number of times that each monitor announces the address by gratuitous ARP or neighbour advertisement.",
        kind="integer",
        default="0",
    ),
    Parameter("arp_bg", "ARP/NA from background", _NO_EFFECT, default=""),
    Parameter("arp_sender", "ARP sender", _NO_EFFECT, default=""),
    Parameter("send_arp_opts", "Options for ARP sender", _NO_EFFECT, default=""),
    Parameter(
        "flush_routes",
        "Flush kernel routing table on stop",
        "Flush the kernel's route cache when the resource stops.",
        kind="boolean",
        default="false",
    ),
    Parameter(
        "run_arping",
        "Run arping for IPv4 collision detection check",
        "Before adding the address, check by ARP that no other host uses it. This takes half a second.",
        kind="boolean",
        default="false",
    ),
    Parameter(
        "nodad",
        "Use nodad flag",
        "Skip IPv6 duplicate address detection.",
        kind="boolean",
        default="false",
    ),
    Parameter(
        "noprefixroute",
        "Use noprefixroute flag",
        "Prevent the kernel from creating a route to the address's network.",
        kind="boolean",
        default="false",
    ),
    Parameter(
        "preferred_lft",
        "IPv6 preferred lifetime",
        "Number of seconds for which an IPv6 address is preferred as a source address, or 'forever'.\n"
        "With 0, the node's own connections do not use the address, and so survive its move.",
        default="0",
    ),
    Parameter(
        "network_namespace",
        "Network namespace to use",
        "The network namespace in which to add the address. A missing namespace is created only for nic=lo.",
        default="",
    ),
    Parameter(
        "check_link_status",
        "Fail when the link is down",
        "Make start and monitor fail if the interface has no carrier, for example because its cable is unplugged.\n"
        "Also set the meta attribute start-retry-delay, or the address stays stopped after all nodes lose the link.\n"
        "By default, the address fails over if start-retry-delay is set and another node has a carrier.",
        kind="boolean",
        former="monitor_link",
    ),
    Parameter("monitor_link", "Fail when the link is down", "Another name for check_link_status.", "boolean"),
)


# Agent actions


@dataclass(frozen=True, slots=True)
class WantedAddress:
    """The virtual IP address as the parameters specify it, before any lookup in the kernel."""

    ip: str
    nic: str
    """The interface name. If empty, the interface of the route to the address is used."""
    label: str
    prefix: int | None
    version: int

    @property
    def is_link_local(self) -> bool:
        """Whether the same IP on another interface is a different address (RFC 4007, RFC 3927)."""
        return ipaddress.ip_address(self.ip).is_link_local

    @property
    def is_loopback(self) -> bool:
        return ipaddress.ip_address(self.ip).is_loopback


def _wanted(call: Call) -> WantedAddress:
    ip = _ip(call)
    nic, _, label = call.text("nic").partition(":")
    zone = call.text("ip").partition("%")[2]
    if zone and nic and zone != nic:
        fail(Exit.NOT_CONFIGURED, f"parameter ip: the zone %{zone} contradicts nic={nic}. Remove one of them")
    try:
        prefix = _prefix(call.text("cidr_netmask"), ip.max_prefixlen)
    except agent.AgentError:
        if not call.tolerant:
            raise
        prefix = None  # the mask may have been valid at the start
    return WantedAddress(str(ip).partition("%")[0], nic or zone, label or call.text("iflabel"), prefix, ip.version)


def _ip(call: Call) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Return the virtual IP of this resource instance.

    With `unique_clone_address`, this is the `ip` parameter incremented by the clone instance number.
    """
    try:
        ip = ipaddress.ip_address(call.text("ip"))
        number = call.meta("clone") if call.flag("unique_clone_address") else ""
        return ip + int(number) if is_number(number) else ip
    except ValueError:
        fail(Exit.NOT_CONFIGURED, f"parameter ip: {call.text('ip')!r} is not an IPv4 or IPv6 address")


def _tolerate_invalid_address(handler: agent.Handler, nothing: Exit) -> agent.Handler:
    """Wrap a stop or probe handler so that a resource with an unusable IP address counts as stopped.

    An address is unusable if it is invalid or its network namespace does not exist. In that case, the wrapper returns
    the exit code given in the argument `nothing`.
    """

    def guarded(call: Call) -> Exit:
        if not call.tolerant:
            return handler(call)
        try:
            _wanted(call)
        except agent.AgentError as error:
            sys.stderr.write(f"{error.reason}; treating the resource as stopped\n")
            return nothing
        try:
            return handler(call)
        except NoSuchNamespace as error:
            sys.stderr.write(f"{error.strerror}; treating the resource as stopped\n")
            return nothing

    return guarded


def _prefix(text: str, most: int) -> int | None:
    """Parse a prefix length or dotted netmask. Return None for an empty string."""
    if not text:
        return None
    try:
        prefix = int(text) if is_number(text) else ipaddress.ip_network(f"0.0.0.0/{text}").prefixlen
    except ValueError:
        prefix = -1
    if not 0 < prefix <= most or ("." in text and most != 32):
        fail(Exit.NOT_CONFIGURED, f"parameter cidr_netmask: {text!r} is not a prefix length from 1 to {most}")
    return prefix


def _validate(call: Call) -> None:
    wanted = _wanted(call)
    _preferred_s(call)
    _protocol(call)
    _broadcast(call, wanted, wanted.prefix or 32)
    if _has_address_label(call, wanted) and not 0 <= (label := call.number("lvs_ipv6_addrlabel_value")) < _FOREVER:
        fail(Exit.NOT_CONFIGURED, f"parameter lvs_ipv6_addrlabel_value: {label} is not between 0 and {_FOREVER - 1}")
    shared = call.meta("clone_max") not in ("", "1") and not call.flag("unique_clone_address")
    if call.meta("globally_unique").lower() == "true" and shared:
        reason = "the instances of a globally unique clone cannot share one address"
        fail(Exit.NOT_CONFIGURED, f"{reason}. Set unique_clone_address=true")


def _preferred_s(call: Call) -> int | None:
    """Return the preferred lifetime of an IPv6 address in seconds, or None if it is unlimited."""
    text = call.text("preferred_lft")
    if text in ("forever", ""):
        return None
    if not (is_number(text) and int(text) < _FOREVER):
        fail(Exit.NOT_CONFIGURED, f"parameter preferred_lft: {text!r} is neither forever nor a number of seconds")
    return int(text)


def _protocol(call: Call) -> int | None:
    text = call.text("proto")
    if is_number(text) and int(text) < 256:
        return int(text)
    if text and text not in _PROTOCOLS:
        # Not an error, because 1.2 accepts any value, and its resources must keep running.
        expected = f"a number below 256 or one of {', '.join(_PROTOCOLS)}"
        call.warn(f"ignoring parameter proto: {text!r} is not {expected}")
    return _PROTOCOLS.get(text)


def _kernel(call: Call) -> Kernel:
    return Kernel(call.text("network_namespace"))


def _present(call: Call, kernel: Kernel, wanted: WantedAddress) -> list[Address]:
    """Return the kernel's address entries that match the virtual IP.

    If an interface is configured, search only there and where this resource added the address. The two differ after the
    interface was renamed or the nic parameter was changed.
    """
    found = kernel.addresses(wanted.ip)
    if not found or not wanted.nic:
        # LVS real servers also keep the address on the loopback interface, where other hosts do not see it.
        indexes = {each.index for each in found if each.index != LOOPBACK or wanted.is_loopback}
    else:
        # Compare indexes, because an interface can have several names.
        indexes = {interface.index} if (interface := kernel.interface(wanted.nic)) else set()
    return [each for each in found if each.index in indexes or _is_recorded(_records(call, wanted).resource, each)]


class _Records(NamedTuple):
    """The state files in which a start saves the virtual IP's interface index and prefix length."""

    address: Path
    """Shared by all resources with this IP. It stays valid if a resource is renamed."""
    resource: Path


def _records(call: Call, wanted: WantedAddress) -> _Records:
    stem = f"IPaddr2-{wanted.ip}@{Path(call.text('network_namespace')).name}"
    # The checksum keeps the file name valid, whatever the resource and interface are called.
    owner = zlib.crc32(os.fsencode(wanted.nic if wanted.is_link_local else call.instance))
    return _Records(call.state_directory / f"{stem}.state", call.state_directory / f"{stem}.{owner:08x}.state")


def _is_recorded(record: Path, address: Address) -> bool:
    return read_state(record) == f"{address.index} {address.prefix}"


def _why_foreign(call: Call, wanted: WantedAddress, address: Address) -> str:
    """Return the reason why an IP address belongs to the machine itself and not to this resource.

    Return an empty string if the address is the resource's virtual IP.
    """
    if address.marked:
        return ""
    if any(_is_recorded(record, address) for record in _records(call, wanted)):
        return ""
    reason = why_permanent(address, use_files=not call.text("network_namespace"))
    # An interface without an address has no route from which a start could derive nic or cidr_netmask.
    matches_start = wanted.nic and address.prefix == (wanted.prefix or (32 if wanted.version == 4 else 128))
    if not reason and address.first and not matches_start:
        reason = f"the first address of {address.interface}"
    return "" if reason and _adopt(call, wanted, address) else reason


def _adopt(call: Call, wanted: WantedAddress, address: Address) -> bool:
    """Record an address as this resource's own if the cluster has already run it here, and return whether it has.

    An address that another agent or an administrator added has no mark and no record. It may begin to look permanent
    while the cluster runs it, for example when the interface loses its DHCP lease. Only the executor's state then
    identifies it. The result is also stored on disk, because the boot configuration may add the address again.
    """
    directories, records = NodeDirectories.from_environment(), _records(call, wanted)
    inherited = directories.state / "inherited-addresses" / records.resource.name
    running = running_parameters(directories, call.instance)
    is_same = all(running.get(name, "") == call.text(name) for name in ("ip", "nic", "network_namespace"))
    if is_same and not read_state(records.resource):
        try_write_state(inherited, address.interface)
    elif head_of(inherited) != address.interface:
        return False
    for record in records:
        try_write_state(record, f"{address.index} {address.prefix}")
    return True


def _reject_permanent(call: Call, wanted: WantedAddress, addresses: list[Address]) -> None:
    """Fail the action if the virtual IP is one of this node's permanent addresses.

    The error is fatal, so the cluster does not try to start the resource on another node either.
    """
    for address in addresses:
        if reason := _why_foreign(call, wanted, address):
            fail(Exit.NOT_CONFIGURED, f"{wanted.ip} is this node's own address ({reason}). Choose an unused address")


def _removable(call: Call, kernel: Kernel, wanted: WantedAddress) -> list[Address]:
    return [each for each in _present(call, kernel, wanted) if not _why_foreign(call, wanted, each)]


def _subnet_record(call: Call, wanted: WantedAddress) -> Path:
    """Return the file whose existence means that the node has had a subnet that contains the virtual IP.

    Nothing else distinguishes a subnet that is gone from a routed address, which belongs on the interface of its route.
    The file survives a reboot, because the interface may be missing afterwards.
    """
    return NodeDirectories.from_environment().state / "connected-addresses" / _records(call, wanted).address.name


def _record_subnet(call: Call, kernel: Kernel, wanted: WantedAddress) -> None:
    """Create the subnet record if one of the node's own addresses is in the virtual IP's subnet.

    Other virtual IPs do not count. With cidr_netmask, a routed address creates a subnet that ends when it stops.
    """
    record = _subnet_record(call, wanted)
    if wanted.nic or os.path.exists(record) or not os.path.isdir(record.parents[1]):
        return
    for each in kernel.neighbours_of(wanted.ip):
        is_virtual = each.marked or _is_recorded(_records(call, replace(wanted, ip=each.ip)).address, each)
        if not is_virtual and (each.first or why_permanent(each, use_files=not call.text("network_namespace"))):
            try_write_state(record, f"{each.interface}\n")
            return


def _interface_and_prefix(
    call: Call, kernel: Kernel, wanted: WantedAddress, present: list[Address]
) -> tuple[KernelInterface, int]:
    """Return the interface and prefix length to use. Raise AgentError if no interface can be determined."""
    name = wanted.nic or (present[0].interface if present else "lo" if wanted.is_loopback else "")
    interface = kernel.interface(name) if name else None
    if interface is None and name:
        fail(Exit.GENERIC, f"there is no interface {name} on this node")
    prefix = wanted.prefix or (8 if wanted.is_loopback and wanted.version == 4 else None)
    # Dumping the routes takes longer than the rest of the start, so do it only if a parameter is missing.
    route = (
        None if interface and prefix else kernel.route_to(wanted.ip, interface, prefix=prefix, protocol=_protocol(call))
    )
    if interface is None and not (route and route.subnet_prefix) and os.path.exists(_subnet_record(call, wanted)):
        advice = "Repair the network, or set the nic parameter if the address is now routed"
        fail(Exit.GENERIC, f"no interface is in the subnet of {wanted.ip} any more. {advice}")
    if route:
        interface, prefix = interface or kernel.interface(route.interface), prefix or route.subnet_prefix
        if route.subnet_prefix is None:
            sys.stderr.write(
                f"{wanted.ip} is in no subnet of {route.interface}, so clients need a route to this node\n"
            )
    if interface is None:
        fail(Exit.GENERIC, f"no route to {wanted.ip}. Specify the interface with the nic parameter")
    return interface, prefix or (32 if wanted.version == 4 else 128)


def _broadcast(call: Call, wanted: WantedAddress, prefix: int) -> str:
    """Return the broadcast address: the configured one, or the address with its host bits set (+) or cleared (-)."""
    given = call.text("broadcast")
    if wanted.version == 6 or (given in ("", "+", "-") and prefix > 30) or (not given and wanted.is_loopback):
        return ""
    network = ipaddress.ip_network(f"{wanted.ip}/{prefix}", strict=False)
    if given in ("", "+"):
        return str(network.broadcast_address)
    try:
        return str(network.network_address if given == "-" else ipaddress.IPv4Address(given))
    except ValueError:
        fail(Exit.NOT_CONFIGURED, f"parameter broadcast: {given!r} is not an IPv4 address, '+' or '-'")


def _start(call: Call) -> Exit:
    wanted = _wanted(call)
    # A new namespace has only the loopback interface, so creating one would not help any other address.
    is_on_loopback = wanted.nic == "lo" if wanted.nic else wanted.is_loopback
    with Kernel(call.text("network_namespace"), create=is_on_loopback) as kernel:
        present = _present(call, kernel, wanted)
        _reject_permanent(call, wanted, present)
        interface, prefix = _interface_and_prefix(call, kernel, wanted, present)
        _record_subnet(call, kernel, wanted)
        if interface.up:
            _require_link(call, kernel, wanted, interface, 0)
        elif not (wanted.nic or wanted.is_loopback):
            fail(Exit.GENERIC, f"the subnet of {wanted.ip} is on {interface.name}, which is down")
        rivals = (
            [] if wanted.is_link_local else [each for each in kernel.addresses(wanted.ip) if each.index != LOOPBACK]
        )
        if elsewhere := [each.interface for each in (*present, *rivals) if each.index != interface.index]:
            fail(Exit.GENERIC, f"cannot add {wanted.ip} to {interface.name}: it is already on {elsewhere[0]}")
        station = arp.AddressBinding(interface.name, interface.index, interface.mac, wanted.ip)
        if not present:
            _add(call, kernel, wanted, interface, prefix, station)
        if not interface.up:
            _bring_up(call, kernel, wanted, interface)
        if wanted.version == 6 and not call.flag("nodad"):
            _wait_for_duplicate_detection(call, kernel, wanted)
    if interface.resolves:
        _announce(call, station)
    return Exit.OK


def _bring_up(call: Call, kernel: Kernel, wanted: WantedAddress, interface: KernelInterface) -> None:
    """Bring an interface up. If the link is checked, allow time for its negotiation."""
    kernel.set_up(interface)
    _require_link(call, kernel, wanted, interface, min(_LINK_LIMIT_S, call.limit_s / 4))


def _require_link(
    call: Call,
    kernel: Kernel,
    wanted: WantedAddress,
    interface: KernelInterface,
    wait_s: float,
    *,
    is_start: bool = True,
) -> None:
    """Fail the action if the interface needs a carrier, and has none within `wait_s`.

    The wait follows the query of the other members, because the ports of a switch do not all return at once.
    The result is never "not running". After such a probe, the cluster would start the address on a second node.
    """
    deadline = time.monotonic() + call.limit_s - 1
    if interface.has_link or not _needs_link(call, wanted, interface, is_start=is_start):
        return
    wait_s = min(wait_s, deadline - time.monotonic())
    if not wait_for(lambda: (kernel.interface(interface.name) or interface).has_link, wait_s, 0.05):
        fail(Exit.GENERIC, f"{interface.name} has no link")


def _needs_link(call: Call, wanted: WantedAddress, interface: KernelInterface, *, is_start: bool) -> bool:
    """Return the value of check_link_status. By default, return whether leaving this node can help."""
    if call.text("check_link_status"):
        return call.flag("check_link_status")
    is_bridge = interface.kind == "bridge"
    if wanted.is_loopback or interface.kind == "tun" or (is_bridge and not _has_ports(interface)):
        return False  # The carrier may depend on a resource that starts later.
    delay = tool_output("crm_resource", "--resource", call.instance, "--meta", "--get-parameter", "start-retry-delay")
    if not any(digit in delay for digit in "123456789"):
        return False  # Without retries, the address could stay stopped after the link has returned.
    # On the other members, the namespace may not exist yet.
    carriers = None if call.text("network_namespace") else carriers_of_other_members(wanted.ip, wanted.nic)
    if carriers and True in carriers.values():
        return True
    if wanted.nic or is_bridge:
        return False  # The interface may be a direct cable to the failed peer.
    if is_start:
        return True  # Without a carrier, the address could not be announced.
    if carriers is None or None in carriers.values():
        return True
    # No reachable member has a carrier. If this node is isolated, only fencing makes it safe to keep its services.
    return not carriers and not _has_fencing()


def _has_ports(bridge: KernelInterface) -> bool:
    return any(Path("/sys/class/net", bridge.name).glob("brif/*"))


def _has_fencing() -> bool:
    state = tool_output("crm_node", "--state", "")
    return bool(state) and msgspec.json.decode(state, type=ClusterState).has_fencing


def _has_address_label(call: Call, wanted: WantedAddress) -> bool:
    return wanted.version == 6 and call.flag("lvs_ipv6_addrlabel")


def _change_address_label(call: Call, wanted: WantedAddress, verb: str) -> None:
    """Add or delete the IPv6 address label, if one is configured. A failure is only logged."""
    if _has_address_label(call, wanted):
        label = str(call.number("lvs_ipv6_addrlabel_value"))
        try:
            iproute.change("addrlabel", verb, "prefix", wanted.ip, "label", label, harmless=("File exists", "No such"))
        except agent.AgentError as error:
            sys.stderr.write(f"{error.reason}\n")


def _add(
    call: Call,
    kernel: Kernel,
    wanted: WantedAddress,
    interface: KernelInterface,
    prefix: int,
    station: arp.AddressBinding,
) -> None:
    label = f"{interface.name}:{wanted.label}" if wanted.label else ""
    if len(label) > _LABEL_BYTES:
        fail(Exit.NOT_CONFIGURED, f"the label {label} has more than {_LABEL_BYTES} characters")
    if call.flag("run_arping") and wanted.version == 4 and interface.resolves and interface.up:
        holder = arp.probe_address(station, _COLLISION_WAIT_MS)
        if holder is not None:
            fail(Exit.GENERIC, f"{wanted.ip} is in use by {holder} on {interface.name}")
    write_error = ""
    try:
        for record in _records(call, wanted):
            write_state(record, f"{interface.index} {prefix}")
    except agent.AgentError as error:  # a full /run must not prevent a failover
        write_error = error.reason
    _change_address_label(call, wanted, "add")
    kernel.add(
        interface,
        wanted.ip,
        prefix,
        broadcast=_broadcast(call, wanted, prefix),
        label=label if wanted.version == 4 else "",
        nodad=wanted.version == 6 and call.flag("nodad"),
        noprefixroute=call.flag("noprefixroute"),
        preferred_s=_preferred_s(call) if wanted.version == 6 else None,
    )
    for address in _present(call, kernel, wanted) if write_error else ():
        if reason := _why_foreign(call, wanted, address):
            kernel.remove(address)
            fail(Exit.GENERIC, f"{write_error}. Without it, a stop would keep {wanted.ip} because it is {reason}")


def _announce(call: Call, station: arp.AddressBinding) -> None:
    """Announce the virtual IP to the local network with gratuitous ARP or an IPv6 neighbour advertisement.

    The first announcement is sent before the start action completes. The repetitions are sent in the background.
    """
    count = call.number("arp_count")
    if count <= 0:
        return
    try:
        announcer = arp.ArpAnnouncer(station)
        announcer.announce()
        announcer.repeat_in_background(count - 1, call.number("arp_interval"), lambda: _is_held(station))
    except OSError as error:
        sys.stderr.write(f"cannot announce {station.ip} on the network: {error.strerror}\n")


def _is_held(station: arp.AddressBinding) -> bool:
    with Kernel() as kernel:  # the process has already entered the resource's network namespace
        return any(each.index == station.index for each in kernel.addresses(station.ip))


def _wait_for_duplicate_detection(call: Call, kernel: Kernel, wanted: WantedAddress) -> None:
    def is_usable() -> bool:
        found = _present(call, kernel, wanted)
        if any(each.duplicate for each in found):
            for each in found:
                kernel.remove(each)
            fail(Exit.GENERIC, f"{wanted.ip} is in use on this link: duplicate address detection failed")
        return bool(found) and not any(each.tentative for each in found)

    if not wait_for(is_usable, _DAD_LIMIT_S, 0.02):
        fail(Exit.GENERIC, f"duplicate address detection for {wanted.ip} timed out after {_DAD_LIMIT_S} s")


def _stop(call: Call) -> Exit:
    wanted = _wanted(call)
    with _kernel(call) as kernel:
        for address in _removable(call, kernel, wanted):
            kernel.remove(address)
        if left := _removable(call, kernel, wanted):
            fail(Exit.GENERIC, f"cannot remove {wanted.ip}: it is still on {left[0].interface}")
        others = kernel.addresses(wanted.ip)
    for record in _records(call, wanted):
        with contextlib.suppress(OSError, agent.AgentError):
            if not any(_is_recorded(record, each) for each in others):
                record.unlink()
    if all(each.index == LOOPBACK for each in others):
        _change_address_label(call, wanted, "del")
    if call.flag("flush_routes"):
        with contextlib.suppress(OSError):
            Path("/proc/sys/net/ipv4/route/flush").write_text("1", encoding="ascii")
    return Exit.OK


def _monitor(call: Call) -> Exit:
    wanted = _wanted(call)
    with _kernel(call) as kernel:
        if call.is_probe:
            _record_subnet(call, kernel, wanted)
        found = _present(call, kernel, wanted)
        if not found:
            postpone_until_usable(kernel, wanted.nic, "" if wanted.nic and wanted.prefix else wanted.ip)
            return Exit.NOT_RUNNING
        watch.address(wanted.ip)
        _reject_permanent(call, wanted, found)
        interface = kernel.interface(wanted.nic or found[0].interface)
        if interface is None or interface.index != found[0].index:
            fail(Exit.GENERIC, f"{wanted.ip} is on {found[0].interface}, which is not the configured interface")
        if not interface.up:
            fail(Exit.GENERIC, f"{wanted.ip} is on {found[0].interface}, which is down")
        patience_s = 0 if call.text("check_link_status") else min(_LINK_OUTAGE_S, call.limit_s / 2)
        _require_link(call, kernel, wanted, interface, patience_s, is_start=False)
    if found[0].duplicate:
        fail(Exit.GENERIC, f"{wanted.ip} is in use on this link: duplicate address detection failed")
    if not call.is_probe and interface.resolves:
        _announce_again(call, wanted, arp.AddressBinding(interface.name, interface.index, interface.mac, wanted.ip))
    return Exit.OK


def _announce_again(call: Call, wanted: WantedAddress, station: arp.AddressBinding) -> None:
    """Announce the address from a monitor, for the hosts that have missed the announcements of the start."""
    if (refresh := call.number("arp_count_refresh")) > 0:
        arp.ArpAnnouncer(station).repeat_in_background(refresh, call.number("arp_interval"), lambda: _is_held(station))
    elif call.number("arp_count") > 0:
        # With the interval added, even an infrequent monitor announces the address once after _REPEAT_S.
        interval_s = int(call.meta("interval")) / 1000 if is_number(call.meta("interval")) else 0
        with contextlib.suppress(OSError):
            if 0 <= time.time() - _records(call, wanted).resource.stat().st_mtime < _REPEAT_S + interval_s:
                with contextlib.closing(arp.ArpAnnouncer(station)) as announcer:
                    announcer.announce()


def _report_kernel_errors(handler: agent.Handler) -> agent.Handler:
    """Wrap a handler so that an OSError fails the action, with the kernel's message as the exit reason."""

    def guarded(call: Call) -> Exit:
        try:
            return handler(call)
        except OSError as error:
            code = Exit.PERMISSION if error.errno in (errno.EPERM, errno.EACCES) else Exit.GENERIC
            fail(code, error.strerror or str(error) or "the kernel rejected the request")

    return guarded


def warm_up() -> None:
    """Query the kernel once, so that the executor's agent processes inherit pyroute2's compiled message decoders."""
    with Kernel() as kernel:
        kernel.addresses("127.0.0.1")
        kernel.interface("lo")
        kernel.route_to("127.0.0.1")


AGENT = Agent(
    name="IPaddr2",
    version="1.0",
    short="Manages virtual IPv4 and IPv6 addresses (Linux specific version)",
    long="Adds a virtual IP address to an interface and removes it again. A start announces the address by gratuitous\n"
    "ARP (IPv4) or neighbour advertisement (IPv6). The first announcement is sent before the start completes.",
    parameters=PARAMETERS,
    actions=(
        Action("start", 20),
        Action("stop", 20),
        Action("status", 20, interval_s=10, depth=0),
        Action("monitor", 20, interval_s=10, depth=0),
        Action("meta-data", 5),
        Action("validate-all", 20),
    ),
    handlers={
        "start": _report_kernel_errors(_start),
        "stop": _report_kernel_errors(_tolerate_invalid_address(_stop, Exit.OK)),
        "monitor": _report_kernel_errors(_tolerate_invalid_address(_monitor, Exit.NOT_RUNNING)),
    },
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
