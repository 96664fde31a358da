"""Collects this machine's name and network interfaces, and detects conflicting cluster software."""

from __future__ import annotations

import fcntl
import os
import shlex
import socket
import struct
import time
from collections.abc import Iterator
from ipaddress import ip_interface
from pathlib import Path
from typing import TYPE_CHECKING

from heartbeat.ip_addresses import is_link_local, is_loopback
from heartbeat.network.interfaces import ipv6_addresses, look_up, mtu_of
from ipc.files.optional_files import text_or_empty
from ipc.lazy_import import on_demand
from ipc.system.node_name import host_name, local_node_name
from ipc.version import VERSION
from manage.installation.system.pacemaker_detection import is_pacekeeper_tool
from manage.nodes.joining.messages import Finding, Interface, Machine
from manage.stack.corosync.local_corosync import real_program

if TYPE_CHECKING:
    from ocf.lib import netlink
else:
    netlink = on_demand("ocf.lib.netlink", preload=False)

_ADDRESS, _MASK, _MTU, _FLAGS = 0x8915, 0x891B, 0x8921, 0x8913
"""SIOCGIFADDR, SIOCGIFNETMASK, SIOCGIFMTU, SIOCGIFFLAGS. Source: netdevice(7)."""
_UP, _LOOPBACK = 0x1, 0x8
_OTHERS = {"corosync": "corosync", "pacemakerd": "pacemaker", "heartbeat": "heartbeat"}
"""The service name for each conflicting process name. Pacekeeper's own processes are named after Python."""


def this_machine() -> Machine:
    """Return the description of this machine that is sent to the peer during a join."""
    usable = tuple(interfaces())
    with netlink.Kernel() as kernel:
        others = tuple(sorted({*kernel.own_addresses()} - {each.address for each in usable}))
    now_ms = time.time_ns() // 1_000_000
    of_corosync = tuple(filter(real_program, ("corosync", "corosync-qdevice")))
    here = (local_node_name(), VERSION, now_ms, usable)
    return Machine(
        *here,
        knows_ipv6=True,
        knows_remote=True,
        of_corosync=of_corosync,
        can_wait=True,
        knows_sbd=True,
        other_addresses=others,
    )


def interfaces() -> Iterator[Interface]:
    """Yield the addresses of the active non-loopback interfaces: first IPv4, then non-temporary IPv6."""
    yield from _with_ipv4()
    lasting = [each for each in ipv6_addresses() if each.is_usable and not each.is_temporary]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asked:
        for each in sorted(
            lasting, key=lambda own: (is_link_local(own.address), own.is_deprecated, own.device, own.address)
        ):
            try:
                (flags,) = struct.unpack_from("=H", _interface_ioctl(asked, each.device, _FLAGS))
                mtu = mtu_of(each.device, socket.AF_INET6)
            except OSError:
                continue  # The interface has been removed.
            if flags & _UP and not flags & _LOOPBACK:
                yield Interface(each.device, each.address, each.prefix, mtu)


def _with_ipv4() -> Iterator[Interface]:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asked:
        for _, device in socket.if_nameindex():
            try:
                (flags,) = struct.unpack_from("=H", _interface_ioctl(asked, device, _FLAGS))
                address, mask = (
                    socket.inet_ntoa(_interface_ioctl(asked, device, code)[4:8]) for code in (_ADDRESS, _MASK)
                )
                (mtu,) = struct.unpack_from("=i", _interface_ioctl(asked, device, _MTU))
            except OSError:
                continue  # The interface has no IPv4 address or has been removed.
            if flags & _UP and not flags & _LOOPBACK:
                yield Interface(device, address, ip_interface(f"{address}/{mask}").network.prefixlen, mtu)


def _interface_ioctl(asked: socket.socket, device: str, code: int) -> bytes:
    """Run an interface ioctl and return the part of the ifreq structure after the name. Raises OSError."""
    return fcntl.ioctl(asked, code, struct.pack("40s", device.encode()[:15]))[16:]


def addresses_of(name: str) -> tuple[str, ...]:
    """Resolve a host name, with IPv4 addresses first. Return an empty tuple if it does not resolve."""
    try:
        return tuple(look_up(name))
    except OSError, UnicodeError:
        return ()


def is_this_machine(host: str) -> bool:
    """Return whether a host name or address refers to this machine."""
    own = {each.address for each in interfaces()}
    return host in (host_name(), local_node_name()) or any(
        each in own or is_loopback(each) for each in addresses_of(host)
    )


def other_software(
    root: Path = Path("/"), *, but_corosync: bool = False, only_running: bool = False
) -> Iterator[Finding]:
    """Report other cluster software that is running or enabled, since it could start the same resources."""
    running = sorted({_OTHERS[name] for name in _processes(root) if name in _OTHERS})
    running = [service for service in running if not (but_corosync and service == "corosync")]
    for service in running:
        yield Finding(
            f"{service} is running on this machine, and two cluster managers could run a resource twice and "
            "corrupt data",
            _stop(service),
        )
    for service in ("pacemaker",) if but_corosync else ("corosync", "pacemaker"):
        if not only_running and service not in running and _is_enabled(service, root):
            yield Finding(f"{service} is enabled and will start at boot", _stop(service))


def remote_port_conflicts(port: int, root: Path = Path("/")) -> Iterator[Finding]:
    """Report anything that would prevent the remote node daemon from listening on `port`.

    Call this only while that daemon is stopped.
    """
    if _is_enabled("pacemaker_remote", root):
        yield Finding("pacemaker_remote is enabled and will start at boot", _stop("pacemaker_remote"))
    try:
        socket.create_server(("", port)).close()
    except OSError as error:
        way_out = f"find the process with 'ss -ltnp'. If it is Pacemaker Remote, {_stop('pacemaker_remote')}"
        yield Finding(f"cannot listen on TCP port {port} on this machine ({os.strerror(error.errno or 0)})", way_out)


def _stop(service: str) -> str:
    return f"run 'systemctl disable --now {shlex.quote(service)}', which also stops any resources that it runs here"


def _processes(root: Path) -> Iterator[str]:
    for entry in (root / "proc").iterdir():
        if entry.name.isdigit() and not is_pacekeeper_tool(entry):
            yield text_or_empty(entry / "comm").strip()  # It is empty if the process has exited.


def _is_enabled(service: str, root: Path) -> bool:
    """Return whether systemd or SysV init starts a service at boot. Source: sd_booted(3)."""
    if (root / "run/systemd/system").is_dir():
        return any((root / "etc/systemd/system").glob(f"*.wants/{service}.service"))
    return (root / "run/initctl").exists() and any((root / "etc").glob(f"rc[2345].d/S[0-9][0-9]{service}"))
