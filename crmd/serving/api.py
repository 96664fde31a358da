"""The server side of the client API, which manages connections, subscriptions and replies.

Requests that need only the local CIB, the last cluster state or the saved conflicting copies are answered here. All
others go to the controller's core.
"""

import asyncio
import dataclasses
import os
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from functools import cache
from pathlib import Path
from typing import assert_never

from msgspec.structs import replace

from cib.errors import CibError
from cib.replication.dry_run import WriteConditions
from cib.requests import Request
from cib.tree.xml import finder
from cib.tree.xpath_cost import CostlyExpression, is_costly
from crmd.messages import (
    ActFor,
    ApplyCib,
    AskClusterState,
    AskDisks,
    AskMessaging,
    AskOutline,
    ChangeFiles,
    CheckFencing,
    CibContent,
    CleanupResource,
    ClientReply,
    ClientRequest,
    ClusterState,
    ConfirmFenced,
    Disks,
    Divergence,
    Divergences,
    Done,
    Failed,
    Fence,
    FenceHistory,
    FromBundle,
    InspectNode,
    ListDivergences,
    Messaging,
    Outline,
    PrivateValues,
    QueryCib,
    QueryDevices,
    QueryNode,
    QueryPrivate,
    ReadIncidents,
    ReadMetadata,
    ReadOutput,
    ReloadResource,
    RunCommand,
    Subscribe,
    TryWrites,
    UpdateAttribute,
    WaitIdle,
)
from crmd.request_origin import Requester, one_line
from crmd.serving import audit, dry_runs
from crmd.serving.cib_secret_masking import MaskedCib
from crmd.serving.client_quotas import CONNECTIONS_MAX, QuotaExceeded
from crmd.serving.fair_semaphore import FairSemaphore
from crmd.serving.listener import LARGE_BYTES, ClientAcceptor, ToolClient, subject_of, unread_text
from crmd.serving.remote_node_channels import MachineChannel
from crmd.serving.remote_node_permissions import authorise_remote_request
from crmd.serving.sbd_drbd_status import DiskReader
from crmd.serving.subscription import LocalCib, ReadableCib, Subscription
from crmd.serving.xpath_query_process import AT_ONCE, QueryProcesses
from crmd.wire import MalformedClientMessage, decode_request
from heartbeat.messages import Status
from ipc import exit_codes
from ipc.access.permission_table import Privilege, describe_permitted_users, may
from ipc.log.record import Note
from ipc.size_limits import MIB, limits_of
from ipc.transport import unix_sockets
from ipc.transport.framing import MAX_FRAME_BYTES

MAX_OUTSTANDING = 64
"""The maximum number of unanswered requests per connection."""
BODY_S = 60.0
"""How long a large request may take from its first byte to its last."""
CHANGES_OF_ONE_MAX = 8
"""The maximum number of concurrent changes per user. Further changes wait."""
CHANGES_MAX = 64
LARGE_REQUESTS_MAX = 4
"""The maximum number of concurrent large requests from unprivileged users, each of whom may have one."""
UNREAD_S = 30.0
"""How long a reply waits for the same user to read earlier replies. It is shorter than the clients' timeout."""
UNREAD_PAUSE_S = 0.05
WAITING_EVENTS_MAX = 64
"""The length of the core's event queue above which requests wait here, where users are served in turn."""
LINES_MAX = 20
"""The maximum number of log lines per minute, user and kind for rejected or failed requests."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Open:
    """A client request that the controller has not answered yet.

    It counts against quotas and is audited even if the client has disconnected.
    """

    counted: str
    what: audit.RequestSummary
    lasting: bool
    asker: Requester
    client: ToolClient


class ClientApi:
    """Serves the controller's API on all client connections.

    The constructor takes several callbacks. `ask` passes a client request to the controller's state machine, and
    `waiting` returns the length of the state machine's event queue. `divergences` lists the saved conflicting copies of
    the CIB. `messaging` queries the status of the cluster stack. `defect` receives any unexpected exception that a
    request causes. That client's connection is then closed.

    Clients on remote nodes and in containers read from `masked`, a copy of the CIB with secrets masked.
    """

    def __init__(
        self,
        replica: LocalCib,
        ask: Callable[[int, ClientRequest, str, Requester], None],
        divergences: Callable[[], Awaitable[tuple[Divergence, ...]]],
        defect: Callable[[Exception], None],
        note: Callable[[Note], None] = lambda _: None,
        waiting: Callable[[], int] = lambda: 0,
        connections_max: int = CONNECTIONS_MAX,
        messaging: Callable[[], Awaitable[Status | None]] = lambda: asyncio.sleep(0),
        outline: Callable[[AskOutline], Outline] = lambda request: Outline(request.id, ""),
        masked: MaskedCib | None = None,
        write_conditions: Callable[[], WriteConditions] | None = None,
    ) -> None:
        self._masked = masked
        self._write_conditions = write_conditions
        self._outline = outline
        self._messaging = messaging
        self._defect = defect
        self._replica = replica
        self._ask = ask
        self._divergences = divergences
        self._note = note
        self._waiting = waiting
        self._connections_max = connections_max
        self._reception = ClientAcceptor(note, connections_max)
        self._clients: dict[int, ToolClient] = {}
        self._open: dict[tuple[int, int], _Open] = {}
        """The unanswered requests by client number and request ID."""
        self._answering = FairSemaphore(1)
        self._passing = FairSemaphore(1)
        self._changing = FairSemaphore(CHANGES_MAX, of_one=CHANGES_OF_ONE_MAX)
        self._large = FairSemaphore(LARGE_REQUESTS_MAX, of_one=1)
        self._large_max = limits_of(os.environ).configuration + MIB
        self._disks = DiskReader()
        self._query_processes = QueryProcesses()
        self._query_turns = FairSemaphore(AT_ONCE, of_one=1, kept=1)
        self._state: ClusterState | None = None

    async def listen(self, path: Path) -> unix_sockets.Listener:
        """Start accepting connections on the Unix socket at `path`."""
        server = await unix_sockets.serve(path, self._connected)
        server.set_backlog(self._connections_max)
        return server

    def answer(self, client: int, reply: ClientReply) -> None:
        """Write the controller's reply to the audit log, and send it to the client if that is still connected."""
        opened = self._open.pop((client, reply.id), None)
        if opened is not None:
            opened.client.shares.answered(opened.counted)
            self._audit(opened, reply)
        it = self._clients.get(client)
        if it is not None:
            it.outstanding.discard(reply.id)
            it.answered.set()
            if it.masked is not None and isinstance(reply, PrivateValues):
                reply = it.masked.private_values(reply)
            it.send(reply)

    def _audit(self, opened: _Open, reply: ClientReply) -> None:
        note = audit.ended(opened.what, reply, opened.asker, self._node, lasting=opened.lasting)
        if note is not None and note.event == audit.CHANGED:
            self._note(note)
        elif note is not None:
            self._reception.log_limited(opened.client, note, LINES_MAX)

    @property
    def _node(self) -> str:
        return self._state.node if self._state is not None else ""

    def state_changed(self, state: ClusterState) -> None:
        """Store a new cluster state and send it to the subscribers."""
        self._state = state
        for subscription in self._subscriptions():
            subscription.state_changed(state)

    def patched(self, patch: Callable[[], bytes], version: tuple[int, int, int]) -> None:
        """Send a CIB patch to the subscribers. It is serialised only if a subscriber needs it."""
        subscriptions = self._subscriptions()
        whole = cache(patch) if subscriptions else patch
        for subscription in subscriptions:
            subscription.patched(whole, version)

    def replaced(self) -> None:
        """Send the whole CIB to the subscribers after it was replaced."""
        for subscription in self._subscriptions():
            subscription.replaced()

    def _subscriptions(self) -> list[Subscription]:
        return [subscription for client in self._clients.values() for subscription in client.subscriptions]

    async def _connected(self, accepted: unix_sockets.Connection) -> None:
        try:
            client = await self._reception.admit(accepted)
        except Exception as error:
            self._defect(error)
            return
        if client is not None:
            await self._serve(client)

    async def serve_machine(self, channel: MachineChannel) -> None:
        """Serve a client on a remote node until it disconnects."""
        assert self._masked is not None
        client = await self._reception.admit_machine(channel, self._masked)
        if client is not None:
            await self._serve(client)

    async def _serve(self, client: ToolClient) -> None:
        self._clients[client.number] = client
        try:
            while (length := await client.connection.announced()) is not None:
                if not await self._read_request(client, length):
                    break
                await client.connection.drain()
                await asyncio.sleep(0)  # Let other clients run even if this one has more requests.
        except Exception as error:
            # A client request must not crash the controller, because three crashes would get the node fenced.
            self._defect(error)
        finally:
            del self._clients[client.number]
            client.shares.leave(client.seat)
            for subscription in client.subscriptions:
                subscription.end()
            client.connection.close()

    async def _read_request(self, client: ToolClient, length: int) -> bool:
        """Read and handle a client request, whose `length` has already been read from the frame header. Return False if
        the connection must be closed.

        To limit memory use, a user's next large request is read only after the previous one has been answered.
        """
        trusted = client.seat.trusted
        longest = MAX_FRAME_BYTES if trusted else self._large_max
        if length > longest:
            text = f"the request is too large: {length} bytes, but the limit is {longest}"
            await client.connection.refuse(exit_codes.PROTOCOL, text, patient=False)
            return False
        is_large = length > LARGE_BYTES and not trusted
        async with self._large.turn(client.seat.who) if is_large else nullcontext():
            try:
                async with asyncio.timeout(BODY_S if is_large else None):
                    payload = await client.connection.body(length)
            except TimeoutError:
                return False
            if payload is None:
                return False
            client.seat.silent = False
            await self._received(client, payload)
            while is_large and client.outstanding:
                await _next_answer(client)
        return client.seat.is_taken

    async def _received(self, client: ToolClient, payload: bytes) -> None:
        try:
            request = decode_request(payload)
        except MalformedClientMessage as error:
            client.send(Failed(error.id, exit_codes.PROTOCOL, f"invalid request: {error}"))
            return
        try:
            masked = client.masked
            allowed = (
                authorise_remote_request(request, client.machine, masked.original, client.bundle) if masked else request
            )
            if isinstance(allowed, Failed):
                self._refused(client, request, allowed)
                client.send(allowed)
            else:
                await self._dispatch(client, allowed)
        except CibError as error:
            failed = Failed(request.id, error.rc, error.text, error.details)
            self._refused(client, request, failed)
            client.send(failed)
        except QuotaExceeded as error:
            client.send(Failed(request.id, exit_codes.TRY_AGAIN, str(error)))

    def _refused(self, client: ToolClient, request: ClientRequest, failed: Failed) -> None:
        what = audit.summarise(request)
        note = audit.ended(what, failed, client.asker, self._node, lasting=False)
        if note is not None:
            self._reception.log_limited(
                client, note, LINES_MAX if what.text else 1
            )  # Refused queries are often repeated.

    async def _dispatch(self, client: ToolClient, request: ClientRequest) -> None:
        match request:
            case QueryCib():
                await self._answer_query(client, request, await _acting(client, request.user))
            case AskClusterState():
                client.send(self._state_for(request.id))
            case Subscribe():
                await self._subscribe(client, request)
            case ListDivergences():
                client.send(Divergences(request.id, await self._divergences()))
            case ActFor():
                await self._act_for(client, request)
            case FromBundle():
                self._from_bundle(client, request)
            case UpdateAttribute(node="") if client.remote:
                text = "specify a node name: this machine is not a cluster node"
                client.send(Failed(request.id, exit_codes.USAGE, text))
            case ApplyCib() | UpdateAttribute():
                self._refuse_costly(request)
                await self._change(client, request)
            case TryWrites():
                await self._try_writes(client, request)
            case QueryNode():
                self._refuse_costly(request)
                await self._hand_over(client, request, request.user)
            case QueryPrivate():
                await self._hand_over(client, request, request.user)
            case ChangeFiles():
                await self._for_root(client, request, Privilege.CHANGE_FILES, "change ha.cf and authkeys")
            case RunCommand() | ReadOutput() | InspectNode():
                await self._for_root(client, request, Privilege.RUN_COMMANDS, "run commands on cluster nodes")
            case AskOutline():
                client.send(Outline(request.id, "") if self._hides_from(client) else self._outline(request))
            case ReadIncidents() if self._hides_from(client):
                self._refuse(
                    client, request, "permission denied: reading incidents requires read access to the whole CIB"
                )
            case AskDisks():
                client.send(Disks(request.id) if self._hides_from(client) else await self._disks.read(request.id))
            case AskMessaging():
                status = await self._messaging()
                silent = Failed(request.id, exit_codes.UNAVAILABLE, "the heartbeat daemon is not responding")
                client.send(Messaging(request.id, status) if status is not None else silent)
            case (
                CleanupResource()
                | ReloadResource()
                | ConfirmFenced()
                | Fence()
                | FenceHistory()
                | CheckFencing()
                | QueryDevices()
                | ReadIncidents()
                | ReadMetadata()
                | WaitIdle()
            ):
                await self._hand_over(client, request)
            case _:
                assert_never(request)

    async def _subscribe(self, client: ToolClient, request: Subscribe) -> None:
        client.user = await _acting(client, request.user)
        client.shares.watch(client.seat)
        await _until_read(client)
        view = ReadableCib(client.masked or self._replica, client.user)
        subscription = Subscription(
            request.id, client.connection, client.send, self._state_for, view, lambda: client.is_crowded
        )
        subscription.start()
        client.subscriptions.append(subscription)

    def _hides_from(self, client: ToolClient) -> bool:
        return client.masked is not None or (bool(client.user) and self._replica.part(client.user) is not None)

    async def _act_for(self, client: ToolClient, request: ActFor) -> None:
        if client.user:
            self._refuse(client, request, "only root and hacluster can act for another user")
            return
        await self._reception.hand_over(client, request)
        client.send(Done(request.id))

    def _from_bundle(self, client: ToolClient, request: FromBundle) -> None:
        """Restrict the connection to a bundle node's permissions. The user's ACLs still apply."""
        assert self._masked is not None
        client.machine, client.masked = client.machine or self._node, self._masked
        client.bundle = client.bundle or request.node

    async def _for_root(self, client: ToolClient, request: ClientRequest, privilege: Privilege, words: str) -> None:
        if not client.remote and may(client.connection.who, privilege):
            await self._hand_over(client, request)
        else:
            self._refuse(
                client, request, f"only {describe_permitted_users(privilege)} may {words}, and only from a cluster node"
            )

    def _refuse(self, client: ToolClient, request: ClientRequest, text: str) -> None:
        failed = Failed(request.id, exit_codes.INSUFFICIENT_PRIVILEGES, text)
        self._refused(client, request, failed)
        client.send(failed)

    async def _change(self, client: ToolClient, request: ApplyCib | UpdateAttribute) -> None:
        """Pass a client's change request to the controller.

        Each user's concurrent changes are limited, so that no user can starve the others.
        """
        if client.seat.trusted:
            await self._hand_over(client, request, request.user)
            return
        async with self._changing.turn(client.seat.who):
            await self._hand_over(client, request)
            while request.id in client.outstanding:
                await _next_answer(client)

    async def _try_writes(self, client: ToolClient, request: TryWrites) -> None:
        """Perform a dry run of a client's CIB writes and send the result.

        A large dry run is performed in a separate process, so that it does not block the controller.
        """
        if self._write_conditions is None:
            client.send(Failed(request.id, exit_codes.PROTOCOL, "this controller does not support dry runs"))
            return
        real = ApplyCib(request.id, tuple(each for write in request.writes for each in write.requests))
        self._refuse_costly(real)
        user = await _acting(client, request.user)
        if self._hides_from(client):
            # A user who may edit the ACLs could otherwise read hidden values without leaving a trace.
            self._reception.log_limited(client, audit.tried(real, client.asker, self._node), LINES_MAX)
        async with self._query_turns.turn(client.seat.who, trusted=client.seat.trusted):
            await _until_read(client)
            job = dry_runs.DryRun(request, user, self._write_conditions())
            client.send(dry_runs.answer(job) if job.is_small else await self._query_processes.dry_run(job))

    async def _answer_query(self, client: ToolClient, request: QueryCib, user: str) -> None:
        query, cib = _query_of(request), client.masked or self._replica
        try:
            whole = not request.no_children and not request.node_path
            if is_costly(request.xpath, self._elements, answered=whole):
                raise CostlyExpression(request.xpath)
            await self._send_content(client, request.id, lambda: cib.read(query, user))
        except CostlyExpression:
            # The expensive XPath is either in the query or in an ACL.
            async with self._query_turns.turn(client.seat.who, trusted=client.seat.trusted):
                xml = await self._query_processes.answer(query, user, cib.read(Request("query"), ""))
            await self._send_content(client, request.id, lambda: xml)

    async def _send_content(self, client: ToolClient, number: int, content: Callable[[], bytes]) -> None:
        """Build a CIB query result and send it to the client.

        If too many earlier replies are still queued for this user, wait until they have been read. At most one large
        result is built per event loop iteration, so that the controller stays responsive.
        """
        while True:
            await _until_read(client)
            async with self._answering.turn(client.seat.who):
                if client.is_crowded:
                    continue  # Earlier replies filled the user's buffer during the wait.
                xml = content()
                client.send(CibContent(number, xml))
                if len(xml) >= LARGE_BYTES:
                    await asyncio.sleep(0)
                return

    def _refuse_costly(self, request: ApplyCib | QueryNode | UpdateAttribute) -> None:
        """Raise `CostlyExpression` if a request has an expensive XPath, which would block a node's event loop."""
        match request:
            case ApplyCib(requests=requests):
                expressions = [one.xpath for one in requests]
            case QueryNode(request=query):
                expressions = [query.xpath]
            case _:
                return
        for expression in expressions:
            if is_costly(expression, self._elements) and _compiles(expression):
                raise CostlyExpression(expression)

    def _elements(self) -> int:
        """Return an upper bound on the number of elements in the CIB."""
        return self._replica.read(Request("query"), "").count(b"<")

    async def _hand_over(self, client: ToolClient, request: ClientRequest, named: str = "") -> None:
        """Pass a client's request to the controller's state machine.

        A privileged client can act on behalf of another user, whose name is then given in `named`.
        """
        user, asker = client.recorded_user, client.asker
        if named and not client.user and named != asker.user:
            user, asker = await subject_of(named) or named, dataclasses.replace(asker, acts_for=one_line(named))
        if len(client.outstanding) >= MAX_OUTSTANDING or request.id in client.outstanding:
            text = f"this connection has {len(client.outstanding)} unanswered requests; wait for their replies"
            raise QuotaExceeded(text)
        counted = client.shares.ask(client.seat)
        what = audit.summarise(request)
        client.outstanding.add(request.id)
        self._open[client.number, request.id] = _Open(counted, what, audit.is_lasting(request), asker, client)
        if (note := audit.begun(request, what, asker, self._node)) is not None:
            if isinstance(request, RunCommand):
                self._note(note)  # No rate limit, because only root can run commands.
            else:
                self._reception.log_limited(client, note, LINES_MAX)
        async with self._passing.turn(client.seat.who):
            while self._waiting() > WAITING_EVENTS_MAX:  # noqa: ASYNC110 - it changes with every turn of the loop
                await asyncio.sleep(0)
            self._ask(client.number, request, user, asker)

    def _state_for(self, number: int) -> ClusterState | Failed:
        if self._state is None:
            return Failed(number, exit_codes.DISCONNECT, "the controller of this node is starting; try again")
        return replace(self._state, id=number)


def _compiles(expression: str) -> bool:
    """Return whether an XPath expression is syntactically valid.

    An invalid expression matches nothing, so it never needs to be treated as an expensive query.
    """
    try:
        finder(expression)
    except SyntaxError, ValueError:
        return False
    return True


def _query_of(request: QueryCib) -> Request:
    return Request(
        "query",
        section=request.section,
        xpath=request.xpath,
        no_children=request.no_children,
        node_path=request.node_path,
    )


async def _acting(client: ToolClient, named: str) -> str:
    """Return the user whose ACLs apply to a request.

    `named` is the user that the request asks to act as, which is allowed only for a privileged client.
    """
    return client.user or await subject_of(named)


async def _next_answer(client: ToolClient) -> None:
    client.answered.clear()
    await client.answered.wait()


async def _until_read(client: ToolClient) -> None:
    """Wait until the replies queued for this client's user are within the quota again.

    Raise `CibError` if they are not read in time.
    """
    end = asyncio.get_running_loop().time() + UNREAD_S
    while client.is_crowded:
        if asyncio.get_running_loop().time() > end:
            raise CibError(unread_text(client.asker.user), rc=exit_codes.TRY_AGAIN)
        await asyncio.sleep(UNREAD_PAUSE_S)
