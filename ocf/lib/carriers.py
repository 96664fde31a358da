"""Compares the carrier of a virtual IP's interface between the members.

A node cannot distinguish an unplugged cable from a switch outage by itself. A failover helps only in the first case.
Each member runs this module as an inspection, with `ADDRESS%INTERFACE` as its input.
"""

import sys

import msgspec

from ocf.lib.cluster_tools import tool_output
from ocf.lib.netlink import Kernel

type Carriers = dict[str, bool | None]
"""Whether each member that has answered has a carrier. None means that the member cannot check it."""


def carriers_of_other_members(ip: str, nic: str) -> Carriers | None:
    """Ask the other members about an address. Return None if this node cannot ask them, as on a remote node."""
    answer = tool_output("crm_node", "--carriers", f"{ip}%{nic}")
    return msgspec.json.decode(answer, type=Carriers) if answer else None


def main() -> None:
    """Print whether the named interface has a carrier. Without a name, use the interface of the address's route."""
    ip, _, nic = sys.stdin.read().partition("%")
    with Kernel() as kernel:
        if not nic and (route := kernel.route_to(ip)):
            nic = route.interface
        interface = kernel.interface(nic) if nic else None
    sys.stdout.buffer.write(msgspec.json.encode(interface is not None and interface.up and interface.has_link))


if __name__ == "__main__":
    main()
