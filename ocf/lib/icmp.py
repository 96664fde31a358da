"""Ping many IPv4 and IPv6 addresses in parallel."""

import contextlib
import os
import select
import socket
import time
from collections.abc import Iterable
from dataclasses import dataclass

from ipc.system.icmp_echo import EchoSocket

_SO_BINDTODEVICE = 25
TARGETS_MAX = 1024
"""The maximum number of addresses per call. Each address has its own ICMP sequence number."""

SocketAddress = tuple[str, int] | tuple[str, int, int, int]


@dataclass(frozen=True, slots=True)
class Target:
    """An address to ping, as returned by getaddrinfo."""

    family: socket.AddressFamily
    address: SocketAddress


@dataclass(frozen=True, slots=True)
class EchoSchedule:
    """The number of echo requests per address, the interval between them, and the timeout for the last reply."""

    attempts: int
    interval_s: float
    timeout_s: float


def ping_targets(targets: list[Target], patience: EchoSchedule, source: str = "") -> set[int]:
    """Ping the targets and return the indexes of those that reply.

    `source` is the local address or interface to send from. Raise OSError if the source does not exist or the process
    is not permitted to send ICMP.
    """
    assert len(targets) <= TARGETS_MAX, "the caller must not pass more than TARGETS_MAX hosts to ping"
    waiting = set(range(len(targets)))
    with contextlib.ExitStack() as stack:
        doors = {
            family: _open(family, source, stack)
            for family in sorted({each.family for each in targets})
            if family == socket.AF_INET or _has_ipv6()
        }
        for attempt in range(patience.attempts):
            for number in sorted(waiting):
                if targets[number].family in doors:
                    doors[targets[number].family].send_request(number, targets[number].address)
            last = attempt == patience.attempts - 1
            _listen(doors.values(), waiting, patience.timeout_s if last else patience.interval_s)
            if not waiting:
                break
    return set(range(len(targets))) - waiting


def _listen(doors: Iterable[EchoSocket], waiting: set[int], limit_s: float) -> None:
    """Receive echo replies and remove their targets from `waiting`, until it is empty or the timeout expires."""
    by_number = {door.socket.fileno(): door for door in doors}
    poller = select.poll()
    for number in by_number:
        poller.register(number, select.POLLIN)
    deadline = time.monotonic() + limit_s
    while waiting and (left := deadline - time.monotonic()) > 0:
        for number, _ in poller.poll(left * 1000):
            with contextlib.suppress(OSError):
                if (heard := by_number[number].receive_reply()) is not None:
                    waiting.discard(heard[1])


def _has_ipv6() -> bool:
    """Return whether IPv6 is enabled in the kernel."""
    return os.path.exists("/proc/net/if_inet6")


def _open(family: socket.AddressFamily, source: str, stack: contextlib.ExitStack) -> EchoSocket:
    door = stack.enter_context(contextlib.closing(EchoSocket(family)))
    if source:
        _bind_source(door, source)
    return door


def _bind_source(door: EchoSocket, source: str) -> None:
    """Bind a socket to `source`, which is an interface name or an IP address.

    An address of the other IP version is ignored.
    """
    family = _family_of(source)
    if family is None:
        door.socket.setsockopt(socket.SOL_SOCKET, _SO_BINDTODEVICE, source.encode())
    elif family == door.family:
        door.socket.bind((source, 0))


def _family_of(text: str) -> socket.AddressFamily | None:
    for family in (socket.AF_INET, socket.AF_INET6):
        with contextlib.suppress(OSError):
            socket.inet_pton(family, text)
            return family
    return None
