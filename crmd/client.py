"""The blocking client for the controller's API, with one method per request and a stream of changes."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import count
from types import TracebackType
from typing import TYPE_CHECKING, BinaryIO, Literal

from cib.requests import Request, Write
from crmd.client_errors import ClientError, NotConnected
from crmd.messages import (
    ApplyCib,
    AskClusterState,
    AskDisks,
    AskMessaging,
    ChangeFiles,
    CheckFencing,
    CibApplied,
    CibChanged,
    CibContent,
    CleanupResource,
    ClientReply,
    ClientRequest,
    ClusterState,
    ConfirmFenced,
    DevicesQueried,
    Disks,
    Divergence,
    Divergences,
    Done,
    Failed,
    Fence,
    FenceHistory,
    FenceRecord,
    FenceRecords,
    FencingChecked,
    FilesChanged,
    FromBundle,
    InspectNode,
    ListDivergences,
    Messaging,
    Metadata,
    Output,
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
    WritesTried,
)
from crmd.wire import MalformedClientMessage, decode_reply, encode
from heartbeat.file_changes import FileChange
from heartbeat.messages import Status
from ipc import exit_codes
from ipc.bundle_mounts import ASKER_VARIABLE
from ipc.change_intent import current_intent
from ipc.files.node_directories import NodeDirectories
from ipc.lazy_import import on_demand
from ipc.system.waiting import wait_for
from ipc.transport.blocking_client import BlockingConnection, DaemonUnreachable, FramedSocket, Unreachable

if TYPE_CHECKING:
    from crmd.remote_access import client as remote
else:
    remote = on_demand("crmd.remote_access.client", preload=False)

__all__ = ["Client", "ClientError", "NotConnected", "WatchEvent"]

WatchEvent = CibContent | CibChanged | ClusterState
"""An item that `Client.watch` yields.

The whole CIB and the cluster state come first. Each later change yields a patch, a replacement CIB or a new state.
"""

DEFAULT_TIMEOUT_S = 60.0
BUSY_S = 10.0
"""How long to retry a connection while the controller's listen queue is full."""
CLOSING_ERROR_S = 1.0
_GRACE_S = 10.0
"""The additional time to wait for a reply after a request's own timeout."""

CHECK_FENCING_MS = 300_000
"""The timeout for checking a member's fence devices. It allows for a slow device with several unresponsive targets."""

CHANGE_FILES_MS = 150_000
"""The timeout for changing ha.cf or authkeys, which is twice the time that the DC waits for a member."""


class Client:
    """A connection to a node's controller, usable as a context manager.

    Every method can raise `ClientError`: `NotConnected` (rc 102) if the controller is not running, rc 124 on a timeout,
    or the error that the controller returned.
    """

    def __init__(
        self,
        connect: Callable[[], FramedSocket],
        timeout_s: float = DEFAULT_TIMEOUT_S,
        user: str = "",
    ) -> None:
        """Create a client and connect it to a controller. Raise `ClientError` on failure.

        `connect` is the function that opens a connection. The client keeps it, because each call of `watch` needs a
        separate connection.
        """
        self._connect = connect
        self._connection = connect()
        self._timeout_s = timeout_s
        """The timeout for requests that do not specify their own."""
        self._user = user
        """The user whose ACLs apply to CIB requests. See `QueryCib`."""
        self._numbers = count(1)
        self.intercept: Callable[[ClientRequest], ClientReply | None] = lambda request: None
        """Sees each request before it is sent. If it returns a reply or raises, the request is not sent."""

    @classmethod
    def connect(
        cls, directories: NodeDirectories | None = None, timeout_s: float = DEFAULT_TIMEOUT_S, user: str = ""
    ) -> Client:
        """Connect to the controller that uses `directories`.

        By default, the environment selects either the remote cluster in CIB_server or the local node. Root and
        hacluster can pass `user` to act with that user's ACLs (see `QueryCib`).
        """
        if directories is None and names_server():
            return cls(remote.RemoteConnection, timeout_s, user)
        where = directories or NodeDirectories.from_environment()
        return cls(lambda: _open(where), timeout_s, user)

    def query(self, xpath: str = "", *, no_children: bool = False, section: str = "", node_path: bool = False) -> bytes:
        """Return the XML of the local CIB, of one section, or of the elements that match `xpath`."""
        return self._ask(
            lambda n: QueryCib(n, xpath, no_children, self._user, section, node_path),
            CibContent,
        ).xml

    def query_node(self, node: str, request: Request) -> bytes:
        """Run a query against the given node's copy of the CIB and return the XML."""
        return self._ask(lambda n: QueryNode(n, node, request, self._user), CibContent).xml

    def apply(self, requests: Sequence[Request], *, force: bool = False) -> CibApplied:
        """Apply the requests to the CIB atomically, and return once the change is active and stored."""
        return self._ask(lambda n: ApplyCib(n, tuple(requests), force, self._user, current_intent()), CibApplied)

    def try_writes(self, writes: Sequence[Write]) -> WritesTried:
        """Perform a dry run of CIB writes.

        Return their result without applying them, or raise the error that `apply` would raise.
        """
        return self._ask(lambda n: TryWrites(n, tuple(writes), self._user), WritesTried)

    def query_devices(
        self, question: Literal["devices", "targets", "monitor"], name: str, timeout_ms: int = 0
    ) -> DevicesQueried:
        """List the devices that can fence a node, list a device's targets, or monitor a device. See `QueryDevices`."""
        limit_ms = max(CHECK_FENCING_MS, 5 * timeout_ms)
        return self._ask(lambda n: QueryDevices(n, question, name, timeout_ms), DevicesQueried, limit_ms)

    def state(self) -> ClusterState:
        """Return the cluster state as this node's controller sees it."""
        return self._ask(AskClusterState, ClusterState)

    def wait_idle(self, timeout_ms: int) -> ClusterState:
        """Wait until the DC is idle. Raise `ClientError` with rc 124 after `timeout_ms`."""
        return self._ask(lambda n: WaitIdle(n, timeout_ms), ClusterState, timeout_ms)

    def cleanup(
        self,
        resource: str = "",
        node: str = "",
        operation: str = "",
        interval_ms: int = -1,
        *,
        refresh: bool = False,
        abandon: bool = False,
        limit_ms: int = 0,
    ) -> Done:
        """Clear resource failures and probe the resources again. With `refresh`, clear the whole operation history.

        An empty `resource`, `node` or `operation` matches all. The cleanup first waits up to `limit_ms` for running
        operations to finish. `abandon` gives up a deleted resource that cannot be stopped.
        """
        return self._ask(
            lambda n: CleanupResource(n, resource, node, operation, interval_ms, refresh, abandon), Done, limit_ms
        )

    def reload(self, resource: str, node: str, timeout_ms: int, limit_ms: int) -> Done:
        """Reload a running primitive on a node. `limit_ms` also allows for a monitor that must finish first."""
        return self._ask(lambda n: ReloadResource(n, resource, node, timeout_ms), Done, limit_ms)

    def update_attribute(
        self,
        name: str,
        value: str | None,
        *,
        node: str = "",
        lifetime: Literal["forever", "reboot"] = "forever",
        set_name: str = "",
        dampen_ms: int = 0,
        private: bool = False,
    ) -> Done:
        """Set a node attribute, or delete it if `value` is None. `node` defaults to the local node.

        With `dampen_ms`, the change takes effect once the attribute has been stable on all nodes for that long. A
        `private` attribute is replicated but never written to the CIB.
        """
        intent = current_intent()
        return self._ask(
            lambda n: UpdateAttribute(n, node, name, value, lifetime, set_name, self._user, dampen_ms, private, intent),
            Done,
        )

    def attributes_in_memory(self, node: str = "", name: str = "") -> PrivateValues:
        """Return the attributes that the controller holds outside the CIB. Empty filters match everything."""
        return self._ask(lambda n: QueryPrivate(n, node, name, self._user), PrivateValues)

    def fence(
        self,
        target: str,
        action: Literal["off", "on", "reboot"] = "reboot",
        timeout_ms: int = 60_000,
        skip_delays: bool = False,
    ) -> Done:
        """Fence a node and wait for confirmation. `timeout_ms` applies to each action on each device."""
        return self._ask(lambda n: Fence(n, target, action, timeout_ms, skip_delays), Done, timeout_ms * 5)

    def confirm_fenced(self, target: str) -> Done:
        """Record the administrator's confirmation that a node is down, without fencing it."""
        return self._ask(lambda n: ConfirmFenced(n, target), Done)

    def fence_history(self, target: str = "") -> tuple[FenceRecord, ...]:
        """Return the cluster's fencing history, newest first."""
        return self.fencing_of(target).records

    def fencing_of(self, target: str) -> FenceRecords:
        """Return a node's fencing history, together with the local controller's own observations of that node."""
        return self._ask(lambda n: FenceHistory(n, target), FenceRecords)

    def clean_fence_history(self, target: str = "") -> tuple[FenceRecord, ...]:
        """Clear finished fencing operations on all members, for one target or all. Return the remaining records."""
        return self._ask(lambda n: FenceHistory(n, target, cleanup=True), FenceRecords).records

    def check_fencing(self, node: str, *, last: bool = False) -> FencingChecked:
        """Check a member's fence devices without fencing any node. With `last`, return the previous result instead."""
        return self._ask(lambda n: CheckFencing(n, node, last), FencingChecked, 0 if last else CHECK_FENCING_MS)

    def change_files(self, change: FileChange | None, *, trial: bool = False, force: bool = False) -> FilesChanged:
        """Change ha.cf or authkeys on all members and reload them. Requires root.

        If any member cannot apply the change, no member does, and `ClientError` is raised. If `change` is None, the
        members only reload their files.
        """
        return self._ask(lambda n: ChangeFiles(n, change, trial, force), FilesChanged, CHANGE_FILES_MS)

    def divergences(self) -> tuple[Divergence, ...]:
        """List the conflicting copies that were saved when the CIB diverged between partitions."""
        return self._ask(ListDivergences, Divergences).kept

    def metadata(self, agent: str) -> bytes:
        """Return the agent's meta-data XML on this node."""
        return self._ask(lambda n: ReadMetadata(n, agent), Metadata).xml

    def messaging(self) -> Status:
        """Return the status of this node's cluster stack, including votes and links."""
        return self._ask(AskMessaging, Messaging).status

    def disks(self) -> Disks:
        """Return this node's SBD and DRBD status."""
        return self._ask(AskDisks, Disks)

    def run(self, node: str, words: Sequence[str], given: bytes, timeout_ms: int, out: BinaryIO) -> Output:
        """Run a command on a member and write its output to `out`. Requires root. See `RunCommand`."""
        key, offset = int.from_bytes(os.urandom(8)) >> 1, 0
        piece = self._ask(lambda n: RunCommand(n, node, key, tuple(words), given, timeout_ms), Output, timeout_ms)
        while True:
            out.write(piece.out)
            offset += len(piece.out)
            if not piece.more:
                return piece
            try:
                piece = self._ask(partial(ReadOutput, node=node, key=key, offset=offset), Output)
            except ClientError as error:  # Use an exit code that shows that the command did run.
                raise ClientError(exit_codes.TRY_AGAIN, error.text, error.details) from error

    def inspect_node(self, node: str, topic: str = "surroundings", question: bytes = b"") -> Output:
        """Run a read-only health inspection on a cluster node, to find problems that resource monitors cannot detect.

        `topic` selects the inspection, and `question` is its input. Requires root.
        """
        return self._ask(lambda n: InspectNode(n, node, topic, question), Output)

    def incidents(self, node: str, since_ms: int) -> bytes:
        """Return a member's records of the incidents that had not ended by `since_ms`. See `ReadIncidents`."""
        return self._ask(lambda n: ReadIncidents(n, node, since_ms), Output).out

    def watch(self) -> Iterator[WatchEvent]:
        """Yield CIB and state changes over a separate connection. Raise `NotConnected` when the controller exits."""
        with self._connect() as connection:
            _send(connection, Subscribe(1, self._user))
            while True:
                event = _event_of(_receive(connection, None))
                if event is not None:
                    yield event

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, value: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _ask[ReplyType: ClientReply](
        self, make: Callable[[int], ClientRequest], kind: type[ReplyType], limit_ms: int = 0
    ) -> ReplyType:
        request = make(next(self._numbers))
        if (local := self.intercept(request)) is not None:
            return _expect(local, kind)
        _send(self._connection, request)
        timeout_s = max(self._timeout_s, limit_ms / 1000 + _GRACE_S if limit_ms else 0)
        while True:
            reply = _receive(self._connection, timeout_s)
            if reply.id == request.id or _closes_connection(reply):
                return _expect(reply, kind)


def _event_of(reply: ClientReply) -> WatchEvent | None:
    """Return `reply` if it notifies a watching client of a cluster change, or None for any other message.

    Raise `ClientError` if the controller has ended the subscription.
    """
    if isinstance(reply, Failed):
        raise ClientError(reply.rc, reply.text, reply.details)
    return reply if isinstance(reply, CibContent | CibChanged | ClusterState) else None


def _expect[ReplyType: ClientReply](reply: ClientReply, kind: type[ReplyType]) -> ReplyType:
    if isinstance(reply, Failed):
        raise ClientError(reply.rc, reply.text, reply.details, reply.cause)
    if not isinstance(reply, kind):
        raise ClientError(
            exit_codes.PROTOCOL,
            f"unexpected reply from the controller: got {type(reply).__name__}, expected {kind.__name__}",
        )
    return reply


def _closes_connection(reply: ClientReply) -> bool:
    """Return whether a reply is an error with which the controller closes the connection.

    Such an error counts as the reply to whichever request is pending.
    """
    return isinstance(reply, Failed) and reply.id == 0


def _open(directories: NodeDirectories) -> BlockingConnection:
    connect = partial(BlockingConnection, directories.crmd_socket, DEFAULT_TIMEOUT_S)

    def unless_busy() -> BlockingConnection | None:
        try:
            return connect()
        except DaemonUnreachable as error:
            if isinstance(error.__cause__, BlockingIOError):
                return None  # The controller's listen queue is full.
            raise

    try:
        connection = wait_for(unless_busy, BUSY_S, pause_s=0.02) or connect()  # The last attempt reports its error.
    except DaemonUnreachable as error:
        raise NotConnected(str(error)) from error
    if node := os.environ.get(ASKER_VARIABLE):
        _send(connection, FromBundle(0, node))
    return connection


def _send(connection: FramedSocket, request: ClientRequest) -> None:
    try:
        connection.send(encode(request))
    except Unreachable as error:
        said = _closing_error(connection)
        if said is not None:
            raise ClientError(said.rc, said.text, said.details) from error
        raise NotConnected(str(error)) from error


def _closing_error(connection: FramedSocket) -> Failed | None:
    """Return the error that the controller sent before closing the connection, or None if it sent no error."""
    connection.set_timeout(CLOSING_ERROR_S)
    try:
        reply = decode_reply(connection.receive())
    except OSError, MalformedClientMessage:
        return None
    return reply if isinstance(reply, Failed) and _closes_connection(reply) else None


def _receive(connection: FramedSocket, timeout_s: float | None) -> ClientReply:
    connection.set_timeout(timeout_s)
    try:
        return decode_reply(connection.receive())
    except TimeoutError as error:
        raise ClientError(exit_codes.TIMEOUT, f"the cluster did not answer within {timeout_s:g} s") from error
    except Unreachable as error:
        raise NotConnected(str(error)) from error
    except MalformedClientMessage as error:
        raise ClientError(exit_codes.PROTOCOL, f"cannot decode the controller's reply: {error}") from error


def names_server() -> bool:
    """Return whether CIB_server or CIB_port selects a remote cluster."""
    return bool(os.environ.get("CIB_server") or os.environ.get("CIB_port"))  # noqa: SIM112
