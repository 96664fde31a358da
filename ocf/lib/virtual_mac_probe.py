"""Test whether the network accepts a virtual MAC address, by probing neighbouring hosts from that address.

A switch with port security, or a hypervisor that forbids forged transmits, silently drops such frames. The same probes
are sent from the interface's own MAC address, to distinguish this case from unreachable neighbours. See RFC 5227 (ARP
probes) and RFC 4861 section 4.3 (neighbour solicitations).
"""

import contextlib
import ipaddress
import select
import socket
import struct
import time
from collections.abc import Sequence
from enum import Enum, auto

from ocf.lib import arp
from ocf.lib.netlink import KernelInterface

_RETRY_S = 0.2
_SILENCE_S = 0.6
"""How long to wait for any reply before concluding that no neighbour is reachable."""
_ALL_PROTOCOLS = 0x0003
_ARP, _IPV6 = b"\x08\x06", b"\x86\xdd"
_ICMPV6, _SOLICITATION, _ADVERTISEMENT = 58, 135, 136

Neighbour = ipaddress.IPv4Address | ipaddress.IPv6Address


class MacProbeResult(Enum):
    """Whether the network delivers or drops frames from a MAC address."""

    CARRIED = auto()
    SWALLOWED = auto()
    UNKNOWN = auto()
    """No neighbour replied to either MAC address."""


def probe_mac(
    tried: KernelInterface, own: KernelInterface, neighbours: Sequence[Neighbour], limit_s: float
) -> MacProbeResult:
    """Test whether the network delivers frames that are sent from a virtual MAC address.

    `tried` is the interface with the virtual MAC address, and `own` is the node's normal interface on the same link.
    The neighbours are probed from both interfaces for comparison. The test allows `limit_s` seconds for the switch to
    learn the MAC address's new port.
    """
    began, is_anybody = time.monotonic(), False
    with _listener(tried) as new, _listener(own) as old:
        while neighbours and time.monotonic() - began < (limit_s if is_anybody else _SILENCE_S):
            for neighbour in neighbours:
                with contextlib.suppress(OSError):
                    old.send(_probe_frame(own.mac, neighbour))
                    new.send(_probe_frame(tried.mac, neighbour))
            deadline = time.monotonic() + _RETRY_S
            while (left := deadline - time.monotonic()) > 0:
                ready = select.select([new, old], [], [], left)[0]
                if new in ready and _is_answer(new.recv(128), tried.mac):
                    return MacProbeResult.CARRIED
                if old in ready and _is_answer(old.recv(128), own.mac):
                    is_anybody = True
    return MacProbeResult.SWALLOWED if is_anybody else MacProbeResult.UNKNOWN


def _listener(interface: KernelInterface) -> socket.socket:
    listener = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    listener.bind((interface.name, _ALL_PROTOCOLS))
    return listener


def _probe_frame(mac: bytes, neighbour: Neighbour) -> bytes:
    """Build an ARP probe or neighbour solicitation that leaves the neighbour's existing cache entries unchanged."""
    if neighbour.version == 4:
        return arp.frame(1, mac, bytes(4), bytes(6), neighbour.packed)
    source = b"\xfe\x80" + bytes(6) + bytes([mac[0] ^ 2]) + mac[1:3] + b"\xff\xfe" + mac[3:]
    group = b"\xff\x02" + bytes(9) + b"\x01\xff" + neighbour.packed[13:]
    rest = bytes(4) + neighbour.packed + b"\x01\x01" + mac
    length = 4 + len(rest)
    summed = source + group + struct.pack("!IIBBH", length, _ICMPV6, _SOLICITATION, 0, 0) + rest
    checksum = 0xFFFF - (int.from_bytes(summed, "big") % 0xFFFF or 0xFFFF)
    header = struct.pack("!IHBB", 6 << 28, length, _ICMPV6, 255) + source + group
    return b"\x33\x33" + group[12:] + mac + _IPV6 + header + struct.pack("!BBH", _SOLICITATION, 0, checksum) + rest


def _is_answer(frame: bytes, mac: bytes) -> bool:
    is_arp = frame[12:14] == _ARP and frame[20:22] == b"\x00\x02"
    is_ipv6 = frame[12:14] == _IPV6 and frame[20:21] + frame[54:55] == bytes([_ICMPV6, _ADVERTISEMENT])
    return frame[:6] == mac and (is_arp or is_ipv6)
