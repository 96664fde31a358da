"""The closed process group as one Corosync keeps it, and the handle by which its one client is in it.

Each Corosync has a list of its own. Joins and leaves are messages in the ring's order; with a new ring it drops the
processes of those that did not come along, and takes the word of each member for what runs there.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Literal, NamedTuple

from heartbeat.corosync.events import Departure, GroupChanged, GroupDelivered, RingChanged
from heartbeat.corosync.messages import GroupMessage, Process, RingId

if TYPE_CHECKING:
    from collections.abc import Callable

    from lab.simulator.world import World

GroupEvent = GroupChanged | RingChanged | GroupDelivered
LAG_MS = (0, 30)
"""How long the thread of a handle takes to pass a change on."""


class Sent(NamedTuple):
    """What goes into the ring's order."""

    pid: int
    what: GroupMessage | Literal["join", "leave", "procdown"]


class Handle:
    """A client's stay in the group."""

    def __init__(self, world: World, pid: int, give: Callable[[GroupEvent], None]) -> None:
        self.pid = pid
        self.is_open = True
        self.has_asked = False
        """Corosync has taken its join."""
        self.has_joined = False
        self._world = world
        self._give = give
        self._unread: deque[GroupEvent] = deque()

    def tell(self, event: GroupEvent, *, later: bool) -> None:
        """In order; at once, unless something waits."""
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
    """Of one Corosync."""

    def __init__(self, world: World, node: int, send: Callable[[Sent], bool]) -> None:
        """`send` returns False for "try again"."""
        self.members: set[Process] = set()
        self.blames_itself = False
        """With the next ring that others come into it says that its own process has left, and come again."""
        self._world = world
        self._node = node
        self._send = send
        self._ring = RingChanged(RingId(0, node), (node,))
        self._handle: Handle | None = None
        self._waiting: deque[Sent] = deque()
        """What was not taken yet."""
        self._joins_under_way = 0

    @property
    def own(self) -> list[Process]:
        """The members on this node."""
        return [each for each in self.members if each.node == self._node and each.pid > 0]

    # -- the client ------------------------------------------------------------------------------------------------

    def join(self, pid: int, give: Callable[[GroupEvent], None]) -> Handle:
        """Tried again for as long as this process is still known."""
        assert self._handle is None
        handle = self._handle = Handle(self._world, pid, give)
        self._waiting.append(Sent(pid, "join"))
        self.try_again()
        return handle

    def multicast(self, message: GroupMessage) -> None:
        """Behind all that was asked before."""
        assert self._handle is not None
        self._waiting.append(Sent(self._handle.pid, message))
        self.try_again()

    def close(self, reason: Literal["leave", "procdown"]) -> None:
        """What was not taken yet is never sent."""
        handle, self._handle = self._handle, None
        if handle is None:
            return
        handle.is_open = False
        self._waiting = deque(each for each in self._waiting if each.what in ("leave", "procdown"))
        if handle.has_asked:
            self._waiting.append(Sent(handle.pid, reason))
        self.try_again()

    def try_again(self) -> None:
        """Offer what waits."""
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
        """The next one in the ring's order."""
        process, what = Process(node, sent.pid), sent.what
        if not isinstance(what, str):
            if any(each.node == node for each in self.members):
                self._tell(GroupDelivered(process, what), later=later)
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
                self._tell(self._ring)

    def synchronize(
        self, ring: RingId, nodes: tuple[int, ...], stayed: set[int], there: set[Process], ghosts: tuple[Process, ...]
    ) -> None:
        """`stayed`: the nodes that were in the ring just before, of which this one may not have told its client.

        `there`: what the members say of their own processes.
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
            self._handle.tell(self._ring, later=True)  # also before its join has come round

    def _change(
        self,
        come: list[Process] | None = None,
        left: list[Process] | None = None,
        reason: Literal["leave", "nodedown", "procdown"] = "leave",
    ) -> None:
        if come or left:
            self.members = (self.members | set(come or ())) - set(left or ())
            departures = tuple(Departure(each, reason) for each in sorted(left or ()))
            self._tell(GroupChanged(tuple(sorted(self.members)), departures))

    def _tell(self, event: GroupEvent, *, later: bool = True) -> None:
        if self._handle is not None and self._handle.has_joined:
            self._handle.tell(event, later=later)
