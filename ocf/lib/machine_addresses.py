"""Distinguish the machine's permanent IP addresses from virtual IPs.

Other IPaddr2 agents leave no mark on the addresses that they add, and those addresses must still be stopped. An address
therefore counts as permanent only on positive evidence.

Run as a program, this module prints the result of `permanent_addresses` as JSON. A commit runs it on each member.
"""

import json
import sys
from fnmatch import fnmatchcase

from ocf.lib import configured_addresses
from ocf.lib.netlink import Address, Kernel


def why_permanent(address: Address, *, use_files: bool = True) -> str:
    """Return why an IP address counts as one of the machine's permanent addresses, or "" if it does not.

    Set `use_files` to False for an address in another network namespace, because the machine's network configuration
    files do not apply there.
    """
    if address.automatic or address.ip in ("127.0.0.1", "::1"):
        return "assigned by DHCP or the kernel"
    if not use_files:
        return ""
    is_first_ipv4 = address.first and ":" not in address.ip
    if address.ip in configured_addresses.link_addresses() or (
        is_first_ipv4 and address.interface in configured_addresses.link_interfaces()
    ):
        return "used by a cluster link"
    for each in configured_addresses.static_addresses():
        if each.ip == address.ip and fnmatchcase(address.interface, each.interface):
            return f"configured in {each.file}"
    return "listed for the host name in /etc/hosts" if address.ip in configured_addresses.host_name_addresses() else ""


def permanent_addresses() -> dict[str, str]:
    """Map each of the machine's permanent IP addresses to the reason why it is considered permanent.

    Addresses on `lo` are skipped, because LVS real servers keep the virtual IP there.
    """
    with Kernel() as kernel:
        addresses = [each for ip in kernel.own_addresses() for each in kernel.addresses(ip) if each.interface != "lo"]
    return {each.ip: reason for each in addresses if (reason := why_permanent(each))}


if __name__ == "__main__":
    json.dump(permanent_addresses(), sys.stdout)
