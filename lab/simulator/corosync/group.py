"""Simulates one Corosync instance's closed process group (CPG) and its client's handle.

Each instance keeps its own member list. Joins and leaves are messages in the ring's total order. When a ring forms, the
instance removes the processes of departed nodes and adds the processes that each member reports.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Literal, NamedTuple

from heartbeat.corosync.events import Departure, GroupChanged, GroupDelivered, RingChanged
from heartbeat.corosync.messages import GroupMessage, Process, RingId
from lab.simulator.world import World

GroupEvent = GroupChanged | RingChanged | GroupDelivered
LAG_MS = (0, 30)
"""The delay with which a handle's thread delivers a membership change."""


class Sent(NamedTuple):
    """A message, join or leave that a process submits to the ring."""

    pid: int
    what: GroupMessage | Literal["join", "leave", "procdown"]


class Handle:
    """A client's connection to the process group."""

    def __init__(self, world: World, pid: int, give: Callable[[GroupEvent], None]) -> None:
        self.pid = pid
        self.is_open = True
        self.has_asked = False
        """Whether Corosync has accepted the client's join request."""
        self.has_joined = False
        self._world = world
        self._give = give
        self._unread: deque[GroupEvent] = deque()

    def notify(self, event: GroupEvent, *, later: bool) -> None:
        """Deliver an event in order. It is delayed if `later` is set or other events are queued."""
        if not later and not self._unread:
            self._give(event)
            return
        if not self._unread:
            self._world.after(self._world.delay(*LAG_MS), self._read)
        self._unread.append(event)

    def _read(self) -> None:
        while self._unread and self.is_open:
            self._give(self._unread[0])
            self._unread.popleft()


class Group:
    """The state of the process group in one Corosync instance."""

    def __init__(self, world: World, node: int, send: Callable[[Sent], bool]) -> None:
        """`send` submits a message to the ring, and returns False if the caller must retry."""
        self.members: set[Process] = set()
        self.blames_itself = False
        """Whether the next ring merge reports that the local process left and rejoined."""
        self._world = world
        self._node = node
        self._send = send
        self._ring = RingChanged(RingId(0, node), (node,))
        self._handle: Handle | None = None
        self._waiting: deque[Sent] = deque()
        """The messages that the ring has not accepted yet."""
        self._joins_under_way = 0

    @property
    def own(self) -> list[Process]:
        """The members on this node."""
        return [each for each in self.members if each.node == self._node and each.pid > 0]

    # -- the client ------------------------------------------------------------------------------------------------

    def join(self, pid: int, give: Callable[[GroupEvent], None]) -> Handle:
        """Join the group. The request is retried while the same process id is still listed as a member."""
        assert self._handle is None
        handle = self._handle = Handle(self._world, pid, give)
        self._waiting.append(Sent(pid, "join"))
        self.try_again()
        return handle

    def multicast(self, message: GroupMessage) -> None:
        """Queue a message for the group after all earlier requests."""
        assert self._handle is not None
        self._waiting.append(Sent(self._handle.pid, message))
        self.try_again()

    def close(self, reason: Literal["leave", "procdown"]) -> None:
        """Leave the group, discarding the messages that the ring has not accepted."""
        handle, self._handle = self._handle, None
        if handle is None:
            return
        handle.is_open = False
        self._waiting = deque(each for each in self._waiting if each.what in ("leave", "procdown"))
        if handle.has_asked:
            self._waiting.append(Sent(handle.pid, reason))
        self.try_again()

    def try_again(self) -> None:
        """Submit the queued messages until the ring rejects one."""
        while self._waiting:
            sent = self._waiting[0]
            if (sent.what == "join" and Process(self._node, sent.pid) in self.members) or not self._send(sent):
                self._world.reached["try again"] += 1
                return
            self._waiting.popleft()
            if sent.what == "join" and self._handle is not None:
                self._handle.has_asked = True
                self._joins_under_way += 1

    # -- the ring --------------------------------------------------------------------------------------------------

    def deliver(self, node: int, sent: Sent, *, later: bool = False) -> None:
        """Process the next message in the ring's total order."""
        process, what = Process(node, sent.pid), sent.what
        if not isinstance(what, str):
            if any(each.node == node for each in self.members):
                self._notify(GroupDelivered(process, what), later=later)
        elif what != "join":
            self._change(left=[process], reason=what)
        else:
            handle = self._handle
            self._joins_under_way -= node == self._node
            is_own = node == self._node and not self._joins_under_way
            if is_own and handle is not None and handle.has_asked:
                handle.has_joined = True
            self._change(come=[process])
            if is_own:
                self._notify(self._ring)

    def synchronize(
        self, ring: RingId, nodes: tuple[int, ...], stayed: set[int], there: set[Process], ghosts: tuple[Process, ...]
    ) -> None:
        """Update the member list for a new ring and notify the client.

        `stayed` contains the nodes that shared the previous ring, which the client may never have seen. `there`
        contains the processes that the new ring's members report.
        """
        gone = set(self._ring.nodes) - stayed
        if self.blames_itself and len(stayed) < len(nodes):
            self.blames_itself, gone = False, {self._node}
            self._world.reached["nodes that were told that they had left"] += 1
        self._change(left=[each for each in self.members if each.node in gone], reason="nodedown")
        self._change(come=[each for each in (*there, *ghosts) if each not in self.members])
        dead = [each for each in self.members if each not in there and each.node in nodes and each.pid > 0]
        self._change(left=dead, reason="procdown")
        self._ring = RingChanged(ring, nodes)
        if self._handle is not None:
            self._handle.notify(self._ring, later=True)  # This happens even before the client's join is delivered.

    def _change(
        self,
        come: list[Process] | None = None,
        left: list[Process] | None = None,
        reason: Literal["leave", "nodedown", "procdown"] = "leave",
    ) -> None:
        if come or left:
            self.members = (self.members | set(come or ())) - set(left or ())
            departures = tuple(Departure(each, reason) for each in sorted(left or ()))
            self._notify(GroupChanged(tuple(sorted(self.members)), departures))

    def _notify(self, event: GroupEvent, *, later: bool = True) -> None:
        if self._handle is not None and self._handle.has_joined:
            self._handle.notify(event, later=later)
