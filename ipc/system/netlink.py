"""Exchange rtnetlink(7) messages with the kernel. pyroute2 encodes and decodes them.

The socket is a plain one. pyroute2's `IPRoute` runs its own event loop, so the daemons cannot call it from theirs.
"""

import errno
import os
import socket
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any, ClassVar, Protocol

from pyroute2.netlink import (
    NLM_F_ACK,
    NLM_F_DUMP_INTR,
    NLM_F_MULTI,
    NLM_F_REQUEST,
    NLMSG_DONE,
    NLMSG_ERROR,
    rtnl,
)
from pyroute2.netlink.marshal import Marshal
from pyroute2.netlink.rtnl.ifaddrmsg import ifaddrmsg
from pyroute2.netlink.rtnl.ifinfmsg import ifinfmsg
from pyroute2.netlink.rtnl.rtmsg import rtmsg

_DUMPS = 20
"""The maximum number of attempts at a dump that concurrent changes interrupt."""
_READ_BYTES = 64 * 1024
_TIMEOUT_S = 10

Filter = Callable[[bytes], bool]
"""Selects messages by their encoded form, including the netlink header."""


class Message(Protocol):
    """A pyroute2 message."""

    data: bytearray

    def get_attr(self, name: str) -> Any: ...  # noqa: ANN401

    def get_nested(self, *names: str) -> Any: ...  # noqa: ANN401

    def reset(self) -> None: ...

    def encode(self) -> None: ...

    def __getitem__(self, field: str) -> Any: ...  # noqa: ANN401


def message(kind: Any, **fields: object) -> Message:  # noqa: ANN401
    """Return a message of a pyroute2 class. The field `attrs` is a list of attribute names and values."""
    made = kind()
    made.update(fields)
    return made  # type: ignore[no-any-return]


class _Decoder(Marshal):  # type: ignore[misc]
    """Decodes only the messages that a filter selects. Decoding a full Internet routing table takes minutes."""

    # pyroute2's own table, in `MarshalRtnl`, would import asyncio and all decoders for traffic control.
    msg_map: ClassVar = {
        **dict.fromkeys((rtnl.RTM_NEWLINK, rtnl.RTM_DELLINK), ifinfmsg),
        **dict.fromkeys((rtnl.RTM_NEWADDR, rtnl.RTM_DELADDR), ifaddrmsg),
        rtnl.RTM_NEWROUTE: rtmsg,
    }

    def __init__(self, wanted: Filter | None) -> None:
        super().__init__()
        self._wanted = wanted

    def get_parser(self, key: int, flags: int, sequence_number: int) -> Callable[[bytes, int, int], object]:
        parser: Callable[[bytes, int, int], object] = super().get_parser(key, flags, sequence_number)
        if (wanted := self._wanted) is None or key in (NLMSG_DONE, NLMSG_ERROR) or flags & NLM_F_DUMP_INTR:
            return parser
        return lambda data, start, size: parser(data, start, size) if wanted(data[start : start + size]) else None


def receive(connection: socket.socket, wanted: Filter | None = None) -> Iterator[Message]:
    """Read one datagram and yield its messages. Raises OSError."""
    yield from _Decoder(wanted).parse(connection.recv(_READ_BYTES))


class RouteSocket:
    """A route netlink socket that handles one request at a time."""

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        self._socket.settimeout(_TIMEOUT_S)
        self._sequence = 0

    def request(self, kind: int, flags: int, body: Message, wanted: Filter | None = None) -> list[Message]:
        """Send a request and return its replies. Raise OSError with the kernel's error code on failure."""
        for _ in range(_DUMPS):
            self._sequence += 1
            body["header"].update(type=kind, flags=flags | NLM_F_REQUEST, sequence_number=self._sequence, pid=0)
            body.reset()
            body.encode()
            self._socket.send(body.data)
            if (replies := self._read_replies(flags, wanted)) is not None:
                return replies
        raise OSError(errno.EINTR, "netlink dump was repeatedly interrupted by network changes")

    def _read_replies(self, flags: int, wanted: Filter | None) -> list[Message] | None:
        """Return the replies to the last request, or None if a dump was interrupted and may be incomplete."""
        replies: list[Message] = []
        is_complete = True
        while True:
            for reply in receive(self._socket, wanted):
                header = reply["header"]
                if header["sequence_number"] != self._sequence:
                    continue
                is_complete = is_complete and not header["flags"] & NLM_F_DUMP_INTR
                if header["type"] == NLMSG_ERROR and (code := abs(reply["error"])):
                    raise OSError(code, os.strerror(code))
                if header["type"] in (NLMSG_ERROR, NLMSG_DONE):
                    return replies if is_complete else None
                replies.append(reply)
                if not header["flags"] & NLM_F_MULTI and not flags & NLM_F_ACK:
                    return replies

    def link(self, **fields: object) -> Message:
        """Return the interface that the fields of an `ifinfmsg` select. Raises OSError."""
        return self.request(rtnl.RTM_GETLINK, 0, message(ifinfmsg, **fields))[0]

    def close(self) -> None:
        self._socket.close()


def subscribe_to_interfaces() -> socket.socket:
    """Return a non-blocking socket that receives the changes of interfaces and addresses. Raises OSError."""
    connection = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.NETLINK_ROUTE)
    try:
        connection.bind((0, rtnl.RTMGRP_LINK | rtnl.RTMGRP_IPV4_IFADDR | rtnl.RTMGRP_IPV6_IFADDR))
    except OSError:
        connection.close()
        raise
    return connection


def local_address(address: Message) -> str:
    """Return the IP address in an `ifaddrmsg`. On a point-to-point link, IFA_ADDRESS is the peer's address."""
    return address.get_attr("IFA_LOCAL") or address.get_attr("IFA_ADDRESS") or ""


def master_of(index: int) -> int:
    """Return the index of the bridge or bond that has an interface as its port, or 0. Raises OSError.

    A VRF does not count, because its interfaces keep their own addresses.
    """
    with closing(RouteSocket()) as kernel:
        link = kernel.link(index=index)
    is_in_vrf = link.get_nested("IFLA_LINKINFO", "IFLA_INFO_SLAVE_KIND") == "vrf"
    return 0 if is_in_vrf else link.get_attr("IFLA_MASTER") or 0
