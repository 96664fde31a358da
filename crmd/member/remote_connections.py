"""Runs this member's connection resources for remote nodes, which the controller implements without an agent.

A connection outlives its TLS link. While it has no link, a *search* is in progress: this member retries, and asks the
other members to probe the node. The connection fails, which leads to fencing, only if no member reaches the node. If it
ends for any other reason, the result is "unknown", and the connection is probed and started again. See
docs/design/membership.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Never

from msgspec.structs import replace

from cib.configuration import MachineAddress, machine_address
from crmd.events import FromLink, LinkEnded
from crmd.member.membership import KnownMembership
from crmd.member.recorder import Recorder
from crmd.member.remote_connect_retry import Dialer
from crmd.member.remote_connection_history import ConnectionHistories
from crmd.outbox import Outbox, TellDc
from crmd.peer_messages import (
    CancelOrder,
    ForgetOrder,
    OfRemote,
    Order,
    OrderDone,
    RemoteState,
    Sought,
    ToRemote,
    TryToReach,
)
from crmd.recorded.cib_view import CibView
from crmd.recorded.operation_history import NOT_KEPT
from crmd.recorded.remote_connection_results import (
    CONNECTION,
    CONNECTS,
    ConnectionEnd,
    ConnectionOutcome,
    is_of_bundle,
    is_of_guest,
)
from crmd.recorded.remote_node_states import STOPPED_THERE, state_of
from crmd.remote_messages import (
    Beat,
    Claim,
    Here,
    Ordered,
    Owned,
    Rank,
    Release,
    Standing,
    TellState,
    lease_ms,
    silence_ms,
)
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds
from lrmd.messages import OcfExit, Operation
from pengine.graph import BUNDLE_HOST

LINK_BEAT_TIMER = Timer(TimerOwner.REMOTE, "beat")
SEARCH_TIMER = Timer(TimerOwner.REMOTE, "search")
BEATS_OF_SILENCE = 4
BEAT_MAX_MS = 2000
LOST_KEY = "0:0:0:connection-lost"
"""The transition key for a connection loss that is not reported as a monitor result."""


@dataclass(slots=True)
class _Search:
    since: Milliseconds
    until: int
    for_ms: int
    ask_others_at: int = 0
    """When to ask the other members to probe the node if it has not answered."""
    asked: bool = False
    """Whether the DC was asked to have the other members try too."""
    passed_on: bool = False
    """Whether the DC has relayed that request. Until it has, the other members' silence proves nothing."""
    reached_by: dict[str, None] = field(default_factory=dict)
    owned: str = ""
    """The reason that the remote node gave for rejecting the last claim."""
    in_maintenance: bool = False
    """Whether the node was in maintenance at the last step. The time limit starts again when maintenance ends."""


@dataclass(slots=True)
class _Connection:
    operation: Operation
    """The operation that started the connection."""
    address: MachineAddress
    dialer: Dialer
    search: _Search | None = None
    starting: bool = True
    """Whether the starting operation is still in flight."""
    handed_over: bool = False
    """Whether the connection is migrating to another member, so that the end of the link is expected."""
    silent_ms: int = 0
    """The time since the last message. It is counted in keepalives, so a local stall is not blamed on the node."""


class Connections:
    """Runs the connection resources for remote nodes on this member.

    While such a resource is active, this member is either connected to the remote node or trying to connect. Bundle
    nodes are an exception, because they need no network connection.
    """

    def __init__(
        self,
        outbox: Outbox[Never],
        me: str,
        cib: CibView,
        membership: KnownMembership,
        recorder: Recorder,
        numbers: Iterator[int],
        serves: Callable[[], bool],
    ) -> None:
        """Create the manager of this member's remote node connections.

        `numbers` yields link IDs, and `serves` returns whether the DC supports remote nodes.
        """
        self._outbox = outbox
        self._me = me
        self._cib = cib
        self._membership = membership
        self._numbers = numbers
        self._serves = serves
        self.histories = ConnectionHistories(cib, recorder)
        self._held: dict[str, _Connection] = {}
        self._bundles: set[str] = set()
        """The running bundle connections. The set is never iterated, so its order cannot affect behaviour."""
        self._beating = False

    # State for the join request

    def names(self) -> tuple[str, ...]:
        """Return the remote nodes that this member is connected or connecting to.

        The DC waits for their reports. A connection that was handed over is omitted, because it can end silently.
        """
        return tuple(name for name, each in self._held.items() if not each.handed_over)

    def in_flight(self) -> tuple[Operation, ...]:
        """Return the connection operations that have no result yet."""
        return tuple(each.operation for each in self._held.values() if each.starting)

    def joined(self, now: Milliseconds) -> None:
        """After this member has joined a DC, ask each connected remote node to report its state again.

        Connection attempts that are still in progress get more time.
        """
        for connection in self._held.values():
            if (search := connection.search) is not None:
                search.until, search.asked = max(search.until, now + min(search.for_ms, self._silence_ms)), False
            elif self._serves():
                connection.dialer.send(self._beat(connection))
                connection.dialer.send(TellState())
        self.advance(now)

    # Action requests

    def handles(self, order: Order | CancelOrder | ForgetOrder) -> bool:
        """Return whether an action request concerns a connection resource."""
        return order.operation.agent == CONNECTION if isinstance(order, Order) else order.resource in self.histories

    def handle_request(self, order: Order | CancelOrder | ForgetOrder, now: Milliseconds) -> None:
        """Execute the DC's action request for a connection resource."""
        match order:
            case Order(operation=operation) if operation.action in NOT_KEPT:
                self._outbox.put(TellDc(OrderDone(operation.transition_key, "done")))
            case Order(operation=operation):
                self._execute(operation, now)
            case CancelOrder():
                self.histories.cancel(order.resource, order.action, order.interval_ms)
                self._outbox.put(TellDc(OrderDone(order.key, "done")))
            case ForgetOrder():
                self.histories.forget(order.resource)
                self._outbox.put(TellDc(OrderDone(order.key, "done")))

    def _execute(self, operation: Operation, now: Milliseconds) -> None:
        name, action = operation.resource, operation.action
        if name in self._held and self._held[name].starting:
            self._end(
                name, ConnectionEnd.GIVEN_UP, f"the connection attempt was interrupted by a {action} operation", now
            )
        connection = self._held.get(name)
        if action == "monitor" and is_of_bundle(operation) and self._is_hosted(operation):
            self._bundles.add(name)
        stands = name in self._bundles or connection is not None
        if action in CONNECTS and is_of_bundle(operation):
            self._bundles.add(name)
        elif action in CONNECTS and (connection is None or connection.handed_over):
            self._connect(operation, now)
            return
        elif action == "stop":
            self.histories.ended(operation, OcfExit.OK, now, ConnectionOutcome(self._release(name)))
            return
        elif action == "migrate_to" and connection is not None:
            connection.handed_over = True
            if connection.search is not None:
                self.histories.ended(operation, OcfExit.OK, now, ConnectionOutcome(self._release(name)))
                return
        self.histories.ended(operation, OcfExit.OK if stands or action != "monitor" else OcfExit.NOT_RUNNING, now)

    def _is_hosted(self, probe: Operation) -> bool:
        """Return whether a bundle node's container runs on this member, according to the CIB or to the container's last
        probe.

        If it does, the probe of the bundle's connection resource must report "running", since bundles need no real
        network connection. A connection reported as stopped would stay stopped in maintenance mode.
        """
        state, container = state_of(self._cib, probe.resource), probe.meta["CRM_meta_container"]
        if state.in_ccm and state.host:
            return state.host == self._me
        entries = (each for each in self._cib.history(self._me, container) if not each.interval_ms)
        last = max(entries, key=lambda each: each.call_id, default=None)
        is_found = last is not None and (last.operation, last.rc) == ("monitor", OcfExit.OK)
        return is_found and probe.meta[BUNDLE_HOST] == self._me

    def _connect(self, operation: Operation, now: Milliseconds) -> None:
        """Start connecting to a remote node.

        If the node may still be booting, keep trying for the operation's full timeout. If it was reachable a moment
        ago, use the shorter connection timeout.
        """
        name = operation.resource
        if name in self._held:
            self._held[name].dialer.close()
        address = machine_address(name, operation.parameters)
        was_up = state_of(self._cib, name).in_ccm and not is_of_guest(operation)
        for_ms = min(operation.timeout_ms, self._silence_ms) if was_up else operation.timeout_ms
        dialer = Dialer(self._outbox, self._numbers, name, address)
        self._held[name] = _Connection(
            operation, address, dialer, _Search(now, now + for_ms, for_ms, now + self._beat_ms)
        )
        self.advance(now)

    def _release(self, name: str) -> ConnectionEnd:
        if name in self._bundles:
            self._bundles.remove(name)
            return ConnectionEnd.RELEASED
        connection = self._held.pop(name, None)
        if connection is None:
            return ConnectionEnd.GIVEN_UP
        is_owner = connection.search is None and not connection.handed_over
        if is_owner:
            connection.dialer.send(Release())
        connection.dialer.close()
        return ConnectionEnd.RELEASED if is_owner else ConnectionEnd.GIVEN_UP

    def relay(self, order: ToRemote) -> None:
        """Relay a message from the DC to a remote node.

        If the connection is down, the message is dropped silently. The DC expects this, because it was notified when
        the connection was lost.
        """
        connection = self._held.get(order.node)
        if connection is not None and connection.search is None:
            connection.dialer.send(Ordered(order.join, order.message))

    # links

    def on_link_event(self, event: FromLink | LinkEnded, now: Milliseconds) -> None:
        """Handle a message from a remote node, or the end of its link."""
        name = event.link.node
        connection = self._held.get(name)
        if connection is None or connection.dialer.link != event.link:
            return
        connection.silent_ms = 0
        match event:
            case LinkEnded():
                self._link_ended(connection, event, now)
            case FromLink(message=Owned(reason)):
                self._owned(connection, reason, now)
            case FromLink(message=Here(leaves_empty=True)) if connection.search is None:
                self._lost(connection, STOPPED_THERE, now, left_empty=True)
                self.advance(now)
            case FromLink(message=message) if not isinstance(message, Here | Owned):
                linked = connection.search is not None and isinstance(message, RemoteState)
                if linked:
                    connection.dialer.send(self._beat(connection))
                if self._serves() and (linked or connection.search is None):
                    self._outbox.put(TellDc(OfRemote(name, message)))
                if linked:
                    self._linked(connection, now)

    def _linked(self, connection: _Connection, now: Milliseconds) -> None:
        assert connection.search is not None
        name, took_ms = connection.operation.resource, now - connection.search.since
        connection.search = None
        if connection.starting:
            connection.starting = False
            self.histories.ended(connection.operation, OcfExit.OK, now, took_ms=took_ms)
            self._extend_other_deadlines(now)
        else:
            self._outbox.note("notice", "remote.found", f"reconnected to {name} after {took_ms} ms", node=name)
        if not self._beating:
            self._beating = True
            self._outbox.timer(LINK_BEAT_TIMER, now + self._beat_ms)

    def _extend_other_deadlines(self, now: Milliseconds) -> None:
        """Extend the timeouts of this member's other connection attempts, after one remote node has been connected.

        When many connections start at once, some are slow only because this member is busy. If they timed out, the
        other members would start pinging those nodes, which adds more load. Healthy remote nodes could then be fenced.
        """
        for each in self._held.values():
            if (search := each.search) is not None and each.starting and not (each.dialer.trouble or search.asked):
                search.ask_others_at = now + self._beat_ms
                search.until = max(search.until, now + min(search.for_ms, self._silence_ms))
                each.dialer.wait_until(now + self._silence_ms)

    def _link_ended(self, connection: _Connection, event: LinkEnded, now: Milliseconds) -> None:
        name = connection.operation.resource
        if connection.search is None:
            self._lost(connection, event.reason, now)
        elif event.stranger and connection.starting and not state_of(self._cib, name).in_ccm:
            self._end(name, ConnectionEnd.STRANGER, event.reason, now)
        else:
            connection.search.owned = ""
            connection.dialer.failed(event.reason, now)
        self.advance(now)

    def _owned(self, connection: _Connection, reason: str, now: Milliseconds) -> None:
        name, search = connection.operation.resource, connection.search
        if connection.handed_over:
            self._release(name)
        elif connection.starting and search is not None:
            # Keep trying: the owner may just have died, and the remote node may not have noticed yet.
            search.owned, search.until = reason, min(search.until, now + self._silence_ms)
            connection.dialer.failed(reason, now)
            self.advance(now)
        else:
            self._end(name, ConnectionEnd.OWNED, reason, now)

    def _lost(self, connection: _Connection, reason: str, now: Milliseconds, *, left_empty: bool = False) -> None:
        name = connection.operation.resource
        if connection.handed_over:
            self._release(name)
            return
        self._outbox.note(
            "warning", "remote.sought", f"lost the connection to {name} ({reason}); trying to reconnect", node=name
        )
        connection.search = _Search(now, now + self._silence_ms, self._silence_ms)
        connection.dialer.reset(now)
        if self._serves():
            self._outbox.put(TellDc(OfRemote(name, Sought(left_empty))))

    # searches

    def reached(self, member: str, name: str, now: Milliseconds) -> None:
        """Record that another member has reached a remote node to which this member cannot connect.

        This member keeps trying for a short time, because the remote node may only just have come up.
        """
        connection = self._held.get(name)
        if connection is not None and (search := connection.search) is not None and member != self._me:
            if not search.reached_by:
                search.until = now + self._silence_ms
            search.reached_by[member] = None
            self.advance(now)

    def passed_on(self, name: str, now: Milliseconds) -> None:
        """Record that the DC has asked the other members to ping a remote node to which this member cannot connect.

        Wait for their results before giving up on the node.
        """
        connection = self._held.get(name)
        if connection is not None and (search := connection.search) is not None and search.asked:
            search.passed_on, search.until = True, max(search.until, now + self._beat_ms)

    def advance(self, now: Milliseconds) -> None:
        """Take the next step for each remote node that is not connected: retry, ask other members to ping it, or give
        up.

        Then set `SEARCH_TIMER` for the following step.
        """
        due = []
        for name, connection in list(self._held.items()):
            if (search := connection.search) is None:
                continue
            was_in_maintenance, search.in_maintenance = search.in_maintenance, self._is_left_alone(connection)
            is_resumed = was_in_maintenance and not search.in_maintenance
            if is_resumed or (search.until <= now and (not self._serves() or search.in_maintenance)):
                search.until, search.asked = now + search.for_ms, False
            if search.until <= now and search.asked and not (search.passed_on or search.owned or search.reached_by):
                search.until, search.asked = now + self._silence_ms, False
            if search.until <= now:
                self._give_up(connection, search, now)
                continue
            if connection.dialer.due <= now:
                self._attempt(connection, now)
            needs_help = connection.dialer.trouble or now >= search.ask_others_at
            if not search.asked and needs_help and self._serves() and not is_of_guest(connection.operation):
                search.asked, search.passed_on = True, False
                question = TryToReach(name, connection.address, self._me, search.until - now)
                self._outbox.put(TellDc(OfRemote(name, question)))
            due += [search.until, connection.dialer.due, *(() if needs_help else (search.ask_others_at,))]
        if due:
            self._outbox.timer(SEARCH_TIMER, min(due))

    def _is_left_alone(self, connection: _Connection) -> bool:
        return not connection.starting and state_of(self._cib, connection.operation.resource).in_maintenance

    def _attempt(self, connection: _Connection, now: Milliseconds) -> None:
        name, members = connection.operation.resource, self._membership.names
        claim = Claim(name, self._standing(), members, self._silence_ms, resumes=not connection.starting)
        connection.dialer.attempt(claim, now + self._silence_ms)

    def _give_up(self, connection: _Connection, search: _Search, now: Milliseconds) -> None:
        name, why = connection.operation.resource, connection.dialer.failure_reason()
        if search.owned:
            self._end(name, ConnectionEnd.OWNED, search.owned, now)
        elif search.reached_by:
            others = tuple(search.reached_by)
            self._end(
                name, ConnectionEnd.ELSEWHERE, f"{why}; the node is reachable from {', '.join(others)}", now, others
            )
        else:
            self._end(name, ConnectionEnd.UNREACHED, why, now)

    def _end(
        self, name: str, news: ConnectionEnd, reason: str, now: Milliseconds, reached_by: tuple[str, ...] = ()
    ) -> None:
        """Close a remote node connection that has ended although the DC did not ask to stop it.

        Record the outcome as an operation result of the connection resource.
        """
        connection = self._held.pop(name)
        connection.dialer.close()
        failed, operation = news is ConnectionEnd.UNREACHED, connection.operation
        if not connection.starting:
            watching = self.histories.monitor(name) if failed else None
            operation = watching or replace(operation, action="asyncmon", transition_key=LOST_KEY)
        took_ms = now - connection.search.since if connection.search is not None else 0
        code = OcfExit.GENERIC if failed else OcfExit.UNKNOWN
        self._outbox.note("warning", "remote.lost", f"no connection to {name}: {reason}", node=name)
        self.histories.ended(operation, code, now, ConnectionOutcome(news, reached_by), reason, took_ms)

    # Keepalives

    def beat(self, now: Milliseconds) -> None:
        """Send a keepalive on each link, and drop the links that have been silent for too long."""
        linked = [each for each in self._held.values() if each.search is None]
        for connection in linked:
            if connection.silent_ms >= self._silence_ms:
                self._lost(connection, f"no response for {connection.silent_ms} ms", now)
            else:
                connection.silent_ms += self._beat_ms
                connection.dialer.send(self._beat(connection))
        self._beating = bool(linked)
        if linked:
            self._outbox.timer(LINK_BEAT_TIMER, now + self._beat_ms)
        self.advance(now)

    def _beat(self, connection: _Connection) -> Beat:
        options = self._cib.options()
        in_maintenance = state_of(self._cib, connection.operation.resource).in_maintenance
        lease = 0 if options.stonith_enabled or in_maintenance else lease_ms(self._membership.settings.deadtime_ms)
        renews = self._membership.quorum.quorate or self._cib.runs_without_quorum()
        return Beat(self._standing(), self._silence_ms, lease, renews, in_maintenance)

    def _standing(self) -> Standing:
        view, quorum = self._membership.view, self._membership.quorum
        alone = quorum.basis == "majority" or quorum.undisputed
        rank = (Rank.MAJORITY if alone else Rank.SHARED) if quorum.quorate else Rank.NONE
        return Standing(self._me, view.number if view is not None else 0, rank)

    @property
    def _silence_ms(self) -> int:
        return silence_ms(self._membership.settings.deadtime_ms)

    @property
    def _beat_ms(self) -> int:
        return min(self._silence_ms // BEATS_OF_SILENCE, BEAT_MAX_MS)
