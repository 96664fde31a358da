"""The client for people's tools: typed requests, one blocking method for each, and a stream of what changes."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import count
from types import TracebackType
from typing import TYPE_CHECKING, BinaryIO, Literal, TypeVar

from cib.requests import Request, Write
from crmd.client_errors import ClientError, NotConnected
from crmd.messages import (
    ApplyCib,
    AskClusterState,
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
    ListDivergences,
    LookAround,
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
from ipc.blocking import BlockingConnection, DaemonUnreachable, FramedSocket, Unreachable
from ipc.bundle_mounts import ASKER_VARIABLE
from ipc.directories import NodeDirectories
from ipc.on_demand import on_demand

if TYPE_CHECKING:
    from crmd.remote_access import client as remote
else:
    remote = on_demand("crmd.remote_access.client")

__all__ = ["Client", "ClientError", "NotConnected", "WatchEvent"]

WatchEvent = CibContent | CibChanged | ClusterState
"""What a watch yields: the whole document and the state first; afterwards a patch (or, after a change that is no
patch, the whole document) and the state whenever they change."""

DEFAULT_TIMEOUT_S = 60.0
BUSY_S = 10.0
"""How long it is tried to connect while others connect all the time,"""
BUSY_PAUSE_S = 0.02
"""and how often."""
LAST_WORDS_S = 1.0
_GRACE_S = 10.0
"""How much longer than a request's own limit its answer is waited for."""

CHECK_FENCING_MS = 300_000
"""How long a member may ask its fencing devices: for the slowest of them a few nodes that do not answer."""

CHANGE_FILES_MS = 150_000
"""Twice as long as the DC waits for the slowest member."""

ReplyType = TypeVar(
    "ReplyType",
    WritesTried,
    DevicesQueried,
    CibContent,
    CibApplied,
    ClusterState,
    Done,
    FenceRecords,
    FencingChecked,
    FilesChanged,
    Divergences,
    Messaging,
    Metadata,
    Output,
    PrivateValues,
)


class Client:
    """One connection to the controller of a node; a context manager.

    Every method raises ClientError: NotConnected (rc 102) when the controller does not run, rc 124 when it does not
    answer in time, otherwise what the controller said.
    """

    def __init__(
        self,
        connect: Callable[[], FramedSocket],
        timeout_s: float = DEFAULT_TIMEOUT_S,
        user: str = "",
    ) -> None:
        """`connect` makes connections: the first one now, others for watches. Raises ClientError."""
        self._connect = connect
        self._connection = connect()
        self._timeout_s = timeout_s
        """How long an answer is waited for that has no limit of its own."""
        self._user = user
        """For whom the CIB is read and changed; see `QueryCib`."""
        self._numbers = count(1)
        self.intercept: Callable[[ClientRequest], ClientReply | None] = lambda request: None
        """Sees each request before it is sent. If it returns a reply or raises, the request is not sent."""

    @classmethod
    def connect(
        cls, directories: NodeDirectories | None = None, timeout_s: float = DEFAULT_TIMEOUT_S, user: str = ""
    ) -> Client:
        """Connect to the node whose directories these are.

        None: to what the environment names, the cluster at CIB_server or the directories of a node.
        `user`: for whom the CIB is read and changed, where root or hacluster connects; see `QueryCib`.
        """
        if directories is None and names_server():
            return cls(remote.RemoteConnection, timeout_s, user)
        where = directories or NodeDirectories.from_environment()
        return cls(lambda: _open(where), timeout_s, user)

    def query(self, xpath: str = "", *, no_children: bool = False, section: str = "", node_path: bool = False) -> bytes:
        """XML of the local replica: all of it, a section, or what the XPath matches; see `cib.requests.Request`."""
        return self._ask(
            lambda n: QueryCib(n, xpath, no_children, self._user, section, node_path),
            CibContent,
        ).xml

    def query_node(self, node: str, request: Request) -> bytes:
        """What a query finds in the replica of the node that is named."""
        return self._ask(lambda n: QueryNode(n, node, request, self._user), CibContent).xml

    def apply(self, requests: Sequence[Request], *, force: bool = False) -> CibApplied:
        """Change the CIB, all requests or none; returns when the change is in force and kept."""
        return self._ask(lambda n: ApplyCib(n, tuple(requests), force, self._user), CibApplied)

    def try_writes(self, writes: Sequence[Write]) -> WritesTried:
        """Return what the writes would make of the CIB, or raise the error that `apply` would raise."""
        return self._ask(lambda n: TryWrites(n, tuple(writes), self._user), WritesTried)

    def query_devices(
        self, question: Literal["devices", "targets", "monitor"], name: str, timeout_ms: int = 0
    ) -> DevicesQueried:
        """See `QueryDevices`."""
        limit_ms = max(CHECK_FENCING_MS, 5 * timeout_ms)
        return self._ask(lambda n: QueryDevices(n, question, name, timeout_ms), DevicesQueried, limit_ms)

    def state(self) -> ClusterState:
        """The state of this node's controller."""
        return self._ask(AskClusterState, ClusterState)

    def wait_idle(self, timeout_ms: int) -> ClusterState:
        """Return once the DC has nothing left to do; ClientError with rc 124 after `timeout_ms`."""
        return self._ask(lambda n: WaitIdle(n, timeout_ms), ClusterState, timeout_ms)

    def cleanup(
        self,
        resource: str = "",
        node: str = "",
        operation: str = "",
        interval_ms: int = -1,
        *,
        refresh: bool = False,
        limit_ms: int = 0,
    ) -> Done:
        """Forget failures (with `refresh`: the whole history) and probe again; empty strings mean all.

        An operation that is under way ends first: `limit_ms` is how long that may take.
        """
        return self._ask(lambda n: CleanupResource(n, resource, node, operation, interval_ms, refresh), Done, limit_ms)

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
        """Set a node attribute, or delete it (None); `node` empty: this node.

        With `dampen_ms` it counts when the attribute has not changed on any node for so long. `private`: see
        `UpdateAttribute`.
        """
        return self._ask(
            lambda n: UpdateAttribute(n, node, name, value, lifetime, set_name, self._user, dampen_ms, private), Done
        )

    def attributes_in_memory(self, node: str = "", name: str = "") -> PrivateValues:
        """What this node's controller knows of attributes beyond the CIB; empty strings mean all."""
        try:
            return self._ask(lambda n: QueryPrivate(n, node, name, self._user), PrivateValues)
        except ClientError as error:
            if error.rc != exit_codes.PROTOCOL:
                raise
            # The controller is older than its tools, as during an update, and has them in the CIB.
            return PrivateValues(0, ())

    def fence(self, target: str, action: Literal["off", "on", "reboot"] = "reboot", timeout_ms: int = 60_000) -> Done:
        """Fence a node now; returns when a device has confirmed it. `timeout_ms` is for each action on each device."""
        return self._ask(lambda n: Fence(n, target, action, timeout_ms), Done, timeout_ms * 5)

    def confirm_fenced(self, target: str) -> Done:
        """Tell the cluster that a node is down, on the operator's word."""
        return self._ask(lambda n: ConfirmFenced(n, target), Done)

    def fence_history(self, target: str = "") -> tuple[FenceRecord, ...]:
        """The cluster's fencing actions, newest first."""
        return self.fencing_of(target).records

    def fencing_of(self, target: str) -> FenceRecords:
        """The same of one node, with what this node's controller has witnessed of it."""
        return self._ask(lambda n: FenceHistory(n, target), FenceRecords)

    def clean_fence_history(self, target: str = "") -> tuple[FenceRecord, ...]:
        """Have all members forget the fencing actions that are over, of one node or of all; what is left."""
        return self._ask(lambda n: FenceHistory(n, target, cleanup=True), FenceRecords).records

    def check_fencing(self, node: str, *, last: bool = False) -> FencingChecked:
        """Let a member ask its fencing devices, which switches nothing; `last`: what came of it the last time."""
        return self._ask(lambda n: CheckFencing(n, node, last), FencingChecked, 0 if last else CHECK_FENCING_MS)

    def change_files(self, change: FileChange | None, *, trial: bool = False, force: bool = False) -> FilesChanged:
        """Change ha.cf or authkeys on all members, which go on with them; only for root. ClientError, and no change
        anywhere, where one of them can't. None: have them read their files again."""
        return self._ask(lambda n: ChangeFiles(n, change, trial, force), FilesChanged, CHANGE_FILES_MS)

    def divergences(self) -> tuple[Divergence, ...]:
        """Documents that were set aside when histories of the CIB parted."""
        return self._ask(ListDivergences, Divergences).kept

    def metadata(self, agent: str) -> bytes:
        """The XML that the agent prints for meta-data on this node."""
        return self._ask(lambda n: ReadMetadata(n, agent), Metadata).xml

    def messaging(self) -> Status:
        """Votes and links of this node."""
        return self._ask(AskMessaging, Messaging).status

    def run(self, node: str, words: Sequence[str], given: bytes, timeout_ms: int, out: BinaryIO) -> Output:
        """Have a member run a program, and write what it prints; only for root. See `RunCommand`."""
        key, offset = int.from_bytes(os.urandom(8)) >> 1, 0
        piece = self._ask(lambda n: RunCommand(n, node, key, tuple(words), given, timeout_ms), Output, timeout_ms)
        while True:
            out.write(piece.out)
            offset += len(piece.out)
            if not piece.more:
                return piece
            try:
                piece = self._ask(partial(ReadOutput, node=node, key=key, offset=offset), Output)
            except ClientError as error:  # with a code that says that it has run
                raise ClientError(exit_codes.TRY_AGAIN, error.text, error.details) from error

    def look_around(self, node: str, topic: str = "surroundings", question: bytes = b"") -> Output:
        """Have a member look for what its monitors can't see; only for root."""
        return self._ask(lambda n: LookAround(n, node, topic, question), Output)

    def incidents(self, node: str, since_ms: int) -> bytes:
        """What a member has kept of incidents that were not over by a time; see `ReadIncidents`."""
        return self._ask(lambda n: ReadIncidents(n, node, since_ms), Output).out

    def watch(self) -> Iterator[WatchEvent]:
        """What changes, as it changes, over a connection of its own; ends with NotConnected when crmd goes away."""
        with self._connect() as connection:
            _send(connection, Subscribe(1, self._user))
            while True:
                event = event_of(_receive(connection, None))
                if event is not None:
                    yield event

    def close(self) -> None:
        """End the connection."""
        self._connection.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, value: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _ask(self, make: Callable[[int], ClientRequest], kind: type[ReplyType], limit_ms: int = 0) -> ReplyType:
        request = make(next(self._numbers))
        if (local := self.intercept(request)) is not None:
            return _expect(local, kind)
        _send(self._connection, request)
        timeout_s = max(self._timeout_s, limit_ms / 1000 + _GRACE_S if limit_ms else 0)
        while True:
            reply = _receive(self._connection, timeout_s)
            if reply.id == request.id or _ends(reply):
                return _expect(reply, kind)


def event_of(reply: ClientReply) -> WatchEvent | None:
    """Return what a watch yields of a reply, if anything. Raises ClientError where the watch was ended."""
    if isinstance(reply, Failed):
        raise ClientError(reply.rc, reply.text, reply.details)
    return reply if isinstance(reply, CibContent | CibChanged | ClusterState) else None


def _expect(reply: ClientReply, kind: type[ReplyType]) -> ReplyType:
    if isinstance(reply, Failed):
        raise ClientError(reply.rc, reply.text, reply.details)
    if not isinstance(reply, kind):
        raise ClientError(
            exit_codes.PROTOCOL, f"the cluster answered with {type(reply).__name__}, expected {kind.__name__}"
        )
    return reply


def _ends(reply: ClientReply) -> bool:
    """Whether the controller says why it ends the connection; that is the answer to whatever was asked."""
    return isinstance(reply, Failed) and reply.id == 0


def _open(directories: NodeDirectories) -> BlockingConnection:
    until = time.monotonic() + BUSY_S
    while True:
        try:
            connection = BlockingConnection(directories.crmd_socket, DEFAULT_TIMEOUT_S)
        except DaemonUnreachable as error:
            # More connect at the moment than the kernel keeps for the controller.
            if not isinstance(error.__cause__, BlockingIOError) or time.monotonic() > until:
                raise NotConnected(str(error)) from error
            time.sleep(BUSY_PAUSE_S)
        else:
            if node := os.environ.get(ASKER_VARIABLE):
                _send(connection, FromBundle(0, node))
            return connection


def _send(connection: FramedSocket, request: ClientRequest) -> None:
    try:
        connection.send(encode(request))
    except Unreachable as error:
        said = _last_words(connection)
        if said is not None:
            raise ClientError(said.rc, said.text, said.details) from error
        raise NotConnected(str(error)) from error


def _last_words(connection: FramedSocket) -> Failed | None:
    """Why the controller ended the connection before it was asked anything, if it said so."""
    connection.set_timeout(LAST_WORDS_S)
    try:
        reply = decode_reply(connection.receive())
    except (OSError, MalformedClientMessage):
        return None
    return reply if isinstance(reply, Failed) and _ends(reply) else None


def _receive(connection: FramedSocket, timeout_s: float | None) -> ClientReply:
    connection.set_timeout(timeout_s)
    try:
        return decode_reply(connection.receive())
    except TimeoutError as error:
        raise ClientError(exit_codes.TIMEOUT, f"the cluster did not answer within {timeout_s:g} s") from error
    except Unreachable as error:
        raise NotConnected(str(error)) from error
    except MalformedClientMessage as error:
        raise ClientError(exit_codes.PROTOCOL, f"the cluster's answer can't be read: {error}") from error


def names_server() -> bool:
    """Whether the environment names a cluster that this machine is no node of."""
    return bool(os.environ.get("CIB_server") or os.environ.get("CIB_port"))  # noqa: SIM112
