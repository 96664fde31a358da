"""Echo requests to many addresses at once, IPv4 and IPv6."""

import contextlib
import os
import select
import socket
import time
from collections.abc import Iterable
from dataclasses import dataclass

from ipc.echo import EchoSocket

_SO_BINDTODEVICE = 25
TARGETS_MAX = 1024
"""Addresses at once; each has its own sequence number."""

SocketAddress = tuple[str, int] | tuple[str, int, int, int]


@dataclass(frozen=True, slots=True)
class Target:
    """An address as getaddrinfo gives it."""

    family: socket.AddressFamily
    address: SocketAddress


@dataclass(frozen=True, slots=True)
class EchoSchedule:
    """How often an address is asked, how long apart, and how long the last question may remain without an answer."""

    attempts: int
    interval_s: float
    timeout_s: float


def answering(targets: list[Target], patience: EchoSchedule, source: str = "") -> set[int]:
    """Which of the targets (their indexes) answer.

    `source`: an address of this node or an interface that the requests leave by. Raises OSError where this process may
    not ask at all, or has no such source.
    """
    assert len(targets) <= TARGETS_MAX, "the caller bounds them"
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
                    doors[targets[number].family].ask(number, targets[number].address)
            last = attempt == patience.attempts - 1
            _listen(doors.values(), waiting, patience.timeout_s if last else patience.interval_s)
            if not waiting:
                break
    return set(range(len(targets))) - waiting


def _listen(doors: Iterable[EchoSocket], waiting: set[int], limit_s: float) -> None:
    """Take those that answer out of `waiting`, until none is left or the time is over."""
    by_number = {door.socket.fileno(): door for door in doors}
    poller = select.poll()
    for number in by_number:
        poller.register(number, select.POLLIN)
    deadline = time.monotonic() + limit_s
    while waiting and (left := deadline - time.monotonic()) > 0:
        for number, _ in poller.poll(left * 1000):
            with contextlib.suppress(OSError):
                if (heard := by_number[number].hear()) is not None:
                    waiting.discard(heard[1])


def _has_ipv6() -> bool:
    """The kernel may have been started without it."""
    return os.path.exists("/proc/net/if_inet6")


def _open(family: socket.AddressFamily, source: str, stack: contextlib.ExitStack) -> EchoSocket:
    door = stack.enter_context(contextlib.closing(EchoSocket(family)))
    if source:
        _leave_by(door, source)
    return door


def _leave_by(door: EchoSocket, source: str) -> None:
    """An address binds the socket of its own family; an interface's name binds both."""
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
