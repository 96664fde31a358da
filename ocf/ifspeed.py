"""Resource agent that stores the speed of a network interface in a node attribute.

It accepts the parameters of Pacemaker's ifspeed agent.
"""

import sys
from pathlib import Path

from ipc.text.address_parsing import parse_address
from ipc.text.integer_parsing import is_number
from ocf import agent
from ocf.agent import Agent, Call, Exit, Parameter, fail
from ocf.lib import node_attributes
from ocf.lib.durations import seconds
from ocf.lib.netlink import LOOPBACK, Kernel
from ocf.state_file import head_of

_INTERFACES = Path("/sys/class/net")
_FORWARDING = "3"
"""BR_STATE_FORWARDING of linux/if_bridge.h."""
_BALANCING_PERCENT = 80
"""The share of its ports' total speed that a load-balancing bond counts. Existing rules depend on this figure."""


def _read(interface: str, name: str) -> str:
    """Return a sysfs attribute of an interface, or "" if the interface does not provide it."""
    return (head_of(_INTERFACES / interface / name) or "").strip()


def _speed(call: Call, interface: str) -> int:
    """Return an interface's speed in Mbit/s, or 0 if it is down or its speed is unknown."""
    if _read(interface, "carrier") != "1":
        return 0
    if _read(interface, "bridge/root_id"):
        return sum(_speed(call, port) for port in _forwarding_ports(call, interface))
    if _read(interface, "operstate") != "up":
        return 0
    if mode := _read(interface, "bonding/mode"):
        return _bond_speed(call, interface, mode.split()[0])
    if "DEVTYPE=vlan" in _read(interface, "uevent").split() and (
        lower := list((_INTERFACES / interface).glob("lower_*"))
    ):
        return _speed(call, lower[0].name.removeprefix("lower_"))
    return _port_speed(interface)


def _port_speed(interface: str) -> int:
    if is_number(speed := _read(interface, "speed")):
        return int(speed)
    for rate in sorted((_INTERFACES / interface).glob("device/infiniband/*/ports/*/rate")):
        return int(float((head_of(rate) or "0").split()[0]) * 1000)
    return 0


def _bond_speed(call: Call, bond: str, mode: str) -> int:
    speeds = {port: _speed(call, port) for port in _read(bond, "bonding/slaves").split()}
    if mode == "active-backup":
        return speeds.get(_read(bond, "bonding/active_slave"), 0)
    return max(speeds.values(), default=0) if mode == "broadcast" else sum(speeds.values()) * _BALANCING_PERCENT // 100


def _forwarding_ports(call: Call, bridge: str) -> list[str]:
    ports = call.text("bridge_ports").split()
    if ports in ([], ["detect"]):
        root = _read(bridge, "bridge/root_id")
        ports = [each.name for each in (_INTERFACES / bridge).glob("brif/*")]
        ports = [port for port in ports if _read(bridge, f"brif/{port}/designated_bridge") == root]
    return [port for port in ports if _read(bridge, f"brif/{port}/state") == _FORWARDING]


def _interface(call: Call) -> str:
    """Return the name of the interface to measure, or "" if no interface is connected to the subnet of `ip`."""
    if call.text("iface"):
        return call.text("iface")
    ip, _, zone = call.text("ip").partition("%")
    with Kernel() as kernel:
        holders = [each.interface for each in kernel.addresses(ip) if each.index != LOOPBACK]
        if zone or holders:
            return zone or holders[0]
        route = kernel.route_to(ip)
    return route.interface if route and route.subnet_prefix else ""


def _validate(call: Call) -> None:
    node_attributes.require_name(call.text("name"))
    seconds(call, "dampen")
    if not call.text("iface") and parse_address(call.text("ip")) is None:
        fail(Exit.NOT_CONFIGURED, f"parameter ip: {call.text('ip')!r} is not an IP address. Set either iface or ip")


def _update(call: Call) -> Exit:
    interface = _interface(call)
    speed = _speed(call, interface) if interface else 0
    if not interface:
        sys.stderr.write(f"no interface is connected to the subnet of {call.text('ip')}\n")
    elif call.flag("debug"):
        sys.stderr.write(f"{interface} runs at {speed} Mbit/s\n")
    node_attributes.publish(
        call, call.text("name"), str(speed * call.number("weight_base") // 1000), call.text("dampen")
    )
    return Exit.OK


AGENT = Agent(
    name="ifspeed",
    version="1.0",
    short="Speed of a network interface",
    long="Stores the speed of an interface, bond, bridge or VLAN in a node attribute. Run it as a clone.\n"
    "The value is 0 if the link is down, or if the driver reports no speed, as in many virtual machines.",
    parameters=(
        Parameter("name", "Attribute name", "The node attribute to set.", default="ifspeed", unique=True),
        Parameter("iface", "Interface", "The interface to measure. Either iface or ip is required."),
        Parameter("ip", "IP address", "Measure the interface that is connected to the subnet of this address."),
        Parameter(
            "bridge_ports",
            "Bridge ports",
            "Space-separated ports of a bridge to count. 'detect' selects the ports that lead to the root bridge.",
            default="detect",
        ),
        Parameter("weight_base", "Value of 1 Gbit/s", "The attribute's value at 1 Gbit/s.", "integer", "1000"),
        node_attributes.dampening_parameter("dampen", "5"),
        Parameter("debug", "Verbose logging", "Log each measurement.", "boolean", "false"),
        node_attributes.state_parameter(),
    ),
    actions=node_attributes.measuring_actions(30),
    handlers=node_attributes.measuring_handlers("ifspeed", "state", _update, deletes="name"),
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
