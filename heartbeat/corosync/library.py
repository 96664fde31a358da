"""Corosync's client libraries, typed. Sources: their headers, and cpg_overview(3), cmap_overview(3), votequorum(5).

Every call blocks until Corosync answers, which one that stands still never does: a daemon gives each handle a thread,
and a tool asks by `within`. What asks is repeated while Corosync says "try again"; `Group` leaves that to its caller.
All raise CorosyncError.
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
from typing import ClassVar, Literal, Self, TypeVar

from heartbeat.corosync.events import Departure, GroupChanged, RingChanged
from heartbeat.corosync.messages import Process, RingId

Answer = TypeVar("Answer")
Value = int | float | str | bytes

ANSWER_S = 20.0
"""A change of the ring keeps Corosync busy for some seconds."""
LINKS_MAX = 8

_AGAIN_S = 0.02
_DISPATCH_ONE_NONBLOCKING = 4
_TRACK_CURRENT, _TRACK_CHANGES = 1, 2
_MODEL_V1 = 1


class Code(IntEnum):
    """Those of `cs_error_t` that somebody acts on."""

    OK = 1
    LIBRARY = 2
    TRY_AGAIN = 6
    BUSY = 10
    ACCESS = 11
    NOT_EXIST = 12
    EXIST = 14
    NO_SECTIONS = 27


class CorosyncError(OSError):
    """Corosync did not do it; the text is for people. `code` is the library's, 0 where it was not reached."""

    def __init__(self, text: str, code: int = 0) -> None:
        super().__init__(text)
        self.code = code


class NotRunning(CorosyncError):
    """Nobody is at the other end, or not any more."""


def within(ask: Callable[[], Answer], seconds: float = ANSWER_S) -> Answer:
    """What `ask` returns or raises. It runs in a thread, which is left behind when the time is over."""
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
        raise CorosyncError(f"Corosync does not answer within {seconds:g} s: its process may stand still") from None


@functools.cache
def _load(name: str, version: int) -> ctypes.CDLL:
    try:
        return ctypes.CDLL(f"lib{name}.so.{version}")
    except OSError as error:
        text = f"a library of Corosync 3 is missing ({error}): install the package corosync"
        raise CorosyncError(text) from None


def load_all() -> None:
    """Find out whether a library is missing."""
    for kind in (Cmap, Cfg, Votequorum, Quorum, Group):
        _load(*kind.LIBRARY)


def _error(function: str, code: int) -> CorosyncError:
    if code == Code.LIBRARY:
        return NotRunning("Corosync does not run", code)
    if code == Code.ACCESS:
        return CorosyncError("Corosync answers only root and those in /etc/corosync/uidgid.d", code)
    words = _load("corosync_common", 4).cs_strerror
    words.restype = ctypes.c_char_p
    return CorosyncError(f"Corosync answers {function} with {words(code).decode()}", code)


class _Handle:
    """One connection, to be used by one thread at a time; a context manager."""

    LIBRARY: ClassVar[tuple[str, int]]
    PREFIX: ClassVar[str]

    def __init__(self, function: str, *arguments: object) -> None:
        self._library = _load(*self.LIBRARY)
        self._handle = c_uint64()
        self._called: list[Callable[[], None]] = []
        """What callbacks have left to do. An exception inside of one would be lost."""
        self._insist(function, byref(self._handle), *arguments)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._call("finalize", self._handle)

    def fileno(self) -> int:
        """Readable when there is something to dispatch, or Corosync has ended."""
        descriptor = c_int()
        self._ask("fd_get", byref(descriptor))
        return descriptor.value

    def dispatch(self) -> bool:
        """Give one thing that has come to whom it is for. False: nothing had come."""
        has_come = self._try("dispatch", _DISPATCH_ONE_NONBLOCKING)
        while self._called:
            self._called.pop(0)()
        return has_come

    def _call(self, function: str, *arguments: object) -> int:
        return int(self._library[f"{self.PREFIX}_{function}"](*arguments))

    def _try(self, function: str, *arguments: object) -> bool:
        code = self._call(function, self._handle, *arguments)
        if code not in (Code.OK, Code.TRY_AGAIN):
            raise _error(f"{self.PREFIX}_{function}", code)
        return code == Code.OK

    def _ask(self, function: str, *arguments: object, unless: int = Code.OK) -> bool:
        return self._insist(function, self._handle, *arguments, unless=unless)

    def _insist(self, function: str, *arguments: object, unless: int = Code.OK) -> bool:
        """False: the answer was the code `unless`."""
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
    """The keys of the running Corosync: cmap_keys(7)."""

    LIBRARY = ("cmap", 4)
    PREFIX = "cmap"

    def __init__(self) -> None:
        super().__init__("initialize")
        self._kept: list[object] = []

    def get(self, key: str) -> Value | None:
        """None: there is no such key."""
        data = ctypes.create_string_buffer(_CMAP_VALUE_BYTES_MAX)
        size, kind = c_size_t(len(data)), c_int()
        if not self._ask("get", key.encode(), data, byref(size), byref(kind), unless=Code.NOT_EXIST):
            return None
        if kind.value in _CMAP_NUMBERS:
            number: int | float = struct.unpack_from(_CMAP_NUMBERS[kind.value], data)[0]
            return number
        return data.value.decode(errors="replace") if kind.value == _CMAP_STRING else data.raw[: size.value]

    def below(self, prefix: str) -> dict[str, Value]:
        """All keys that begin so, by their whole names."""
        cursor, key = c_uint64(), ctypes.create_string_buffer(_CMAP_KEY_BYTES_MAX)
        self._ask("iter_init", prefix.encode(), byref(cursor))
        keys = []
        while self._ask("iter_next", cursor, key, None, None, unless=Code.NO_SECTIONS):
            keys.append(key.value.decode(errors="replace"))
        self._ask("iter_finalize", cursor)
        return {name: value for name in keys if (value := self.get(name)) is not None}

    def track(self, prefix: str, changed: Callable[[], None]) -> None:
        """Have `dispatch` tell of each change below a prefix."""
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
    """One link to one other node."""

    number: int
    connected: bool
    mtu: int
    local: str
    remote: str
    """The addresses of its ends, as Corosync has looked them up; right with knet alone."""


class Cfg(_Handle):
    """Links, and orders to Corosync itself."""

    LIBRARY = ("cfg", 7)
    PREFIX = "corosync_cfg"

    def __init__(self) -> None:
        self._asked = _ShutdownAsked(lambda *_: self._called.append(self._refuse_shutdown))
        super().__init__("initialize", byref(self._asked))

    def local_node(self) -> int:
        """This node's id."""
        node = c_uint32()
        self._ask("local_get", byref(node))
        return node.value

    def links_to(self, node: int) -> tuple[LinkState, ...]:
        """Those that are configured."""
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
        """Empty for an unknown node. Those of further links come mangled where they are of another family."""
        count, found = c_int(), (_NodeAddress * LINKS_MAX)()
        self._ask("get_node_addrs", c_uint32(node), c_size_t(LINKS_MAX), byref(count), found, unless=Code.NOT_EXIST)
        return _address(bytes(found[0].address)) if count.value else ""

    def reload(self) -> None:
        """Have all nodes of the ring read their corosync.conf again."""
        self._ask("reload_config")

    def shut_down(self) -> None:
        """Have Corosync leave the ring and end, unless one of its clients objects."""
        if not self._ask("try_shutdown", _SHUTDOWN_REQUEST, unless=Code.BUSY):
            raise CorosyncError("Corosync does not stop: a node still runs on it, or DLM; stop that first", Code.BUSY)

    def object_to_shutdowns(self) -> None:
        """From now on `dispatch` says no where Corosync asks whether it may end."""
        self._ask("trackstart", c_uint8(0))

    def _refuse_shutdown(self) -> None:
        self._call("replyto_shutdown", self._handle, _SHUTDOWN_NO)  # too late where it was forced


def _address(sockaddr: bytes) -> str:
    if struct.unpack_from("H", sockaddr)[0] == socket.AF_INET6:
        return socket.inet_ntop(socket.AF_INET6, sockaddr[8:24])
    return socket.inet_ntop(socket.AF_INET, sockaddr[4:8])


# libvotequorum and libquorum


class VoteFlag(IntFlag):
    """Those of VOTEQUORUM_INFO_... that somebody looks at."""

    TWO_NODE = 1
    LAST_MAN_STANDING = 8
    AUTO_TIE_BREAKER = 16
    ALLOW_DOWNSCALE = 32
    QDEVICE_REGISTERED = 64
    QDEVICE_ALIVE = 128
    QDEVICE_CAST_VOTE = 256


@dataclass(frozen=True, slots=True)
class Votes:
    """votequorum_getinfo(3)."""

    own: int
    expected: int
    total: int
    """Of the present ring."""
    needed: int
    flags: VoteFlag


class _VoteInfo(Structure):
    _fields_ = (
        ("node", c_uint32 * 2), ("node_votes", c_uint32), ("node_expected_votes", c_uint32),
        ("highest_expected", c_uint32), ("total_votes", c_uint32), ("quorum", c_uint32), ("flags", c_uint32),
        ("qdevice_votes", c_uint32), ("qdevice_name", c_char * 255),
    )  # fmt: skip


class Votequorum(_Handle):
    """How votes are counted."""

    LIBRARY = ("votequorum", 8)
    PREFIX = "votequorum"

    def __init__(self) -> None:
        super().__init__("initialize", None)

    def votes(self, node: int = 0) -> Votes:
        """As they are counted here, with a node's own; 0: this one."""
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
    """Whether there is quorum, together with the ring that this is true of."""

    LIBRARY = ("quorum", 5)
    PREFIX = "quorum"

    def __init__(self, said: Callable[[RingId, bool], None]) -> None:
        """`dispatch` calls `said` with how it is now, and then at each change."""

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
    """A closed process group. `join`, `leave` and `send` return False for "try again"."""

    LIBRARY = ("cpg", 4)
    PREFIX = "cpg"

    def __init__(
        self,
        name: str,
        delivered: Callable[[Process, bytes], None],
        changed: Callable[[GroupChanged | RingChanged], None],
    ) -> None:
        """Both are called by `dispatch`."""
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
        """This node's id."""
        node = c_uint32()
        self._ask("local_get", byref(node))
        return node.value

    def join(self) -> bool:
        """False, too, while Corosync still knows an earlier handle of this process there."""
        try:
            return self._try("join", byref(self._name))
        except CorosyncError as error:
            if error.code != Code.EXIST:
                raise
        return False

    def leave(self) -> bool:
        """The others are told `leave`; without it, `procdown`."""
        return self._try("leave", byref(self._name))

    def send(self, data: bytes) -> bool:
        """To all members, this one too, in one order for all."""
        return self._try("mcast_joined", _AGREED, byref(_Iovec(data, len(data))), 1)
