"""Typed ctypes bindings for Corosync's client libraries.

Every call blocks until Corosync responds, which is forever if Corosync hangs. Daemons therefore give each handle its
own thread, and tools use `call_with_timeout`. Calls are retried on CS_ERR_TRY_AGAIN, except that `Group` leaves retries
to its caller. All calls can raise CorosyncError.

Sources: the library headers, cpg_overview(3), cmap_overview(3) and votequorum(5).
"""

import ctypes
import functools
import socket
import struct
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from ctypes import CFUNCTYPE, POINTER, Structure, byref, c_char, c_int, c_size_t, c_uint8, c_uint32, c_uint64, c_void_p
from dataclasses import dataclass
from enum import IntEnum, IntFlag
from typing import ClassVar, Literal, Self

from heartbeat.corosync.events import Departure, GroupChanged, RingChanged
from heartbeat.corosync.messages import Process, RingId

Value = int | float | str | bytes

ANSWER_S = 20.0
"""The default timeout. A membership change can keep Corosync busy for several seconds."""
LINKS_MAX = 8

_AGAIN_S = 0.02
_DISPATCH_ONE_NONBLOCKING = 4
_TRACK_CURRENT, _TRACK_CHANGES = 1, 2
_MODEL_V1 = 1


class Code(IntEnum):
    """The `cs_error_t` values that Pacekeeper handles."""

    OK = 1
    LIBRARY = 2
    TRY_AGAIN = 6
    BUSY = 10
    ACCESS = 11
    NOT_EXIST = 12
    EXIST = 14
    NO_SECTIONS = 27


class CorosyncError(OSError):
    """A Corosync call failed. `code` is the library's error code, or 0 if the library did not return one."""

    def __init__(self, text: str, code: int = 0) -> None:
        super().__init__(text)
        self.code = code


class NotRunning(CorosyncError):
    """Corosync is not running, or has exited."""


def call_with_timeout[Answer](ask: Callable[[], Answer], seconds: float = ANSWER_S) -> Answer:
    """Call `ask` in a thread and return its result. On timeout, abandon the thread and raise CorosyncError."""
    answer: Future[Answer] = Future()

    def run() -> None:
        try:
            answer.set_result(ask())
        except Exception as error:
            answer.set_exception(error)

    threading.Thread(target=run, name="corosync", daemon=True).start()
    try:
        return answer.result(seconds)
    except TimeoutError:
        raise CorosyncError(f"Corosync did not respond within {seconds:g} s; it may be hung") from None


@functools.cache
def _load(name: str, version: int) -> ctypes.CDLL:
    try:
        return ctypes.CDLL(f"lib{name}.so.{version}")
    except OSError as error:
        advice = "install the package corosync, or use the native stack if the distribution has only Corosync 2"
        raise CorosyncError(f"a Corosync 3 library is missing ({error}): {advice}") from None


def load_all() -> None:
    """Load all Corosync libraries. Raises CorosyncError if one is missing."""
    for kind in (Cmap, Cfg, Votequorum, Quorum, Group):
        _load(*kind.LIBRARY)


def _error(function: str, code: int) -> CorosyncError:
    if code == Code.LIBRARY:
        return NotRunning("Corosync is not running", code)
    if code == Code.ACCESS:
        return CorosyncError(
            "permission denied: Corosync accepts only root and the users in /etc/corosync/uidgid.d", code
        )
    words = _load("corosync_common", 4).cs_strerror
    words.restype = ctypes.c_char_p
    return CorosyncError(f"the Corosync call {function} failed with {words(code).decode()}", code)


class _Handle:
    """A connection to a Corosync service, usable as a context manager. It is not thread-safe."""

    LIBRARY: ClassVar[tuple[str, int]]
    PREFIX: ClassVar[str]

    def __init__(self, function: str, *arguments: object) -> None:
        self._library = _load(*self.LIBRARY)
        self._handle = c_uint64()
        self._called: list[Callable[[], None]] = []
        """Calls deferred by ctypes callbacks, because an exception raised inside such a callback would be lost."""
        self._call_with_retry(function, byref(self._handle), *arguments)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._call("finalize", self._handle)

    def fileno(self) -> int:
        """Return a descriptor that becomes readable when an event is pending or Corosync exits."""
        descriptor = c_int()
        self._ask("fd_get", byref(descriptor))
        return descriptor.value

    def dispatch(self) -> bool:
        """Run the callback for one pending event. Return False if no event was pending."""
        has_come = self._try("dispatch", _DISPATCH_ONE_NONBLOCKING)
        while self._called:
            self._called.pop(0)()
        return has_come

    def _call(self, function: str, *arguments: object) -> int:
        return int(getattr(self._library, f"{self.PREFIX}_{function}")(*arguments))

    def _try(self, function: str, *arguments: object) -> bool:
        code = self._call(function, self._handle, *arguments)
        if code not in (Code.OK, Code.TRY_AGAIN):
            raise _error(f"{self.PREFIX}_{function}", code)
        return code == Code.OK

    def _ask(self, function: str, *arguments: object, unless: int = Code.OK) -> bool:
        return self._call_with_retry(function, self._handle, *arguments, unless=unless)

    def _call_with_retry(self, function: str, *arguments: object, unless: int = Code.OK) -> bool:
        """Call a Corosync library function, retrying while Corosync is busy.

        `unless` is an expected error code, for which False is returned instead of raising an exception.
        """
        while (code := self._call(function, *arguments)) == Code.TRY_AGAIN:
            time.sleep(_AGAIN_S)
        if code not in (Code.OK, unless):
            raise _error(f"{self.PREFIX}_{function}", code)
        return code == Code.OK


# libcmap


class _CmapValue(Structure):
    _fields_ = (("type", c_int), ("len", c_size_t), ("data", c_void_p))


_CmapNotify = CFUNCTYPE(None, c_uint64, c_uint64, c_int, c_void_p, _CmapValue, _CmapValue, c_void_p)
_CMAP_NUMBERS = dict(enumerate("bBhHiIqQfd", 1))
_CMAP_STRING = 11
_CMAP_VALUE_BYTES_MAX = 16 * 1024
_CMAP_KEY_BYTES_MAX = 256
_CMAP_ALL_BELOW = 1 | 2 | 4 | 8


class Cmap(_Handle):
    """Access to the running Corosync's configuration database; see cmap_keys(7)."""

    LIBRARY = ("cmap", 4)
    PREFIX = "cmap"

    def __init__(self) -> None:
        super().__init__("initialize")
        self._kept: list[object] = []

    def get(self, key: str) -> Value | None:
        """Return the value of a key, or None if the key does not exist."""
        data = ctypes.create_string_buffer(_CMAP_VALUE_BYTES_MAX)
        size, kind = c_size_t(len(data)), c_int()
        if not self._ask("get", key.encode(), data, byref(size), byref(kind), unless=Code.NOT_EXIST):
            return None
        if kind.value in _CMAP_NUMBERS:
            number: int | float = struct.unpack_from(_CMAP_NUMBERS[kind.value], data)[0]
            return number
        return data.value.decode(errors="replace") if kind.value == _CMAP_STRING else data.raw[: size.value]

    def below(self, prefix: str) -> dict[str, Value]:
        """Return all keys that start with `prefix`, with their values."""
        cursor, key = c_uint64(), ctypes.create_string_buffer(_CMAP_KEY_BYTES_MAX)
        self._ask("iter_init", prefix.encode(), byref(cursor))
        keys = []
        while self._ask("iter_next", cursor, key, None, None, unless=Code.NO_SECTIONS):
            keys.append(key.value.decode(errors="replace"))
        self._ask("iter_finalize", cursor)
        return {name: value for name in keys if (value := self.get(name)) is not None}

    def track(self, prefix: str, changed: Callable[[], None]) -> None:
        """Subscribe to changes of the cmap keys that start with `prefix`.

        The `dispatch` method then runs the callback `changed` for each change.
        """
        notify = _CmapNotify(lambda *_: self._called.append(changed))
        self._kept.append(notify)
        self._ask("track_add", prefix.encode(), _CMAP_ALL_BELOW, notify, None, byref(c_uint64()))


# libcfg


class _LinkStatus(Structure):
    _fields_ = (
        ("enabled", c_uint8), ("connected", c_uint8), ("dynconnected", c_uint8), ("mtu", c_uint32),
        ("src_ipaddr", c_char * 256), ("dst_ipaddr", c_char * 256),
    )  # fmt: skip


class _NodeStatus(Structure):
    _fields_ = (
        ("version", c_int), ("nodeid", c_uint32), ("reachable", c_uint8), ("onwire", c_uint8 * 5),
        ("link_status", _LinkStatus * LINKS_MAX),
    )  # fmt: skip


class _NodeAddress(Structure):
    _fields_ = (("address_length", c_int), ("address", c_uint8 * 28))


_ShutdownAsked = CFUNCTYPE(None, c_uint64, c_int)
_SHUTDOWN_REQUEST = _SHUTDOWN_NO = 0


@dataclass(frozen=True, slots=True)
class LinkState:
    """The state of one Corosync link to another node."""

    number: int
    connected: bool
    mtu: int
    local: str
    remote: str
    """The peer's address as resolved by Corosync. Both addresses are valid only with the knet transport."""


class Cfg(_Handle):
    """Corosync's administration service, which provides link status, configuration reload and shutdown."""

    LIBRARY = ("cfg", 7)
    PREFIX = "corosync_cfg"

    def __init__(self) -> None:
        self._asked = _ShutdownAsked(lambda *_: self._called.append(self._refuse_shutdown))
        super().__init__("initialize", byref(self._asked))

    def local_node(self) -> int:
        """Return the local node's Corosync ID."""
        node = c_uint32()
        self._ask("local_get", byref(node))
        return node.value

    def links_to(self, node: int) -> tuple[LinkState, ...]:
        """Return the state of each configured link to a node."""
        status = _NodeStatus()
        self._ask("node_status_get", c_uint32(node), _MODEL_V1, byref(status))
        return tuple(
            LinkState(
                number,
                bool(link.connected and status.reachable),
                link.mtu,
                link.src_ipaddr.decode(),
                link.dst_ipaddr.decode(),
            )
            for number, link in enumerate(status.link_status)
            if link.enabled
        )

    def first_address(self, node: int) -> str:
        """Return a node's address on its first Corosync link, or "" for an unknown node.

        The other links are not read, because the library returns corrupt addresses for them if their address family
        differs from the first link's.
        """
        count, found = c_int(), (_NodeAddress * LINKS_MAX)()
        self._ask("get_node_addrs", c_uint32(node), c_size_t(LINKS_MAX), byref(count), found, unless=Code.NOT_EXIST)
        return _address(bytes(found[0].address)) if count.value else ""

    def reload(self) -> None:
        """Make all nodes in the ring reload corosync.conf."""
        self._ask("reload_config")

    def shut_down(self) -> None:
        """Ask Corosync to leave the ring and exit. Raises CorosyncError if a client vetoes the shutdown."""
        if not self._ask("try_shutdown", _SHUTDOWN_REQUEST, unless=Code.BUSY):
            raise CorosyncError("cannot stop Corosync while Pacekeeper or DLM is using it; stop them first", Code.BUSY)

    def veto_shutdowns(self) -> None:
        """Subscribe to Corosync's shutdown requests, so that the `dispatch` method can refuse them."""
        self._ask("trackstart", c_uint8(0))

    def _refuse_shutdown(self) -> None:
        self._call("replyto_shutdown", self._handle, _SHUTDOWN_NO)  # has no effect on a forced shutdown


def _address(sockaddr: bytes) -> str:
    if struct.unpack_from("H", sockaddr)[0] == socket.AF_INET6:
        return socket.inet_ntop(socket.AF_INET6, sockaddr[8:24])
    return socket.inet_ntop(socket.AF_INET, sockaddr[4:8])


# libvotequorum and libquorum


class VoteFlag(IntFlag):
    """The VOTEQUORUM_INFO_* flags that Pacekeeper uses."""

    TWO_NODE = 1
    LAST_MAN_STANDING = 8
    AUTO_TIE_BREAKER = 16
    ALLOW_DOWNSCALE = 32
    QDEVICE_REGISTERED = 64
    QDEVICE_ALIVE = 128
    QDEVICE_CAST_VOTE = 256


@dataclass(frozen=True, slots=True)
class Votes:
    """The vote counts and flags returned by votequorum_getinfo(3)."""

    own: int
    expected: int
    total: int
    """The total votes in the current ring."""
    needed: int
    flags: VoteFlag


class _VoteInfo(Structure):
    _fields_ = (
        ("node", c_uint32 * 2), ("node_votes", c_uint32), ("node_expected_votes", c_uint32),
        ("highest_expected", c_uint32), ("total_votes", c_uint32), ("quorum", c_uint32), ("flags", c_uint32),
        ("qdevice_votes", c_uint32), ("qdevice_name", c_char * 255),
    )  # fmt: skip


class Votequorum(_Handle):
    """A connection to Corosync's votequorum service, which reports vote counts."""

    LIBRARY = ("votequorum", 8)
    PREFIX = "votequorum"

    def __init__(self) -> None:
        super().__init__("initialize", None)

    def votes(self, node: int = 0) -> Votes:
        """Return the current vote counts, including the votes of `node`. Node 0 means the local node."""
        info = _VoteInfo()
        self._ask("getinfo", c_uint32(node), byref(info))
        flags = VoteFlag(info.flags)
        return Votes(info.node_votes, info.highest_expected, info.total_votes, info.quorum, flags)


class _RingId(Structure):
    _fields_ = (("nodeid", c_uint32), ("seq", c_uint64))


_QuorumNotify = CFUNCTYPE(None, c_uint64, c_uint32, _RingId, c_uint32, c_void_p)


class _QuorumModel(Structure):
    _fields_ = (("model", c_int), ("quorum_notify_fn", _QuorumNotify), ("nodelist_notify_fn", c_void_p))


class Quorum(_Handle):
    """A subscription to Corosync's quorum state. Each notification identifies the ring that it applies to."""

    LIBRARY = ("quorum", 5)
    PREFIX = "quorum"

    def __init__(self, said: Callable[[RingId, bool], None]) -> None:
        """Subscribe to Corosync's quorum notifications.

        The callback `said` receives the current quorum state first, and then every change. It is run by the `dispatch`
        method.
        """

        def notify(_handle: int, quorate: int, ring: _RingId, *_: object) -> None:
            self._called.append(functools.partial(said, RingId(ring.seq, ring.nodeid), bool(quorate)))

        self._model = _QuorumModel(_MODEL_V1, _QuorumNotify(notify), None)
        super().__init__("model_initialize", _MODEL_V1, byref(self._model), byref(c_uint32()), None)
        self._ask("trackstart", _TRACK_CURRENT | _TRACK_CHANGES)


# libcpg


class _GroupName(Structure):
    _fields_ = (("length", c_uint32), ("value", c_char * 128))


class _GroupAddress(Structure):
    _fields_ = (("nodeid", c_uint32), ("pid", c_uint32), ("reason", c_uint32))


class _Iovec(Structure):
    _fields_ = (("iov_base", ctypes.c_char_p), ("iov_len", c_size_t))


_Deliver = CFUNCTYPE(None, c_uint64, c_void_p, c_uint32, c_uint32, c_void_p, c_size_t)
_Confchg = CFUNCTYPE(None, c_uint64, c_void_p, *(POINTER(_GroupAddress), c_size_t) * 3)
_TotemConfchg = CFUNCTYPE(None, c_uint64, _RingId, c_uint32, POINTER(c_uint32))
_Addresses = Sequence[_GroupAddress]
_INITIAL_RING = 1
_AGREED = 2
_REASONS: dict[int, Literal["leave", "procdown"]] = {2: "leave", 5: "procdown"}


class _GroupModel(Structure):
    _fields_ = (
        ("model", c_int), ("cpg_deliver_fn", _Deliver), ("cpg_confchg_fn", _Confchg),
        ("cpg_totem_confchg_fn", _TotemConfchg), ("flags", c_uint32),
    )  # fmt: skip


class Group(_Handle):
    """A Corosync closed process group (CPG). `join`, `leave` and `send` return False if they must be retried."""

    LIBRARY = ("cpg", 4)
    PREFIX = "cpg"

    def __init__(
        self,
        name: str,
        delivered: Callable[[Process, bytes], None],
        changed: Callable[[GroupChanged | RingChanged], None],
    ) -> None:
        """Connect to Corosync's process group service, for the group `name`.

        `dispatch` calls `delivered` for each message and `changed` for each membership change.
        """
        self._name = _GroupName(len(name), name.encode())

        def deliver(_handle: int, _name: int, node: int, pid: int, data: int, size: int) -> None:
            self._called.append(functools.partial(delivered, Process(node, pid), ctypes.string_at(data, size)))

        def group(
            _handle: int, _name: int, members: _Addresses, count: int, left: _Addresses, gone: int, *_: object
        ) -> None:
            event = GroupChanged(
                tuple(sorted(Process(each.nodeid, each.pid) for each in members[:count])),
                tuple(Departure(Process(e.nodeid, e.pid), _REASONS.get(e.reason, "nodedown")) for e in left[:gone]),
            )
            self._called.append(functools.partial(changed, event))

        def ring(_handle: int, identity: _RingId, count: int, nodes: Sequence[int]) -> None:
            event = RingChanged(RingId(identity.seq, identity.nodeid), tuple(sorted(nodes[:count])))
            self._called.append(functools.partial(changed, event))

        self._model = _GroupModel(_MODEL_V1, _Deliver(deliver), _Confchg(group), _TotemConfchg(ring), _INITIAL_RING)
        super().__init__("model_initialize", _MODEL_V1, byref(self._model), None)

    def local_node(self) -> int:
        """Return the local node's Corosync ID."""
        node = c_uint32()
        self._ask("local_get", byref(node))
        return node.value

    def join(self) -> bool:
        """Join the Corosync process group.

        Return False if the call must be retried, because Corosync is busy or still lists this process's previous
        connection as a member.
        """
        try:
            return self._try("join", byref(self._name))
        except CorosyncError as error:
            if error.code != Code.EXIST:
                raise
        return False

    def leave(self) -> bool:
        """Leave the group, so that the other members see the reason `leave` instead of `procdown`."""
        return self._try("leave", byref(self._name))

    def send(self, data: bytes) -> bool:
        """Send a message in total order to all members, including this one."""
        return self._try("mcast_joined", _AGREED, byref(_Iovec(data, len(data))), 1)
