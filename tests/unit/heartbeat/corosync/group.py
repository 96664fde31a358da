"""A group of cores whose Corosync events the test controls. Child processes, disks and messages take no time."""

from collections import deque

from heartbeat.corosync.events import (
    Departure,
    GroupChanged,
    GroupDelivered,
    JoinGroup,
    LeaveGroup,
    Multicast,
    QuorumSaid,
    RingChanged,
    RingNode,
    RingSettings,
)
from heartbeat.corosync.messages import Process, RingId
from heartbeat.corosync.node import CorosyncNode
from heartbeat.events import Booted, ControllerSaid, DurableState, Persist, Persisted
from heartbeat.messages import ClusterSettings, Delivered, StopReady, Transmit, ViewInstalled
from heartbeat.session.messages import PeerLinkUp, SegmentReceived, SendSegment
from heartbeat.supervision.events import (
    ChildAttached,
    EndHeartbeat,
    ExecutorReported,
    ProcessExited,
    ProcessStarted,
    StartProcess,
    StopNodeAsked,
    ToController,
)
from ipc.supervision import ExecutorState
from ipc.timers import CancelTimer, SetTimer, TimerFired

TOKEN_MS, CONSENSUS_MS, INITDEAD_MS = 1000, 1200, 5000
DEADTIME_MS = TOKEN_MS + CONSENSUS_MS
PAYLOAD_BYTES = 100
STEP_MS = 50


class Node:
    """A core and its recorded effects."""

    def __init__(self, group, number, saved):
        self.group = group
        self.name = f"n{number}"
        self.process = Process(number, 100)
        self.disk = saved
        self.disk_hangs = False
        self.hangs = False
        """If true, the node receives no events."""
        self.effects = []
        self.timers = {}
        self.unsynced = []
        self.in_group = False
        ring = RingSettings(number, group.listed, TOKEN_MS, CONSENSUS_MS, group.device_ms)
        self.core = CorosyncNode(self.name, ring, INITDEAD_MS, ClusterSettings(0), saved, payload_max=PAYLOAD_BYTES)

    def give(self, *events):
        """Deliver these events. Any resulting events are queued until `Group.flush`."""
        for event in events:
            for effect in [] if self.hangs else self.core.handle(event, self.group.now):
                self.effects.append(effect)
                self._perform(effect)

    def _perform(self, effect):
        group = self.group
        match effect:
            case SetTimer(name, at):
                self.timers[name] = at
            case CancelTimer(name):
                self.timers.pop(name, None)
            case Persist():
                self.unsynced.append(effect)
            case StartProcess(process):
                settled = [ExecutorReported(ExecutorState(empty=True, settled=True))] if process == "lrmd" else []
                group.soon.append(lambda: self.give(ProcessStarted(process, 1), ChildAttached(process, 1), *settled))
            case SendSegment(peer, link, segment) if group.streams_flow:
                received = SegmentReceived(self.core.me, link, segment)
                group.soon.append(lambda: group[peer.name].give(received))
            case Multicast() | JoinGroup() | LeaveGroup():
                group.unsent.append((self, effect))

    def sync(self):
        while self.unsynced and not self.disk_hangs:
            written = self.unsynced.pop(0)
            self.disk = written.state
            self.give(Persisted(written.token))

    def send(self, payload, *to):
        self.give(ControllerSaid(Transmit(to, self.core.view.number, payload)))

    def stop(self, *leave):
        """Run the node's shutdown until its executor has exited."""
        self.get_ready_to_stop(*leave)
        self.end_executor()

    def get_ready_to_stop(self, *leave):
        self.give(StopNodeAsked("test"), ControllerSaid(StopReady(leave, self.core.view.number)))

    def end_executor(self):
        empty = ExecutorReported(ExecutorState(empty=True, settled=True))
        self.give(empty, ProcessExited("crmd", 1, "exit code 0"), ProcessExited("lrmd", 1, "exit code 0"))

    def told(self, kind):
        """Return the messages of one type that the controller received."""
        messages = (each.message for each in self.effects if isinstance(each, ToController))
        return [message for message in messages if isinstance(message, kind)]

    def said(self, kind):
        """Return the messages of one type that the node sent to the group."""
        messages = (each.message for each in self.effects if isinstance(each, Multicast))
        return [message for message in messages if isinstance(message, kind)]

    @property
    def names(self):
        return " ".join(self.core.view.names) if self.core.view else ""

    @property
    def change(self):
        """Return the nodes that left and the nodes that were lost in the last view change."""
        last = self.told(ViewInstalled)[-1]
        return last.left, last.lost

    @property
    def payloads(self):
        return [each.payload for each in self.told(Delivered)]

    @property
    def end(self):
        return next((each for each in self.effects if isinstance(each, EndHeartbeat)), None)


class Group:
    """A quorate ring of all nodes. The daemons selected by `running` are started and run until idle."""

    def __init__(self, size=3, running=None, device_ms=0):
        self.now = 0
        self.device_ms = device_ms
        self.listed = tuple(RingNode(number, f"n{number}") for number in range(1, size + 1))
        self.nodes = {}
        self.soon = deque()
        self.unsent = deque()
        self.ghosts = []
        self.stands_still = False
        self.streams_flow = True
        self.loses = lambda _sender, _receiver, _message: False
        self._sequence = 4
        first = RingChanged(RingId(4, 1), tuple(range(1, size + 1)))
        self.rings = dict.fromkeys(first.nodes, first)
        self.words = dict.fromkeys(first.nodes, QuorumSaid(first.ring, quorate=True))
        for number in running or first.nodes:
            self.start(number, flush=False)
        self.flush()

    def __getitem__(self, name):
        return self.nodes[int(name[1:])]

    def __iter__(self):
        return iter(self.nodes.values())

    def start(self, number, saved=None, *, flush=True):
        """Start a daemon with the saved state of its predecessor."""
        before = self.nodes.get(number)
        node = self.nodes[number] = Node(self, number, saved or (before.disk if before else DurableState()))
        node.give(Booted(), self.words[number])
        if flush:
            self.flush()
        return node

    def link(self, one, other):
        number = 10 * one.process.node + other.process.node
        one.give(PeerLinkUp(other.core.me, number))
        other.give(PeerLinkUp(one.core.me, number))
        self.flush()

    def with_(self, node):
        """Return the group members in the same ring as `node`."""
        return [each for each in self if each.in_group and each.process.node in self.rings[node.process.node].nodes]

    def tell_group(self, node, *left):
        members = self.with_(node)
        for each in members:
            each.give(GroupChanged((*(other.process for other in members), *self.ghosts), left))

    def dies(self, node):
        """Kill the node's daemon, but not its Corosync."""
        node.hangs, node.in_group = True, False
        self.tell_group(node, Departure(node.process, "procdown"))
        self.flush()

    def ring(self, *numbers, quorate=True, two_node=False, flush=True):
        """Form a ring of these nodes. If `quorate` is None, votequorum has not reported yet."""
        self._sequence += 4
        ring = RingChanged(RingId(self._sequence, numbers[0]), numbers)
        before = {number: self.rings[number] for number in numbers}
        self.rings |= dict.fromkeys(numbers, ring)
        there = [each for each in self if each.in_group and each.process.node in numbers]
        for node in there:
            old = before[node.process.node]
            gone = [each for each in self if each.process.node in old.nodes and before.get(each.process.node) != old]
            left = tuple(Departure(each.process, "nodedown") for each in gone)
            node.give(GroupChanged((*(each.process for each in there), *self.ghosts), left), ring)
        if quorate is not None:
            self.votequorum(ring, quorate=quorate, two_node=two_node)
        if flush:
            self.flush()
        return ring

    def votequorum(self, ring, *, quorate, two_node=False, at=None):
        for number in at or ring.nodes:
            self.words[number] = QuorumSaid(ring.ring, quorate, two_node)
            if number in self.nodes:
                self.nodes[number].give(self.words[number])

    def flush(self):
        """Deliver events until the queue is empty."""
        while True:
            for node in self:
                node.sync()
            if self.soon:
                self.soon.popleft()()
            elif self.unsent and not self.stands_still:
                self._order(*self.unsent.popleft())
            else:
                return

    def _order(self, node, effect):
        if isinstance(effect, Multicast):
            for each in self.with_(node):
                if not self.loses(node, each, effect.message):
                    each.give(GroupDelivered(node.process, effect.message))
        elif isinstance(effect, JoinGroup):
            node.in_group = True
            self.tell_group(node)
            node.give(self.rings[node.process.node])
        else:
            node.in_group = False
            self.tell_group(node, Departure(node.process, "leave"))

    def run(self, duration_ms):
        for _ in range(duration_ms // STEP_MS):
            self.now += STEP_MS
            for node in self:
                for name in [name for name, at in node.timers.items() if at <= self.now]:
                    if not node.hangs and node.timers.pop(name, None) is not None:
                        node.give(TimerFired(name))
            self.flush()
