"""Follows the CIB and state of a running cluster over one connection, shared by viewers with the same permissions."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import math
import secrets
import socket
import time
from collections.abc import Callable
from typing import Protocol

import msgspec
from msgspec.structs import replace

from cib.document import Document
from crmd.health_report import READ_HEALTH, HealthReport
from crmd.incidents.last_drill_result import LAST_DRILL, Drilled, decode_drill_reply
from crmd.incidents.records import Incident, merged
from crmd.incidents.storage import NodeIncidents
from crmd.messages import (
    AskClusterState,
    AskDisks,
    AskMessaging,
    AskOutline,
    CheckFencing,
    CibChanged,
    CibContent,
    ClientRequest,
    ClusterState,
    Disks,
    Divergence,
    Divergences,
    Failed,
    FenceHistory,
    FenceRecords,
    FencingChecked,
    ListDivergences,
    Messaging,
    Metadata,
    Outline,
    Output,
    QueryCib,
    ReadIncidents,
    ReadMetadata,
    Subscribe,
)
from crmd.wire import MalformedClientMessage, decode_reply, encode
from heartbeat.messages import Status
from ipc import exit_codes
from ipc.tool_error import Failure
from ipc.transport import unix_sockets
from manage.frontend.cib_source import ConnectionStatus, LoadedCib, Outlined
from manage.frontend.health_assessment import Assessment
from manage.frontend.page_render_thread import PageThread
from manage.health.findings.background_health_results import (
    NO_DC,
    decode_failover,
    decode_replication,
    decode_report,
    findings_in,
    not_run,
)
from manage.health.findings.health_finding import Finding
from manage.state.history.incidents import decode_incidents
from manage.state.status.cib_subscription import CibSubscription
from manage.state.status.controller_status import ControllerStatus, fencing_views
from pengine.explain.availability_types import Service
from pengine.local_timezone import process_zone

TICK_S = 5.0
"""The interval between liveness checks of the controller."""
LOST_S = 12.0
"""The time without a response after which the data is considered stale."""
BEGIN_TURNS = 240
PAUSES_S = (0.0, 1.0, 2.0, 4.0, 5.0)
"""The delays between reconnection attempts. The first is immediate, because a logout also closes the connection."""
OLDEST_S = 10
"""The maximum age of a snapshot. Some state, such as failure expiry, changes with time alone."""
LASTS_S = 5.0
"""A connection that lasts this long resets the reconnection delay."""
WAITING_MAX = 200
"""The number of queued CIB patches above which they are applied even if no page needs them."""
OUTLINE_S = 1.0
"""The polling interval for the summary of a large cluster, until a page needs the full CIB."""
INCIDENTS_KEPT, INCIDENTS_S = 5, 30 * 86400
"""The number and maximum age of the incidents cached for the Status page."""
WITNESSES = 3
JOIN_S = 60.0
FIRST_HEALTH_S = 2.0
"""How long the first page waits for the DC's health report."""
_Answer = Output | Disks | Divergences | FencingChecked | Failed
_SUBSCRIPTION, _STATE, _FENCING, _DOCUMENT, _MESSAGING, _OUTLINE, _OTHERS = range(1, 8)


class Connector(Protocol):
    """Opens controller connections on behalf of logged-in viewers."""

    async def connect(self) -> socket.socket:
        """Wait until a viewer is logged in, then connect as that user. Raises Failure."""

    async def has_left(self) -> bool:
        """Return whether the last connection ended because its user logged out."""


class ClusterFeed:
    """Provides the console with the CIB and state of a running cluster. The `run` coroutine keeps them up to date."""

    backend = None
    """There is no shared backend, because each action uses its own connection with the requester's permissions."""

    def __init__(
        self,
        node: str,
        connector: Connector,
        engine: PageThread,
        assessment: Assessment,
        *,
        user: str = "",
        with_outline: bool = True,
    ) -> None:
        """Create a feed with the ACLs of `user`, by default those of the connection.

        Unless `with_outline` is set, even a large cluster's full CIB is loaded immediately.
        """
        self._user, self._assessment = user, assessment
        self._node_denial: Failed | None = None
        """The denial of incidents and health results, as on a remote node. Asking again would fill the log."""
        self._node, self._connector, self._engine = node, connector, engine
        self._sent = CibSubscription(process_zone())
        self.news = self._sent.news
        self._begun = secrets.token_hex(4)
        self._shown = -1
        """The number of the last change included in the latest snapshot."""
        self._loop = asyncio.get_running_loop()
        self._state: ClusterState | None = None
        self._fencing: FenceRecords | None = None
        self._messaging: Status | None = None
        self._is_asking = False
        self._connection: unix_sockets.Connection | None = None
        self._seen = 0
        self._trouble, self._rc = "the cluster has not answered yet", exit_codes.DISCONNECT
        self._reading: asyncio.Future[bool] | None = None
        """The background task that parses a large CIB."""
        self._known = asyncio.Event()
        """Set when there is either data or an error to display."""
        self._looked = asyncio.Event()
        """Set on each page view.

        A denied subscription is retried only then, because the controller logs every denial.
        """
        self._changes = asyncio.Condition()
        self.number = 0
        """The number of changes received."""
        self._outline: Outline | None = None
        """The summary of a large cluster, used until its full CIB has been read."""
        self._is_wanted, self._is_subscribed = not with_outline, False
        """Whether the full CIB is needed, and whether it has been subscribed to."""
        self.is_part = False
        """Whether an ACL may hide part of the CIB."""
        self._incidents: tuple[Incident, ...] = ()
        self._has_changed = asyncio.Event()
        """Set if the cluster has changed since incidents were last fetched."""
        self._checked: tuple[Finding, ...] = (not_run("the DC has not answered yet"),)
        self._failover = self._replication = b""
        self._checked_configuration: tuple[int, ...] = ()
        self._diverged: tuple[Divergence, ...] = ()
        self._has_health = asyncio.Event()
        self._numbers = itertools.count(_OTHERS)
        self._awaited: dict[int, asyncio.Future[_Answer]] = {}

    @property
    def contact(self) -> ConnectionStatus:
        is_lost = self._connection is None or time.time() - self._seen > LOST_S
        node = self._state.node if self._state is not None else self._node
        trouble, news = self._trouble if is_lost else "", self.news.latest(int(time.time()))
        state = f"{self._begun}-{self._shown}"
        return ConnectionStatus(node, self._seen, is_lost, trouble, state, news, self._messaging, self._incidents)

    @property
    def denial(self) -> Failure | None:
        """The error if the user may not log in or read the CIB."""
        is_denied = self._connection is None and self._rc == exit_codes.INSUFFICIENT_PRIVILEGES
        return Failure(self._rc, self._trouble) if is_denied else None

    async def node_incidents(self, node: str, since_ms: int) -> NodeIncidents | str:
        """Return a member's incident records, or an error message."""
        answer = await self._call(lambda number: ReadIncidents(number, node, since_ms))
        assert isinstance(answer, Output | Failed)
        return answer.text if isinstance(answer, Failed) else decode_incidents(answer.out)

    @property
    def members(self) -> tuple[str, ...]:
        """Return the members that the controller last reported."""
        return self._state.members if self._state is not None else ()

    async def last_check(self, node: str) -> FencingChecked | None:
        """Return the result of a member's last fence device test, or None if it is unavailable."""
        answer = await self._call(lambda number: CheckFencing(number, node, last=True))
        return answer if isinstance(answer, FencingChecked) else None

    async def last_drill(self, node: str) -> Drilled | None:
        """Ask a node for the result of the last nightly drill (an automated failure test).

        Return None if the result is unavailable.
        """
        answer = await self._call(lambda number: ReadIncidents(number, node, LAST_DRILL))
        return decode_drill_reply(answer.out) if isinstance(answer, Output) else None

    async def disks(self) -> Disks | None:
        """Return this node's SBD and DRBD status, or None if it is unavailable."""
        answer = await self._call(AskDisks)
        return answer if isinstance(answer, Disks) else None

    async def metadata(self, agent: str) -> bytes:
        """Return an agent's metadata XML on this node, or nothing if it is unavailable."""
        answer = await self._call(lambda number: ReadMetadata(number, agent))
        return answer.xml if isinstance(answer, Metadata) else b""

    async def _call(self, request: Callable[[int], ClientRequest]) -> _Answer:
        number = next(self._numbers)
        if self._connection is None:
            return Failed(number, exit_codes.DISCONNECT, f"the cluster on {self._node} is not responding")
        asks_node = isinstance(message := request(number), ReadIncidents)
        if asks_node and self._node_denial is not None:
            return self._node_denial
        self._awaited[number] = self._loop.create_future()
        self._send(message)
        try:
            answer = await asyncio.wait_for(self._awaited[number], LOST_S)
        except TimeoutError:
            return Failed(number, exit_codes.TIMEOUT, f"no response within {LOST_S:g} s")
        finally:
            del self._awaited[number]
        if asks_node and isinstance(answer, Failed) and answer.rc == exit_codes.INSUFFICIENT_PRIVILEGES:
            self._node_denial = answer
        return answer

    async def begin(self) -> None:
        """Wait until the cluster's state has been received for the first time, or there is a connection error to
        display.

        Return anyway after a timeout.
        """
        self._looked.set()
        # Use short waits, so that CPU starvation of this low-priority process does not use up the timeout.
        for _ in range(BEGIN_TURNS):
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._known.wait(), LOST_S / BEGIN_TURNS)
                break
        if self._connection is not None and not self._has_health.is_set():
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._has_health.wait(), FIRST_HEALTH_S)
            self._has_health.set()

    async def until(self, holds: Callable[[], bool]) -> None:
        """Wait until the predicate `holds` is true, checking it after each cluster change."""
        async with self._changes:
            await self._changes.wait_for(holds)

    async def wait_for_events(self, count: int) -> None:
        """Wait until there are more than `count` events."""
        await self.until(lambda: self.news.count != count)

    async def run(self) -> None:
        """Follow the cluster until cancelled, reconnecting whenever the connection is lost."""
        attempt = 0
        while True:
            began = math.inf
            try:
                connected = await self._connector.connect()
                began = self._loop.time()
                await self._follow(connected)
            except Failure as error:
                self._trouble, self._rc = error.text, error.rc
            self._connection = None
            if await self._connector.has_left():
                self._known.clear()  # New requests wait for the next connection.
                attempt = 0
            elif self._loop.time() - began > LASTS_S:
                attempt = 0
            if attempt:
                self._known.set()
                await self._notify()
            self._looked.clear()
            await asyncio.sleep(PAUSES_S[min(attempt, len(PAUSES_S) - 1)])
            if attempt and self._rc == exit_codes.INSUFFICIENT_PRIVILEGES:
                self._known.clear()  # The next page waits for the retry, because access may have been restored.
                await self._looked.wait()
            attempt += 1

    async def _follow(self, connected: socket.socket) -> None:
        """Process the controller's messages until the connection ends, then raise Failure with the reason."""
        connected.setblocking(False)
        reader, writer = await asyncio.open_unix_connection(sock=connected)
        connection = self._connection = unix_sockets.Connection(reader, writer)
        self._is_asking = False  # Requests on the previous connection will never be answered.
        self._is_subscribed = False
        pollers = (self._poll_state, self._ask_outlines, self._poll_incidents, self._poll_health)
        asking = [asyncio.create_task(each()) for each in pollers]
        try:
            if self._is_wanted:
                self._subscribe()
            while (payload := await connection.receive()) is not None:
                self._seen = int(time.time())
                if self._handle_reply(payload):
                    self._ask_fencing()
                    if self._sent.waiting > WAITING_MAX:
                        await self._engine.run(self._sent.catch_up)
                    await self._notify()
            raise Failure(exit_codes.DISCONNECT, "the controller on this node closed the connection")
        except MalformedClientMessage as error:
            raise Failure(exit_codes.PROTOCOL, f"cannot decode the controller's response: {error}") from None
        finally:
            for task in asking:
                task.cancel()
            with contextlib.suppress(OSError):
                # The privileged process also holds this socket, so close() alone would not end the connection.
                writer.get_extra_info("socket").shutdown(socket.SHUT_RDWR)
            connection.close()

    def _handle_reply(self, payload: bytes) -> bool:
        """Store a message from the controller, and return whether it changed the known cluster state.

        Raise Failure if the subscription was rejected.
        """
        match reply := decode_reply(payload):
            case CibContent() | CibChanged():
                self._sent.enqueue(reply, self._seen)
                self._known.set()
                if isinstance(reply, CibContent):
                    self.is_part, self._node_denial = reply.part is not None, None
                self._has_changed.set()
                return isinstance(reply, CibContent) or bool(reply.patch)
            case Outline() | Failed() if reply.id == _OUTLINE:
                return self._handle_outline(reply)
            case Output() | Disks() | Divergences() | FencingChecked() | Failed() if reply.id >= _OTHERS:
                if (awaited := self._awaited.get(reply.id)) is not None and not awaited.done():
                    awaited.set_result(reply)
                return False
            case ClusterState():
                before, self._state = self._state, reply
                self._sent.state = reply
                if before is None or (before.view, before.quorate) != (reply.view, reply.quorate):
                    self._send(AskMessaging(_MESSAGING))
                return before is None or _without_volatile_fields(before) != _without_volatile_fields(reply)
            case Messaging() | Failed() if reply.id == _MESSAGING:
                self._messaging = reply.status if isinstance(reply, Messaging) else None
                return False
            case FenceRecords():
                before_, self._fencing = self._fencing, reply
                self._is_asking = False
                return before_ is None or before_.records != reply.records
            case Failed() if reply.id not in (_STATE, _FENCING):
                raise Failure(reply.rc, reply.text, reply.details)
            case _:
                self._is_asking = False
                return False
        return True

    def _handle_outline(self, reply: Outline | Failed) -> bool:
        if isinstance(reply, Failed) or not reply.stamp:
            self._outline = None
            self._subscribe()
            return False
        if not reply.xml:
            return False
        self._outline = reply
        self._has_changed.set()
        self._known.set()
        return True

    def _subscribe(self) -> None:
        self._is_wanted = True
        if not self._is_subscribed and self._connection is not None:
            self._is_subscribed = True
            self._send(Subscribe(_SUBSCRIPTION, self._user))

    async def _poll_incidents(self) -> None:
        """Fetch incidents after each change.

        Several members are queried, because a node has no record of its own downtime.
        """
        while True:
            await self._has_changed.wait()
            self._has_changed.clear()
            for _ in range(2):  # Nodes record an incident some time after its last change.
                await self._ask_incidents()
                await asyncio.sleep(TICK_S)

    async def _ask_incidents(self) -> None:
        state, now_ms = self._state, int(time.time() * 1000)
        nodes = [] if self.is_part or state is None else list(dict.fromkeys((state.node, *state.members)))[:WITNESSES]
        since_ms = self._incidents[-1].began if len(self._incidents) == INCIDENTS_KEPT else now_ms - INCIDENTS_S * 1000
        accounts = await asyncio.gather(*(self.node_incidents(node, since_ms) for node in nodes))
        seen = (one for each in accounts if isinstance(each, NodeIncidents) for one in each.incidents[-INCIDENTS_KEPT:])
        before, self._incidents = self._incidents, tuple(reversed(merged(seen, now_ms)))[:INCIDENTS_KEPT]
        if before != self._incidents:
            await self._notify()

    async def _poll_health(self) -> None:
        await self.until(lambda: self._state is not None and self._known.is_set())
        view, settled_at = -1, 0.0
        while True:
            if self._state is not None and self._state.view != view:
                view, settled_at = self._state.view, self._loop.time() + JOIN_S
            # Configurations diverge only when nodes join. The controller reads them from its disk, so ask rarely.
            if self._loop.time() < settled_at and isinstance(kept := await self._call(ListDivergences), Divergences):
                self._diverged = kept.kept
            is_pending = not self.is_part and await self._fetch_health()
            self._has_health.set()
            await asyncio.sleep(OUTLINE_S if is_pending else TICK_S)

    async def _fetch_health(self) -> bool:
        """Fetch the result of the DC's background health check, with the user's permissions.

        Return True if the result is still pending.
        """
        report = HealthReport(b"", NO_DC, is_pending=True)
        if dc := self._state.dc if self._state is not None else "":
            answer = await self._call(lambda number: ReadIncidents(number, dc, READ_HEALTH))
            assert isinstance(answer, Output | Failed)
            report = decode_report(answer.out) if isinstance(answer, Output) else HealthReport(b"", answer.text)
        diverged = self._assessment.about_divergences(self._diverged, int(time.time()))
        before = self._checked, self._failover, self._replication, self._checked_configuration
        self._checked, self._failover = (*findings_in(report), *diverged), report.failover
        self._replication = report.replication
        self._checked_configuration = report.configuration
        if before != (self._checked, self._failover, self._replication, self._checked_configuration):
            await self._notify()
        return report.is_pending

    async def _ask_outlines(self) -> None:
        """Poll the controller for a short cluster summary, until a console page needs the full CIB.

        The first reply also shows whether the cluster is large enough for the summary to be displayed instead of the
        full status.
        """
        while self._sent.followed is None and (self._outline is not None or not self._is_wanted):
            self._send(AskClusterState(_STATE))
            known = self._outline.stamp if self._outline is not None else ""
            self._send(AskOutline(_OUTLINE, known, with_resources=True))
            await asyncio.sleep(OUTLINE_S)
        self._outline = None

    def _send(self, request: ClientRequest) -> None:
        if self._connection is not None:
            self._connection.send(encode(request))

    def _ask_fencing(self) -> None:
        """Request the fencing history, unless a request is already in flight."""
        if not self._is_asking:
            self._is_asking = True
            self._send(FenceHistory(_FENCING, ""))

    async def _poll_state(self) -> None:
        """Periodically check that the controller responds, and fetch the state that it does not push."""
        while True:
            await asyncio.sleep(TICK_S)
            self._send(AskClusterState(_STATE))
            self._send(AskMessaging(_MESSAGING))
            self._ask_fencing()  # Failed fencing does not change the CIB.
            if self._sent.is_missing:
                self._sent.is_missing = False
                self._send(QueryCib(_DOCUMENT))

    async def _notify(self) -> None:
        self.number += 1
        async with self._changes:
            self._changes.notify_all()

    def read(self, known: LoadedCib | None) -> LoadedCib:
        """Return the current CIB and live cluster state.

        `known` is the result of the previous call, and is returned again if nothing has changed. Call this only in the
        page rendering thread.
        """
        number, sent = self.number, self._sent
        self._loop.call_soon_threadsafe(self._looked.set)
        if sent.too_large:
            text = f"the console's memory limit on {self._node} is too low to load this cluster ({sent.too_large})"
            raise self._refusal(text, "Run 'crm status' or 'crm cluster health' in a terminal instead.")
        if sent.takes_long or (self._outline is not None and sent.followed is None and not sent.waiting):
            self._loop.call_soon_threadsafe(self._read_soon)
            raise self._refusal("loading the CIB of this large cluster", "This page refreshes automatically.")
        is_other = sent.catch_up() or number != self._shown
        followed = sent.followed
        if followed is None:
            raise Failure(self._rc, sent.trouble or self._trouble)
        contact = self.contact
        at = contact.seen if contact.is_lost else int(time.time())
        if known is not None and not is_other and at < known.at + OLDEST_S:
            return known
        self._shown = number
        # For a single page view, reusing the unpacked state is cheaper than starting the incremental scheduler.
        decide = followed.decide if known is not None else None
        return replace(self._reading_of(followed.document, at), state=followed.state, decide=decide, part=sent.part)

    def outline(self, known: LoadedCib | None) -> LoadedCib | None:
        """Return the summary of a large cluster whose full CIB has not been loaded, otherwise None."""
        number, outline, contact = self.number, self._outline, self.contact
        if outline is None or self._sent.followed is not None:
            return None
        at = contact.seen if contact.is_lost else int(time.time())
        if known is not None and number == self._shown and at < known.at + OLDEST_S:
            return known
        self._shown = number
        outlined = Outlined(msgspec.msgpack.decode(outline.services, type=list[Service]), outline.state)
        return replace(self._reading_of(Document.from_bytes(outline.xml, "the CIB"), at), outlined=outlined)

    def _reading_of(self, document: Document, at: int) -> LoadedCib:
        records, state = self._fencing.records if self._fencing is not None else (), self._state
        advice, topics = (state.advice, state.topics) if state is not None else ((), ())
        live = ControllerStatus(list(advice), fencing_views(records), topics=topics)
        read_only = "" if state is None or state.quorate else "this partition has no quorum"
        return LoadedCib(
            document,
            self.contact.node,
            at,
            process_zone(),
            live=live,
            read_only=read_only,
            cluster=state,
            checked=self._checked,
            failover=decode_failover(self._failover),
            checked_configuration=self._checked_configuration,
            replication=decode_replication(self._replication),
            size=self._sent.size,
        )

    def _read_soon(self) -> None:
        self._subscribe()
        self._reading = asyncio.ensure_future(self._engine.run(self._sent.catch_up))

    def _refusal(self, text: str, advice: str) -> Failure:
        """Return the error that the console shows when it could not load the CIB.

        The details list the known cluster members and recent events.
        """
        told = [advice]
        if (state := self._state) is not None:
            quorum = "with" if state.quorate else "without"
            told.append(f"Online: {', '.join(state.members)}, {quorum} quorum; DC: {state.dc or 'none'}.")
            told += state.advice
        return Failure(
            exit_codes.UNAVAILABLE, text, (*told, *(each.text for each in self.news.latest(int(time.time()))))
        )


def _without_volatile_fields(state: ClusterState) -> ClusterState:
    """Return the state without the fields that change on every CIB update."""
    return replace(state, id=0, cib_version=(0, 0, 0))
