"""The pure core of a remote node.

It accepts one owner at a time, requires a join before any action request, and enforces a lease if fencing is disabled.
Requests and results are handled by the same code that a member uses for its local executor.
"""

from __future__ import annotations

from dataclasses import dataclass

from msgspec.structs import replace

from crmd.events import ExecutorConnected, ExecutorGone, FromExecutor, ToExecutor
from crmd.member.local_executor import LocalExecutor, NodeEffect, TableHere
from crmd.member.recorder import RESEND_TIMER
from crmd.outbox import Outbox, TellDc, take
from crmd.peer_messages import (
    Leased,
    Order,
    OrderDone,
    Recorded,
    RemoteState,
    Results,
    Rival,
    StartStateSettled,
    Stopping,
    ToMachine,
    WasFenced,
)
from crmd.remote_messages import (
    START_GUARDS,
    Beat,
    Claim,
    Here,
    Knock,
    MachineToMember,
    Ordered,
    Owned,
    Rank,
    Release,
    Standing,
    TellState,
)
from ipc.log.record import Level, Note
from ipc.node_options import START_STATE, StartState
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from lrmd.messages import OrderStamp, ResourceTable
from remoted.events import (
    VIEW,
    Effect,
    EmptyExecutor,
    EndLink,
    Event,
    FromMember,
    LeaseChanged,
    LifeBegan,
    MemberGone,
    OwnerChanged,
    SelfStopFinished,
    StopAsked,
    ToMember,
)
from remoted.lease import NO_LEASE, REVOKED_LEASE, Lease, LeaseState

LEASE_TIMER = "lease"
STOP_TIMER = "stop"
RESEND_MS = 2000
STOP_ALONE_MS = 10_000
"""How long a stopping node waits for an owner before it stops its resources itself."""
STOP_OWNED_MS = 20 * 60_000
"""How long a stopping node waits for the cluster to move its resources away."""
BACKLOG_MS = 500
"""How long after a silence the messages of the owner count as delayed."""
_STAMP = OrderStamp(VIEW, 0, "the owner", 0)


@dataclass(slots=True)
class _Owner:
    link: int
    node: str
    standing: Standing
    silence_ms: int
    heard_at: Milliseconds
    backlog_until: int = 0
    """Messages before this time may have waited in a buffer, and do not prove that the owner is still there."""
    backlog_report: int = 0
    """The number of the last state report before the silence. A request that names a later report is recent."""
    joined: bool = False
    """Whether the owner has been sent the latest state."""
    knows_lease: bool = False
    """Whether the owner has been notified of the lease since the last join."""


class RemoteMachine:
    """The state machine of a remote node.

    `remoted.events` defines its input events and the instructions that it returns.
    """

    def __init__(self, lease: Lease = NO_LEASE, start_state: StartState = "", action_limit: int | None = None) -> None:
        """Create the state machine of a remote node.

        `lease` is the last lease that an earlier daemon saved since the machine booted.
        """
        self._out: list[Effect] = []
        self._outbox: Outbox[NodeEffect] = Outbox()
        self._node = LocalExecutor(self._outbox, "remoted", RESEND_MS)
        self._now = Milliseconds(0)
        self._owner: _Owner | None = None
        self._incarnation = 0
        self._number = 0
        """The number of the latest state report, which may not have been sent yet."""
        self._tables_owed = 0
        self._lease = lease
        self._start_state: StartState = start_state
        """The start state to report, until it is settled."""
        self._action_limit = action_limit
        self._stopping = False
        self._drain_reason = ""
        """The reason why the executor is stopping all resources, or an empty string."""

    @property
    def owner(self) -> str:
        """The name of the cluster member that runs this remote node's connection, or an empty string."""
        return self._owner.standing.member if self._owner is not None else ""

    def handle(self, event: Event, now: Milliseconds) -> list[Effect]:
        """Handle one event and return the effects to perform, in order."""
        self._now = now
        self._enforce_lease()
        match event:
            case FromMember():
                self._on_member_message(event)
            case MemberGone(link):
                if self._owner is not None and self._owner.link == link:
                    self._note("warning", "owner.lost", f"lost the connection to {self.owner}")
                    self._disown("")
            case LifeBegan(incarnation):
                self._node = LocalExecutor(self._outbox, "remoted", RESEND_MS)
                self._incarnation = self._node.generation = incarnation
                self._announce_lease()
            case SelfStopFinished():
                self._set_lease(self._lease.after_self_stop())
                if not self._stopping:
                    self._drain_reason = ""
            case StopAsked():
                self._stop_asked()
            case ExecutorConnected():
                # The first resource table arrives before any unacknowledged results, so request a second one to report.
                self._node.executor_connected()
                self._tables_owed = 1
                self._ask_for_state()
            case FromExecutor(message):
                self._node.from_executor(message, now)
            case ExecutorGone():
                self._node.executor_gone(leaving=bool(self._drain_reason))
            case TimerFired(name):
                self._timer(name)
        self._pass_on()
        effects, self._out = self._out, []
        return effects

    def _pass_on(self) -> None:
        for effect in take(self._outbox):
            match effect:
                case TableHere(table):
                    self._on_resource_table(table)
                case TellDc(Results() | OrderDone() as message):
                    self._send_to_owner(message)
                case ToExecutor() | SetTimer() | CancelTimer() | Note():
                    self._out.append(effect)

    # members

    def _on_member_message(self, event: FromMember) -> None:
        owner, message = self._owner, event.message
        if self._stopping and self._drain_reason:
            self._out.append(EndLink(event.link))  # behave as if the daemon had already exited
        elif isinstance(message, Knock):
            self._out += [ToMember(event.link, Here()), EndLink(event.link)]
        elif isinstance(message, Claim):
            self._claimed(event.link, message)
        elif owner is not None and owner.link == event.link:
            if self._now > owner.heard_at + owner.silence_ms:
                owner.backlog_until, owner.backlog_report = self._now + BACKLOG_MS, self._number
            owner.heard_at = self._now
            match message:
                case Beat():
                    self._beat(owner, message)
                case TellState():
                    self._ask_for_state()
                case Ordered(join, order):
                    delayed = join[1] <= owner.backlog_report and self._now < owner.backlog_until
                    self._on_request(order, current=join == (self._incarnation, self._number), delayed=delayed)
                case Release():
                    self._released()

    def _claimed(self, link: int, claim: Claim) -> None:
        member, owner = claim.standing.member, self._owner
        if self._drain_reason:
            self._refuse(link, f"it is stopping its resources: {self._drain_reason}")
            return
        if owner is not None and self._now < owner.heard_at + owner.silence_ms:
            if claim.node != owner.node:
                self._refuse(link, f"it is already connected to {self.owner} under the name {owner.node}")
                return
            if not _may_take_over(claim, owner.standing):
                self._refuse(link, f"it is controlled by {self.owner}, which is still connected to it")
                self._send_to_owner(Rival(member))
                return
        self._disown(f"it is now controlled by {member}")
        self._owner = _Owner(link, claim.node, claim.standing, claim.silence_ms, self._now)
        self._note("notice", "owner", f"{member} now controls this remote node (membership {claim.standing.view})")
        self._out.append(OwnerChanged(link, claim.node))
        if self._stopping:
            self._out.append(SetTimer(STOP_TIMER, Milliseconds(self._now + STOP_OWNED_MS)))
        self._ask_for_state()

    def _refuse(self, link: int, reason: str) -> None:
        self._out += [ToMember(link, Owned(reason)), EndLink(link)]

    def _disown(self, reason: str) -> None:
        """Disconnect the cluster node that controls this remote node. Do nothing if none is connected.

        A non-empty `reason` is sent to that node first.
        """
        owner, self._owner = self._owner, None
        if owner is None:
            return
        if reason:
            self._out.append(ToMember(owner.link, Owned(reason)))
        self._out += [EndLink(owner.link), OwnerChanged(0, owner.node)]
        if self._stopping:
            self._out.append(SetTimer(STOP_TIMER, Milliseconds(self._now + STOP_ALONE_MS)))

    def _beat(self, owner: _Owner, beat: Beat) -> None:
        owner.standing, owner.silence_ms = beat.standing, beat.silence_ms
        self._set_lease(self._lease.after_beat(beat, self._now, is_fresh=self._now >= owner.backlog_until))
        self._out.append(ToMember(owner.link, Here()))
        if self._lease.is_held and owner.joined and not owner.knows_lease:
            self._send_to_owner(Leased())
        owner.knows_lease = self._lease.is_held and owner.joined
        if self._stopping and beat.in_maintenance:
            self._end(leave_running=True)

    def _on_request(self, order: ToMachine, *, current: bool, delayed: bool) -> None:
        """Handle a request from the DC on a remote node.

        A request to run an action is dropped if it was issued before this node last joined the cluster, because the DC
        already treats that action as failed.

        A request that follows a silence is dropped too, because the DC may have given up on it long ago. The node joins
        again, so that a DC that is still waiting for the action plans it again.
        """
        if isinstance(order, Recorded):
            if current:
                self._node.recorder.recorded(order.keys)
        elif isinstance(order, WasFenced):
            self._drain("the cluster has recorded it as fenced")
        elif isinstance(order, StartStateSettled):
            if current:
                self._start_state = ""
        elif current and delayed:
            text = f"dropped the requests from {self.owner} that arrived after a connection timeout; joining again"
            self._note("warning", "owner.delayed", text)
            self._ask_for_state()
        elif current:
            if self._start_state and isinstance(order, Order) and order.operation.action == "start":
                self._abandon_start_state()
            self._node.handle_request(replace(order, stamp=_STAMP))

    def _abandon_start_state(self) -> None:
        """Stop reporting the start state, so that an upgraded DC does not stop this node's resources much later."""
        if self._start_state == "standby":
            text = f"{START_STATE} was not applied; it requires a newer Pacekeeper on the cluster nodes"
            self._note("warning", "machine.start_state", text)
        self._start_state = ""

    def _released(self) -> None:
        self._note("notice", "owner.left", f"{self.owner} has stopped the connection")
        self._set_lease(self._lease.after_release())
        self._disown("")
        if self._stopping:
            self._end(leave_running=True)

    # the lease

    def _set_lease(self, lease: Lease) -> None:
        if lease != self._lease:
            self._lease = lease
            self._announce_lease()

    def _announce_lease(self) -> None:
        lease = self._lease
        timer = SetTimer(LEASE_TIMER, Milliseconds(lease.ends_at)) if lease.is_held else CancelTimer(LEASE_TIMER)
        self._out += [LeaseChanged(lease), timer]

    def _enforce_lease(self) -> None:
        """Stop all resources if this node's lease from the cluster has ended.

        The check runs before every event, so that a late heartbeat cannot renew an expired lease.
        """
        if self._drain_reason or not self._lease.requires_stop(self._now):
            return
        if self._lease.is_held:
            self._drain(
                "this node's lease has expired, so it may no longer run resources. With fencing "
                "disabled, a remote node must stay connected to a cluster member that is allowed to run "
                "resources"
            )
        else:
            self._drain(
                "the previous pacekeeper-remoted process exited before all resources were stopped, or its "
                "lease file is damaged"
            )

    # joins

    def _ask_for_state(self) -> None:
        self._number += 1
        if self._owner is not None:
            self._owner.joined = self._owner.knows_lease = False
        if self._node.connected:
            self._tables_owed += 1
            self._node.greet()

    def _on_resource_table(self, table: ResourceTable) -> None:
        self._tables_owed -= 1
        if self._tables_owed or self._owner is None:
            return
        self._owner.joined = True
        unrecorded, in_flight = self._node.recorder.unrecorded(), self._node.open_orders.in_flight()
        self._send_to_owner(
            RemoteState(
                self._incarnation,
                self._number,
                table,
                unrecorded,
                in_flight,
                self._stopping,
                ("service-reloads", START_GUARDS),
                self._start_state,
                self._action_limit,
            )
        )

    def _send_to_owner(self, message: MachineToMember) -> None:
        """Send a message to the cluster node that controls this remote node.

        The message is dropped if this node has not joined the cluster over that connection yet. Nothing is lost,
        because the node reports the same information when it joins.
        """
        if self._owner is not None and self._owner.joined:
            self._out.append(ToMember(self._owner.link, message))

    # stops

    def _stop_asked(self) -> None:
        if self._stopping:
            return
        self._stopping = True
        in_maintenance = self._lease.state is LeaseState.SUSPENDED
        if self._drain_reason or in_maintenance or (self._owner is None and not self._node.active.names()):
            self._end(leave_running=in_maintenance)
            return
        self._send_to_owner(Stopping())
        wait_ms = STOP_ALONE_MS if self._owner is None else STOP_OWNED_MS
        self._out.append(SetTimer(STOP_TIMER, Milliseconds(self._now + wait_ms)))

    def _timer(self, name: str) -> None:
        if name == RESEND_TIMER.name:
            self._node.recorder.expired(self._now, has_dc=self._owner is not None)
        elif name == LEASE_TIMER and self._lease.is_held:
            self._announce_lease()  # the timer fired early
        elif name == STOP_TIMER:
            self._end(leave_running=False)

    def _drain(self, reason: str) -> None:
        self._note("critical", "machine.empties", f"Stopping all resources on this node: {reason}")
        self._disown(f"it is stopping its resources: {reason}")
        self._set_lease(REVOKED_LEASE)
        self._stop_executor(EmptyExecutor(reason, ends=self._stopping))

    def _end(self, *, leave_running: bool) -> None:
        if leave_running and self._owner is not None and self._owner.joined and not self._node.active.names():
            self._out.append(ToMember(self._owner.link, Here(leaves_empty=True)))
        self._disown("")
        if not leave_running:
            self._set_lease(REVOKED_LEASE)
        leave = self._node.active.names() if leave_running else ()
        self._stop_executor(EmptyExecutor("pacekeeper-remoted is shutting down", leave, ends=True))

    def _stop_executor(self, effect: EmptyExecutor) -> None:
        self._drain_reason = effect.reason
        self._out += [CancelTimer(STOP_TIMER), effect]

    def _note(self, level: Level, event: str, text: str) -> None:
        self._out.append(Note(level, event, text))


def _may_take_over(claim: Claim, owner: Standing) -> bool:
    """Return whether a connecting member may take over from the connected owner. See docs/design/membership.md."""
    other = claim.standing
    if other.member == owner.member:
        return True
    if claim.resumes:
        return False  # a DC has since assigned the node to another member
    if owner.member in claim.members and other.view >= owner.view:
        return True  # both have the same DC, which is moving the connection
    if other.rank is owner.rank is Rank.MAJORITY:
        return other.view > owner.view
    return other.rank > owner.rank
