"""The heartbeat daemon's Unix socket, used by crmd, lrmd and the `heartbeat` command."""

import asyncio
from typing import Protocol

import msgspec

from heartbeat.events import ControllerSaid
from heartbeat.file_changes import ReloadResult, TakeFiles
from heartbeat.messages import (
    ControllerMessage,
    HeartbeatToController,
    Status,
    StatusQuery,
    StopNode,
    Stopped,
    Welcome,
)
from heartbeat.supervision.events import (
    ChildAttached,
    ChildDetached,
    ExecutorReported,
    StopNodeAsked,
)
from ipc.access.permission_denied_reply import NotPermitted
from ipc.access.permission_table import Privilege, describe_permitted_users, may
from ipc.log.record import Note
from ipc.supervision import Attach, ExecutorState, ProcessName, SupervisorToChild
from ipc.transport import unix_sockets
from ipc.transport.client_limits import UnprivilegedClients
from ipc.transport.safe_decoding import msgpack_decoder

_encode = msgspec.msgpack.Encoder().encode
_decode_first = msgpack_decoder(Attach | StatusQuery | StopNode | TakeFiles)
_decode_controller = msgpack_decoder(ControllerMessage | TakeFiles)
_decode_executor = msgpack_decoder(ExecutorState)

CLOSE_S_MAX = 1.0

ControlEvent = ChildAttached | ChildDetached | ControllerSaid | ExecutorReported | StopNodeAsked


class Shell(Protocol):
    """The interface that the heartbeat daemon provides to its control socket."""

    def queue_event(self, event: ControlEvent) -> None:
        """Queue an event for the membership state machine."""

    def status(self) -> Status:
        """Return the daemon's current status."""

    async def apply_files(self, take: TakeFiles) -> ReloadResult:
        """Reload ha.cf and authkeys, first applying any edit in the request."""
        ...

    async def reload(self, take: TakeFiles) -> ReloadResult:
        """Reload ha.cf and authkeys on this node only.

        This serves local requests, for which the DC has not checked that the new files are compatible with the other
        members.
        """
        ...

    def note(self, note: Note) -> None:
        """Write to the log."""


class ControlSocket:
    """The heartbeat daemon's local socket, which converts client messages into events.

    If crmd or lrmd connects more than once, only its newest connection is used.
    """

    def __init__(self, shell: Shell) -> None:
        self._shell = shell
        self._visitors = UnprivilegedClients(shell.note)
        self._children: dict[ProcessName, unix_sockets.Connection] = {}
        self._open: dict[asyncio.Task[object], unix_sockets.Connection] = {}
        self._taking: set[asyncio.Task[None]] = set()
        self._stoppers: list[unix_sockets.Connection] = []
        """The clients that are waiting for the node to stop."""
        self._welcomed = False
        """Whether crmd has been sent `Welcome`. No other message may precede it."""

    def to_controller(self, message: HeartbeatToController) -> None:
        """Send a message to crmd if it is attached."""
        self._welcomed = self._welcomed or isinstance(message, Welcome)
        if self._welcomed:
            self._send("crmd", message)

    def to_executor(self, message: SupervisorToChild) -> None:
        """Send a message to lrmd if it is attached."""
        self._send("lrmd", message)

    def _send(self, process: ProcessName, message: HeartbeatToController) -> None:
        connection = self._children.get(process)
        if connection is not None:
            connection.send(_encode(message))

    async def serve(self, connection: unix_sockets.Connection) -> None:
        """Serve one client until it disconnects."""
        is_visitor = not may(connection.who, Privilege.STOP_NODE)
        if is_visitor and (refusal := self._visitors.admit(connection)):
            connection.send(_encode(NotPermitted(refusal)))
            return
        task = asyncio.current_task()
        assert task is not None
        self._open[task] = connection
        try:
            await self._dispatch_request(connection)
        finally:
            del self._open[task]
            if is_visitor:
                self._visitors.release(connection)

    async def close(self, left_running: tuple[str, ...]) -> None:
        """Close all connections, which signals to the clients that the daemon is exiting."""
        for connection in self._stoppers:
            connection.send(_encode(Stopped(left_running)))
        for connection in self._open.values():
            connection.close()
        if self._open:
            await asyncio.wait(list(self._open), timeout=CLOSE_S_MAX)

    async def _dispatch_request(self, connection: unix_sockets.Connection) -> None:
        frame = await connection.receive()
        if frame is None:
            return
        try:
            match _decode_first(frame):
                case Attach(process):
                    await self._serve_child(connection, process)
                case StatusQuery():
                    await self._serve_status(connection)
                case StopNode() as stop:
                    await self._serve_stop(connection, stop)
                case TakeFiles() as take:
                    if self._authorise(connection, Privilege.RELOAD, "reload this node's configuration"):
                        connection.send(_encode(await self._shell.reload(take)))
        except msgspec.MsgspecError as error:
            text = f"Received a malformed request from process {connection.peer.pid}: {str(error)[:200]!a}"
            self._visitors.warn(connection, "control.malformed", text)

    async def _serve_child(self, connection: unix_sockets.Connection, process: ProcessName) -> None:
        if not self._authorise(connection, Privilege.BE_DAEMON, f"connect as {process}"):
            return
        pid = connection.peer.pid  # trust the socket credentials, not the message
        earlier = self._children.get(process)
        self._children[process] = connection
        self._welcomed = self._welcomed and process != "crmd"
        if earlier is not None:
            earlier.close()
        self._shell.queue_event(ChildAttached(process, pid))
        try:
            while (frame := await connection.receive()) is not None:
                if self._children.get(process) is not connection:
                    return
                if process == "crmd":
                    self._on_controller_message(_decode_controller(frame))
                else:
                    self._shell.queue_event(ExecutorReported(_decode_executor(frame)))
        finally:
            if self._children.get(process) is connection:  # otherwise a newer connection replaced this one
                del self._children[process]
                self._welcomed = self._welcomed and process != "crmd"
                self._shell.queue_event(ChildDetached(process, pid))

    def _on_controller_message(self, message: ControllerMessage | TakeFiles) -> None:
        if not isinstance(message, TakeFiles):
            self._shell.queue_event(ControllerSaid(message))
            return
        task = asyncio.get_running_loop().create_task(self._reload_for_controller(message))
        self._taking.add(task)
        task.add_done_callback(self._taking.discard)

    async def _reload_for_controller(self, take: TakeFiles) -> None:
        self.to_controller(await self._shell.apply_files(take))

    async def _serve_status(self, connection: unix_sockets.Connection) -> None:
        """Answer status queries until the client disconnects or sends another kind of message."""
        while True:
            connection.send(_encode(self._shell.status()))
            frame = await connection.receive()
            if frame is None or not isinstance(_decode_first(frame), StatusQuery):
                return

    async def _serve_stop(self, connection: unix_sockets.Connection, stop: StopNode) -> None:
        """Begin stopping the node. The client receives its reply from `close`, when the daemon exits."""
        if not self._authorise(connection, Privilege.STOP_NODE, "stop this node"):
            return
        self._shell.queue_event(StopNodeAsked(stop.reason, stop.within_ms))
        self._stoppers.append(connection)
        try:
            while await connection.receive() is not None:
                pass
        finally:
            self._stoppers.remove(connection)

    def _authorise(self, connection: unix_sockets.Connection, privilege: Privilege, words: str) -> bool:
        """Return whether the client is authorised. If not, send it an error and log the denial."""
        if may(connection.who, privilege):
            return True
        text = f"only {describe_permitted_users(privilege)} may {words}"
        connection.send(_encode(NotPermitted(text)))
        pid, uid = connection.peer.pid, connection.peer.uid
        self._visitors.warn(connection, "control.refused", f"Process {pid} of user {uid}: {text}")
        return False
