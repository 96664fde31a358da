"""Detects which nodes of a backed-up cluster are still running, before a restore.

The cluster treats a machine with a node's name and key as that node restarted, with no active resources. If the
original machine were still running, its services would be started a second time.
"""

from __future__ import annotations

import select
import socket
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, suppress

import msgspec

from heartbeat.config.authkeys import AuthKeys
from heartbeat.config.ha_cf import HaConfig
from heartbeat.crypto.datagram_auth import DATAGRAM_BYTES_MAX, DatagramOpener, DatagramRefused
from heartbeat.network.links import LinkError, open_links
from heartbeat.packets import Heartbeat, Packet
from ipc import exit_codes
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import msgpack_decoder
from ocf.lib import arp
from ocf.lib.netlink import Kernel

_BEATS = 3
_CONNECT_S = 3.0


def listen_for_heartbeats(config: HaConfig, keys: AuthKeys) -> dict[str, Heartbeat]:
    """Listen passively for a few keepalive intervals, and return each node's latest heartbeat. Raises Failure."""
    opener, found = DatagramOpener(keys), dict[str, Heartbeat]()
    with ExitStack() as stack:
        try:
            configured = open_links(config.links, None)
        except LinkError as error:
            raise Failure(
                exit_codes.CONFIG, f"this machine cannot open a network link that the backup's ha.cf defines: {error}"
            ) from None
        for link in configured:
            stack.callback(link.close)
            if link.is_affected_by_arp_flux:
                link.receive_by_address(link.local)
        links = {sock: link.name for link in configured for sock in link.sockets}
        until = time.monotonic() + _BEATS * config.keepalive / 1000
        while (left := until - time.monotonic()) > 0:
            for ready in select.select(list(links), [], [], left)[0]:
                with suppress(OSError, DatagramRefused, msgspec.MsgspecError):  # Another cluster may use the same port.
                    opened = opener.open(ready.recv(DATAGRAM_BYTES_MAX), links[ready])
                    if isinstance(packet := msgpack_decoder(Packet)(opened.payload), Heartbeat):
                        found[opened.sender.name] = packet
    return found


def running_corosync_nodes(config: HaConfig, others: Mapping[str, Iterable[str]]) -> dict[str, bool]:
    """Return the peers in `others` that are running, each mapped to whether it is assumed to have quorum.

    Quorum is assumed if more than half of `others` are running.
    """
    running = [name for name, addresses in others.items() if reachable_addresses(config, addresses)]
    return dict.fromkeys(running, 2 * len(running) > len(others))


def duplicated_addresses(addresses: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield each local IPv4 address that another machine uses too, with that machine's MAC address.

    A connection to such an address would reach only this machine. The kernel itself disables a duplicate IPv6 address.
    """
    with Kernel() as kernel:
        for address in addresses:
            with suppress(ValueError, OSError):  # The address may be a host name.
                for station in arp.local_bindings(kernel, address):
                    if other := arp.other_owner(station):
                        yield address, other


def reachable_addresses(config: HaConfig, addresses: Iterable[str]) -> list[str]:
    """Return the addresses that accept connections on the cluster's TCP port.

    Unlike listening for heartbeats, this detects a running node even if it sends nothing to this machine.
    """
    ports = {config.streamport or link.port for link in config.links} or {config.streamport or config.udpport}
    return [address for address in addresses if any(_connects(address, port) for port in ports)]


def _connects(address: str, port: int) -> bool:
    try:
        socket.create_connection((address, port), _CONNECT_S).close()
    except OSError:
        return False
    return True
