"""Announce a virtual IP address by gratuitous ARP (IPv4) or unsolicited neighbour advertisement (IPv6).

ARP is sent both as a request and as a reply, because some hosts update their cache from only one of the two. See RFC
826 and RFC 5227 (ARP), and RFC 4861 section 7.2.6 (neighbour advertisements).
"""

import contextlib
import os
import select
import socket
import struct
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from ipaddress import ip_address

from ipc.files.descriptors import redirect_to_null
from ipc.files.optional_files import text_or_empty
from ocf.lib.netlink import Kernel

_BROADCAST = b"\xff" * 6
_NOBODY = bytes(6)
_ETHERTYPE_ARP = 0x0806
_REQUEST, _REPLY = 1, 2
_HEADER = struct.Struct("!6s6sHHHBBH")
_BODY = struct.Struct("!6s4s6s4s")
_ADVERTISEMENT = struct.Struct("!BBHI16sBB6s")
_FRAME_BYTES = _HEADER.size + _BODY.size
_NEIGHBOUR_ADVERTISEMENT = 136
_ROUTER, _OVERRIDE = 0x80000000, 0x20000000
_TARGET_LINK_LAYER = 2
_ALL_NODES = "ff02::1"
_AZURE_NETWORK = "12:34:56:78:9a:bc"
"""The MAC address with which Azure's network answers every ARP request."""
_PROBE_MS = 300


@dataclass(frozen=True, slots=True)
class AddressBinding:
    """An IP address together with the interface and MAC address that it is bound to."""

    interface: str
    index: int
    mac: bytes
    ip: str


def frame(operation: int, sender: bytes, sender_ip: bytes, target: bytes, target_ip: bytes) -> bytes:
    """Build a broadcast Ethernet frame that contains an ARP packet."""
    header = _HEADER.pack(_BROADCAST, sender, _ETHERTYPE_ARP, 1, 0x0800, 6, 4, operation)
    return header + _BODY.pack(sender, sender_ip, target, target_ip)


def gratuitous_frames(mac: bytes, ip: str) -> list[bytes]:
    """Build the ARP request and the ARP reply that announce that `ip` is at `mac`."""
    address = socket.inet_aton(ip)
    return [
        frame(_REQUEST, mac, address, _NOBODY, address),
        frame(_REPLY, mac, address, mac, address),
    ]


class ArpAnnouncer:
    """Announces the MAC address of a virtual IP to all hosts on a link.

    A start deliberately leaves the socket open, because closing a packet socket waits for all CPUs and would delay the
    start by about 10 ms. The background process that repeats the announcement closes it later.
    """

    def __init__(self, station: AddressBinding) -> None:
        """Open the socket. Raises OSError."""
        self._station = station
        if ":" in station.ip:
            self._socket = _icmp_socket(station)
        else:
            self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
            self._socket.bind((station.interface, 0))

    def announce(self) -> None:
        """Send one announcement. Raise OSError on failure."""
        station = self._station
        if ":" in station.ip:
            self._socket.sendto(_advertisement(station), (_ALL_NODES, 0, 0, station.index))
        else:
            for data in gratuitous_frames(station.mac, station.ip):
                self._socket.send(data)

    def close(self) -> None:
        self._socket.close()

    def repeat_in_background(self, times: int, interval_ms: int, is_held: Callable[[], bool]) -> None:
        """Repeat the announcement `times` times from a detached process, for as long as `is_held` returns true.

        An announcement after the address has moved would draw its traffic back to this node.
        """
        if times <= 0 or os.fork():
            return
        try:
            os.setsid()
            redirect_to_null(0, 1, 2)
            for _ in range(times):
                time.sleep(interval_ms / 1000)
                with contextlib.suppress(OSError):
                    if not is_held():
                        break
                    self.announce()
        finally:
            os._exit(0)


def probe_address(station: AddressBinding, wait_ms: int) -> str | None:
    """Send an ARP probe (RFC 5227) and return the MAC address of another host that uses the IP, or None on timeout.

    By default, Linux answers for a local address on every interface, so replies from local interfaces are ignored.
    """
    target_ip = socket.inet_aton(station.ip)
    deadline = time.monotonic() + wait_ms / 1000
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ETHERTYPE_ARP)) as packet:
        packet.bind((station.interface, _ETHERTYPE_ARP))
        packet.send(frame(_REQUEST, station.mac, bytes(4), _NOBODY, target_ip))
        while (left := deadline - time.monotonic()) > 0:
            if not select.select([packet], [], [], left)[0]:
                break
            answer = packet.recv(2048)
            if len(answer) < _FRAME_BYTES or answer[6:12] == station.mac:
                continue
            sender, sender_ip, _, _ = _BODY.unpack_from(answer, _HEADER.size)
            if sender_ip == target_ip and not _is_local(sender):
                return str(sender.hex(":"))
    return None


def local_bindings(kernel: Kernel, ip: str) -> Iterator[AddressBinding]:
    """Yield the bindings of a local IPv4 address on the interfaces that use ARP. Raises ValueError and OSError."""
    if ip_address(ip).version == 4:
        for address in kernel.addresses(ip):
            interface = kernel.interface(address.interface)
            if interface is not None and interface.resolves:
                yield AddressBinding(interface.name, interface.index, interface.mac, ip)


def other_owner(station: AddressBinding) -> str | None:
    """Return the MAC address of another host that answers two probes for a local address. Raises OSError."""
    other = probe_address(station, _PROBE_MS)
    return other if other not in (None, _AZURE_NETWORK) and probe_address(station, _PROBE_MS) == other else None


def _is_local(mac: bytes) -> bool:
    with Kernel() as kernel:
        return mac in kernel.own_macs()


def _advertisement(station: AddressBinding) -> bytes:
    """Build an unsolicited neighbour advertisement that overrides cached entries. The kernel adds the checksum."""
    target = socket.inet_pton(socket.AF_INET6, station.ip)
    # Without the router flag, hosts would remove a router from their default router lists (RFC 4861, section 7.2.5).
    flags = _OVERRIDE | (_ROUTER if _forwards(station.interface) else 0)
    return _ADVERTISEMENT.pack(_NEIGHBOUR_ADVERTISEMENT, 0, 0, flags, target, _TARGET_LINK_LAYER, 1, station.mac)


def _forwards(interface: str) -> bool:
    return text_or_empty(f"/proc/sys/net/ipv6/conf/{interface}/forwarding").strip() not in ("", "0")


def _icmp_socket(station: AddressBinding) -> socket.socket:
    icmp = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
    icmp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
    icmp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, station.index)
    with contextlib.suppress(OSError):
        icmp.bind((station.ip, 0, 0, station.index))
    return icmp
