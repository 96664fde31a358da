"""Postpones an immediate monitor while an interface is being reconfigured.

A recovery during that time would fail to start the resource, and so ban it from the node.
"""

from ocf.lib import watch
from ocf.lib.netlink import Kernel

_SETTLE_S = 0.1
"""The time for a program to add an address again, or to remove the rest of the interface's configuration."""


def postpone_until_usable(kernel: Kernel, nic: str, subnet_of: str = "") -> None:
    """Postpone an immediate run unless the interface has a link and a subnet that contains the address `subnet_of`.

    Either `nic` or `subnet_of` may be empty.
    """
    if not watch.is_immediate_run():
        return
    watch.postpone("the network configuration has just changed", _SETTLE_S)
    interface = kernel.interface(nic) if nic else None
    if subnet_of and (interface or not nic):
        route = kernel.route_to(subnet_of, interface)
        interface = kernel.interface(route.interface) if route and route.subnet_prefix is not None else None
    if interface is None or not (interface.up and interface.has_link):
        watch.postpone("the interface is not configured")
