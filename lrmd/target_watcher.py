"""Waits in the executor's event loop for processes to exit, and for addresses and interfaces to be removed.

Source: pidfd_open(2), netlink(7) and rtnetlink(7).
"""

import asyncio
import contextlib
import errno
import os
import socket
from collections.abc import Callable, Iterator, Sequence

from pyroute2.netlink.rtnl import RTM_DELADDR, RTM_DELLINK

from ipc.immediate_monitor import ADDRESS, INTERFACE, PROCESS
from ipc.log.record import Note
from ipc.system import syscalls
from ipc.system.netlink import local_address, receive, subscribe_to_interfaces
from lrmd.events import TargetLost
from lrmd.saved_state_files import process_start_time

_SOL_NETLINK, _NETLINK_LISTEN_ALL_NSID = 270, 8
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
            key = _packed(value) if kind == ADDRESS else int(value)
            if self._netlink is None:
                self._netlink = _subscribe()
                asyncio.get_running_loop().add_reader(self._netlink, self._read_netlink, self._netlink)
            self._network.setdefault(resource, {})[key] = target

    def _add_process(self, resource: str, pid: int, started: int) -> None:
        if sum(map(len, self._pidfds.values())) >= os.sysconf("SC_OPEN_MAX") // _DESCRIPTOR_SHARE:
            raise OSError("the executor's limit on open files (LimitNOFILE) is too low")
        loop, event = asyncio.get_running_loop(), TargetLost(resource, f"process {pid} has exited")
        with contextlib.suppress(ProcessLookupError):
            pidfd = syscalls.pidfd_open(pid)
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
                for key in _removed(netlink)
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
    netlink = subscribe_to_interfaces()
    with contextlib.suppress(OSError):  # This needs privileges. It covers IPaddr2's network_namespace.
        netlink.setsockopt(_SOL_NETLINK, _NETLINK_LISTEN_ALL_NSID, 1)
    return netlink


def _removed(netlink: socket.socket) -> Iterator[_NetworkObject]:
    """Yield the addresses and interfaces whose removal the kernel's next notification reports."""
    for event in receive(netlink):
        if event["header"]["type"] == RTM_DELLINK:
            yield event["index"]
        elif event["header"]["type"] == RTM_DELADDR:
            yield _packed(local_address(event))


def _packed(ip: str) -> bytes:
    return socket.inet_pton(socket.AF_INET6 if ":" in ip else socket.AF_INET, ip)
