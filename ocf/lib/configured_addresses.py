"""Find the IP addresses that configuration files assign permanently to a machine.

Profiles that are not activated at boot are ignored, because they often contain an address that has since become a
virtual IP. Host names are resolved in /etc/hosts only: a stop must not wait for DNS.
"""

import glob
import re
from collections.abc import Iterator
from typing import NamedTuple

from ipc.files.node_directories import NodeDirectories, other_corosync_conf
from ipc.system.node_name import host_name, local_node_name
from ipc.text.address_parsing import parse_address
from ocf.lib.system_config_files import read_all, rows

_IFUPDOWN = ("/etc/network/interfaces", "/etc/network/interfaces.d/*")


class Assignment(NamedTuple):
    """A static address in the network configuration."""

    ip: str
    interface: str
    """A glob pattern for the interface name."""
    file: str


class _ProfileFormat(NamedTuple):
    """A network configuration format that uses one file per interface.

    All fields except `files` are regular expressions that match a line of such a file.
    """

    files: tuple[str, ...]
    address_key: str
    interface_key: str
    disabled: str


_PROFILE_FORMATS = (
    _ProfileFormat(
        ("/etc/systemd/network/*.network", "/run/systemd/network/*.network"),
        "Address",
        "Name",
        r"Unmanaged\s*=\s*(yes|true)|ActivationPolicy\s*=\s*(manual|down|always-down)",
    ),
    # Other profiles in /run mirror the current addresses of an interface, including virtual IPs.
    _ProfileFormat(
        ("/etc/NetworkManager/system-connections/*", "/run/NetworkManager/system-connections/netplan-*"),
        r"address(?:es)?\d*",
        "interface-name",
        r"autoconnect\s*=\s*false",
    ),
    _ProfileFormat(
        ("/etc/sysconfig/network-scripts/ifcfg-*", "/etc/sysconfig/network/ifcfg-*"),
        r"IPADDR\w*|IPV6ADDR(?:_SECONDARIES)?",
        "DEVICE",
        r"(ONBOOT|ONPARENT|STARTMODE)=[\"']?(no|off|manual)",
    ),
)
_BACKUP_SUFFIXES = ("~", ".bak", ".old", ".orig", ".rpmnew", ".rpmsave")


def canonical(text: str) -> str:
    """Return an address in standard notation, without zone, prefix length or gateway. Return "" for other text."""
    address = parse_address(re.split(r"[%/,;]", text.strip())[0])
    return "" if address is None else str(address)


def static_addresses() -> Iterator[Assignment]:
    """Yield the addresses that ifupdown, systemd-networkd, NetworkManager or ifcfg files configure at boot."""
    yield from _ifupdown_addresses()
    for kind in _PROFILE_FORMATS:
        for file, text in read_all(*kind.files).items():
            if file.endswith(_BACKUP_SUFFIXES) or re.search(rf"^[ \t]*(?:{kind.disabled})", text, re.MULTILINE):
                continue
            for interface in _values(kind.interface_key, text) or [file.partition("/ifcfg-")[2] or "*"]:
                for value in _values(kind.address_key, text):
                    yield Assignment(canonical(value), interface.partition(":")[0], file)


def _values(key: str, text: str) -> list[str]:
    values = re.findall(rf"^[ \t]*(?:{key})[ \t]*[=:](.*)", text, re.MULTILINE)
    return [word.strip("\"'") for value in values for word in value.split()]


def _ifupdown_addresses() -> Iterator[Assignment]:
    lines = rows(*_IFUPDOWN)
    at_boot = {name for key, *names in lines if key in ("auto", "allow-auto", "allow-hotplug") for name in names}
    interface = ""
    for key, *values in lines:
        if key == "iface" and values:
            interface = values[0]
        elif key == "address" and values and interface in at_boot:
            yield Assignment(canonical(values[0]), interface.partition(":")[0], _IFUPDOWN[0])


def link_addresses() -> set[str]:
    """Return the addresses that all nodes use for cluster communication, according to ha.cf and corosync.conf."""
    hosts = [values[1] for key, values in _ha_cf() if key in ("ucast", "ucast6") and len(values) > 1]
    for text in read_all(glob.escape(str(other_corosync_conf() or "/etc/corosync/corosync.conf"))).values():
        hosts += _values(r"ring\d_addr", text)
    return _resolve(hosts)


def link_interfaces() -> set[str]:
    """Return the interfaces whose first IPv4 address is used for cluster communication, according to ha.cf."""
    found: set[str] = set()
    for key, values in _ha_cf():
        if key in ("bcast", "udp"):
            found.update(values)
        elif key in ("mcast", "ucast") and any(":" not in ip for ip in _resolve(values[1:2])):
            found.add(values[0])
    return found


def host_name_addresses() -> set[str]:
    """Return the addresses that /etc/hosts lists for this machine's host name and node name."""
    return _resolve([host_name(), local_node_name()])


def _ha_cf() -> list[tuple[str, list[str]]]:
    """Return the directives of ha.cf. Unlike the messaging layer's parser, this also accepts a file with errors."""
    lines = rows(glob.escape(str(NodeDirectories.from_environment().config / "ha.cf")))
    return [(key.lower(), " ".join(values).replace(",", " ").split()) for key, *values in lines]


def _resolve(hosts: list[str]) -> set[str]:
    wanted = {host.lower() for host in hosts}
    listed = [ip for ip, *names in rows("/etc/hosts") if not wanted.isdisjoint(map(str.lower, names))]
    return {canonical(each) for each in (*hosts, *listed)} - {""}
