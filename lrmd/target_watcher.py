"""Waits in the executor's event loop for processes to exit, and for addresses and interfaces to be removed.

Source: pidfd_open(2), netlink(7) and rtnetlink(7).
"""

import asyncio
import contextlib
import errno
import os
import socket
import struct
from collections.abc import Callable, Iterator, Sequence

from ipc.immediate_monitor import ADDRESS, INTERFACE, PROCESS
from ipc.log.record import Note
from ipc.system.netlink_encoding import decode_attributes, decode_messages
from lrmd.events import TargetLost
from lrmd.saved_state_files import process_start_time

_IFADDRMSG, _IFINFOMSG = struct.Struct("=B7x"), struct.Struct("=4xi8x")
_RTM_DELLINK, _RTM_DELADDR = 17, 21
_IFA_ADDRESS, _IFA_LOCAL = 1, 2
_RTMGRP_LINK, _RTMGRP_IPV4_IFADDR, _RTMGRP_IPV6_IFADDR = 0x1, 0x10, 0x100
_SOL_NETLINK, _NETLINK_LISTEN_ALL_NSID = 270, 8
_READ_BYTES = 32 * 1024
_DESCRIPTOR_SHARE = 4
"""Watches may use one in this many of the executor's file descriptors. Running agents need the rest."""

_NetworkObject = bytes | int
"""A packed IP address, or an interface index."""


class TargetWatcher:
    """Holds a pidfd for each watched process, and one netlink socket for all addresses and interfaces."""

    def __init__(self, lost: Callable[[TargetLost], None], log: Callable[[Note], None]) -> None:
        self._lost = lost
        self._log = log
        self._pidfds: dict[str, list[int]] = {}
        self._network: dict[str, dict[_NetworkObject, str]] = {}
        """For each resource, the text of its network targets."""
        self._netlink: socket.socket | None = None

    def watch(self, resource: str, targets: Sequence[str]) -> None:
        """Replace a resource's targets."""
        self._close_pidfds(resource)
        self._network.pop(resource, None)
        for target in targets:
            try:
                self._add(resource, target)
            except (OSError, ValueError, OverflowError) as error:
                text = f"{resource}: cannot watch {target!r}: {error}. Its monitor runs only at the configured interval"
                self._log(Note("warning", "monitor.unwatched", text, {"resource": resource}))
        if self._netlink is not None and not self._network:
            asyncio.get_running_loop().remove_reader(self._netlink)
            self._netlink.close()
            self._netlink = None

    def _add(self, resource: str, target: str) -> None:
        kind, _, value = target.partition(" ")
        if kind == PROCESS:
            pid, started = map(int, value.split())
            self._add_process(resource, pid, started)
        elif kind in (ADDRESS, INTERFACE):
            family = socket.AF_INET6 if ":" in value else socket.AF_INET
            key = socket.inet_pton(family, value) if kind == ADDRESS else int(value)
            if self._netlink is None:
                self._netlink = _subscribe()
                asyncio.get_running_loop().add_reader(self._netlink, self._read_netlink, self._netlink)
            self._network.setdefault(resource, {})[key] = target

    def _add_process(self, resource: str, pid: int, started: int) -> None:
        if sum(map(len, self._pidfds.values())) >= os.sysconf("SC_OPEN_MAX") // _DESCRIPTOR_SHARE:
            raise OSError("the executor's limit on open files (LimitNOFILE) is too low")
        loop, event = asyncio.get_running_loop(), TargetLost(resource, f"process {pid} has exited")
        with contextlib.suppress(ProcessLookupError):
            pidfd = os.pidfd_open(pid)
            if process_start_time(pid) == started:  # Checked after opening, because the pid may have been reused.
                self._pidfds.setdefault(resource, []).append(pidfd)
                loop.add_reader(pidfd, self._exited, pidfd, event)
                return
            os.close(pidfd)
        loop.call_soon(self._lost, event)

    def _exited(self, pidfd: int, event: TargetLost) -> None:
        asyncio.get_running_loop().remove_reader(pidfd)
        self._lost(event)

    def _close_pidfds(self, resource: str) -> None:
        for pidfd in self._pidfds.pop(resource, ()):
            asyncio.get_running_loop().remove_reader(pidfd)
            os.close(pidfd)

    def _read_netlink(self, netlink: socket.socket) -> None:
        try:
            events = [
                TargetLost(resource, f"{targets[key]} was removed")
                for key in _removed(netlink.recv(_READ_BYTES))
                for resource, targets in self._network.items()
                if key in targets
            ]
        except OSError as error:
            if error.errno != errno.ENOBUFS:
                return
            events = [TargetLost(resource, "the kernel dropped network events") for resource in self._network]
        for event in events:
            self._lost(event)


def _subscribe() -> socket.socket:
    netlink = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.NETLINK_ROUTE)
    try:
        netlink.bind((0, _RTMGRP_LINK | _RTMGRP_IPV4_IFADDR | _RTMGRP_IPV6_IFADDR))
    except OSError:
        netlink.close()
        raise
    with contextlib.suppress(OSError):  # This needs privileges. It covers IPaddr2's network_namespace.
        netlink.setsockopt(_SOL_NETLINK, _NETLINK_LISTEN_ALL_NSID, 1)
    return netlink


def _removed(datagram: bytes) -> Iterator[_NetworkObject]:
    """Yield the addresses and interfaces whose removal the kernel reports."""
    for kind, _, _, body in decode_messages(datagram):
        if kind == _RTM_DELLINK:
            yield _IFINFOMSG.unpack_from(body)[0]
        elif kind == _RTM_DELADDR:
            attributes = decode_attributes(body[_IFADDRMSG.size :])
            yield attributes.get(_IFA_LOCAL) or attributes.get(_IFA_ADDRESS, b"")
