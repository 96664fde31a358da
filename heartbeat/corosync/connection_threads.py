"""Threads that own the daemon's Corosync handles, so that blocking library calls do not stall the event loop.

Each thread passes events to the loop in order. If the loop falls behind, the thread stops reading and the events queue
up in Corosync. No events are delivered after `close`.
"""

import asyncio
import contextlib
import select
import socket
import threading
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial

from heartbeat.corosync.events import GroupChanged, QuorumSaid, RingChanged
from heartbeat.corosync.library_bindings import (
    Cfg,
    Cmap,
    CorosyncError,
    Group,
    NotRunning,
    Quorum,
    VoteFlag,
    Votequorum,
)
from heartbeat.corosync.messages import Process, RingId
from heartbeat.corosync.runtime_config import Ring, RingUnusable, links_to, read_ring
from heartbeat.realtime_scheduling import set_realtime_priority

HANDED_MAX = 32
"""The maximum number of events that a thread queues for the loop. The loop handles more than this per iteration."""
UNDER_WAY_MAX = 16
"""The maximum number of messages sent but not yet delivered back. The library busy-waits if hundreds are pending."""
AGAIN_S_MIN, AGAIN_S_MAX = 0.002, 0.05
LINKS_EVERY_S = 1.0

_CLOSED_POLL_S = 0.1

Connected = Mapping[int, frozenset[int]]
"""The numbers of the connected links, by node ID."""


@dataclass(frozen=True, slots=True)
class Owner:
    """The daemon's event loop, scheduling priority and error callback, shared by the threads that talk to Corosync."""

    loop: asyncio.AbstractEventLoop
    priority: int | None
    """The loop's real-time priority. Threads use it too, to avoid priority inversion on the interpreter lock."""
    lost: Callable[[str], None]
    """Called with the reason when a handle loses its connection to Corosync."""


class _Worker(ABC):
    def __init__(self, name: str, owner: Owner) -> None:
        self._owner = owner
        self._is_closed = False
        self._room = threading.Semaphore(HANDED_MAX)
        self._bell, self._rung = socket.socketpair(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)

    def begin(self) -> None:
        """Start the thread."""
        self._thread.start()

    def wake(self) -> None:
        """Wake the thread so that it checks for new work."""
        with contextlib.suppress(OSError):  # a wake-up is already pending, or the thread has exited
            self._bell.send(b"!")

    def close(self) -> None:
        """Ask the thread to close its Corosync connection and exit once the current library call returns."""
        self._is_closed = True
        self._bell.close()

    def wait(self, seconds: float | None) -> None:
        """Wait for the thread to exit after `close`."""
        self._thread.join(seconds)

    @abstractmethod
    def _work(self) -> None:
        """Process the events of this thread's Corosync connection until it is closed. Raises CorosyncError."""

    def _run(self) -> None:
        if self._owner.priority is not None:
            set_realtime_priority(self._owner.priority)
        try:
            with self._rung:
                self._work()
        except CorosyncError as error:
            reason = "connection lost" if isinstance(error, NotRunning) else str(error)
            self._post_to_loop(partial(self._owner.lost, reason))
        except Exception as mistake:
            self._post_to_loop(partial(_raise, mistake))

    def _post_to_loop(self, deed: Callable[[], None]) -> None:
        while not self._room.acquire(timeout=_CLOSED_POLL_S):
            if self._is_closed:
                return
        with contextlib.suppress(RuntimeError):  # the loop has ended
            self._owner.loop.call_soon_threadsafe(self._run_callback, deed)

    def _run_callback(self, deed: Callable[[], None]) -> None:
        self._room.release()
        if not self._is_closed:
            deed()

    def _wait_for_input(self, seconds: float | None, *descriptors: int) -> None:
        """Block until a descriptor is readable, `wake` is called or the timeout expires."""
        poll = select.poll()
        for descriptor in (self._rung.fileno(), *descriptors):
            poll.register(descriptor, select.POLLIN)
        ready = dict(poll.poll(None if seconds is None else max(0.0, seconds) * 1000))
        if self._rung.fileno() in ready:
            self._rung.recv(4096)


def _raise(mistake: Exception) -> None:
    raise mistake


class GroupHandle(_Worker):
    """A thread that joins a Corosync process group once, and sends and receives messages until it is closed."""

    def __init__(
        self,
        name: str,
        owner: Owner,
        delivered: Callable[[Process, bytes], None],
        changed: Callable[[GroupChanged | RingChanged], None],
        before: GroupHandle | None = None,
    ) -> None:
        """Create the thread that connects to the Corosync process group `name`.

        `before` is the previous such thread, which must leave the group before this one joins.
        """
        super().__init__("group", owner)
        self._name, self._delivered, self._changed, self._before = name, delivered, changed, before
        self._outbox: deque[bytes] = deque()
        self._asked_bytes = 0
        self._sent_bytes = 0
        """The bytes that Corosync has accepted. Each byte counter has a single writer thread, so no lock is needed."""
        self._under_way = 0
        self._node = 0

    @property
    def waiting_bytes(self) -> int:
        """The size of the queued messages that Corosync has not accepted yet."""
        return self._asked_bytes - self._sent_bytes

    def send(self, data: bytes) -> None:
        """Append a message to the send queue."""
        self._asked_bytes += len(data)
        self._outbox.append(data)
        self.wake()

    def _work(self) -> None:
        if self._before is not None:
            self._before.wait(None)
            self._before = None
        if self._is_closed:
            return
        with Group(
            self._name, self._on_message, lambda event: self._post_to_loop(partial(self._changed, event))
        ) as group:
            self._node = group.local_node()
            while not group.join():
                self._wait_for_input(AGAIN_S_MAX)
                if self._is_closed:
                    return
            self._exchange_messages(group)
            while not group.leave():
                while group.dispatch():
                    pass
                time.sleep(AGAIN_S_MAX)

    def _exchange_messages(self, group: Group) -> None:
        descriptor, again_s = group.fileno(), AGAIN_S_MIN
        while not self._is_closed:
            is_taken = self._send_some(group)
            again_s = AGAIN_S_MIN if is_taken else min(2 * again_s, AGAIN_S_MAX)
            if not group.dispatch():
                self._wait_for_input(None if is_taken else again_s, descriptor)

    def _send_some(self, group: Group) -> bool:
        """Send queued messages to the Corosync process group, stopping when too many are awaiting delivery.

        Return False if Corosync is busy and the send must be retried.
        """
        while self._outbox and self._under_way < UNDER_WAY_MAX and not self._is_closed:
            if not group.send(self._outbox[0]):
                return False
            self._sent_bytes += len(self._outbox.popleft())
            self._under_way += 1
        return True

    def _on_message(self, sender: Process, data: bytes) -> None:
        if sender.node == self._node and self._under_way:
            self._under_way -= 1
        self._post_to_loop(partial(self._delivered, sender, data))


class QuorumHandle(_Worker):
    """A thread that reports Corosync quorum changes to the daemon and checks that Corosync still responds.

    The check polls the votequorum service, because no other service answers while a new ring is forming.
    """

    def __init__(
        self,
        owner: Owner,
        said: Callable[[QuorumSaid], None],
        answered: Callable[[], None],
        every_ms: Callable[[], int],
    ) -> None:
        super().__init__("quorum", owner)
        self._said, self._answered, self._every_ms = said, answered, every_ms
        self._last: QuorumSaid | None = None

    def _work(self) -> None:
        with Votequorum() as votes, Quorum(partial(self._report_quorum, votes)) as quorum:
            descriptor = quorum.fileno()
            while not self._is_closed:
                if quorum.dispatch():
                    continue
                if self._last is not None:
                    self._report_quorum(votes, self._last.ring, self._last.quorate)  # `two_node` may have changed
                self._wait_for_input(self._every_ms() / 1000, descriptor)

    def _report_quorum(self, votes: Votequorum, ring: RingId, quorate: bool) -> None:
        word = QuorumSaid(ring, quorate, VoteFlag.TWO_NODE in votes.votes().flags)
        self._post_to_loop(self._answered)
        if word != self._last:
            self._last = word
            self._post_to_loop(partial(self._said, word))


class RingHandle(_Worker):
    """A thread that reports changes to Corosync's configuration and links, and vetoes unforced Corosync shutdowns."""

    def __init__(
        self,
        owner: Owner,
        node: str,
        reloaded: Callable[[Ring | RingUnusable], None],
        linked: Callable[[Connected], None],
    ) -> None:
        super().__init__("ring", owner)
        self._node, self._reloaded, self._linked = node, reloaded, linked
        self._is_stale = True
        self._others: tuple[int, ...] = ()

    def _work(self) -> None:
        with Cmap() as cmap, Cfg() as cfg:
            cfg.veto_shutdowns()
            for prefix in ("config.", "runtime.config.totem."):
                cmap.track(prefix, self._outdated)
            descriptors = cmap.fileno(), cfg.fileno()
            told: Connected = {}
            while not self._is_closed:
                if cmap.dispatch() or cfg.dispatch():
                    continue
                if self._is_stale and not cmap.get("config.reload_in_progress"):
                    self._read(cmap, cfg)
                    continue
                if (connected := {node: _connected(cfg, node) for node in self._others}) != told:
                    told = connected
                    self._post_to_loop(partial(self._linked, connected))
                self._wait_for_input(LINKS_EVERY_S, *descriptors)

    def _outdated(self) -> None:
        self._is_stale = True

    def _read(self, cmap: Cmap, cfg: Cfg) -> None:
        self._is_stale = False
        ring: Ring | RingUnusable
        try:
            ring = read_ring(cmap, cfg, self._node)
            self._others = tuple(node for node in ring.addresses if node != ring.settings.node)
        except RingUnusable as error:
            ring = error
        while cmap.dispatch():
            pass
        if not self._is_stale:  # after a concurrent reload, the result could mix two configurations
            self._post_to_loop(partial(self._reloaded, ring))


def _connected(cfg: Cfg, node: int) -> frozenset[int]:
    return frozenset(link.number for link in links_to(cfg, node) if link.connected)
