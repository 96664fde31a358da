"""Serves the connections to the executor's socket: one controller, and any number of read-only tools.

Permissions depend on the socket credentials (`ipc.access.permission_table`), not on the name that a client sends.
"""

from collections.abc import Callable
from typing import Protocol

from ipc.access.permission_table import Privilege, describe_permitted_users, may
from ipc.log.record import Note
from ipc.transport.client_limits import UnprivilegedClients
from ipc.transport.unix_sockets import Connection
from lrmd.agent_queries import TOOL_ACTIONS, ToolQueries
from lrmd.messages import ControllerToExecutor, ExecutorToController, Finished, Hello, ListAgents, Refused, RunOnce
from lrmd.systemd import start_permits
from lrmd.wire import MalformedExecutorMessage, decode_from_controller, encode

CONTROLLER = "crmd"


class ControllerChanged(Protocol):
    """A callback for when the controller connects to the executor or disconnects."""

    def __call__(self, *, connected: bool) -> None: ...


class ExecutorClients:
    """Routes the messages of the executor's clients.

    The newest privileged connection that sends `Hello("crmd")` is the controller. All other clients are command-line
    tools. Their requests go to the `questions` handler and never reach the executor's state machine.
    """

    def __init__(
        self,
        on_message: Callable[[ControllerToExecutor], None],
        on_controller: ControllerChanged,
        questions: ToolQueries,
        log: Callable[[Note], None],
    ) -> None:
        self._on_message = on_message
        self._on_controller = on_controller
        self._questions = questions
        self._visitors = UnprivilegedClients(log)
        self._controller: Connection | None = None

    async def serve(self, connection: Connection) -> None:
        """Serve one connection until it ends."""
        if may(connection.who, Privilege.ORDER):
            await self._read_messages(connection)
        elif refusal := self._visitors.admit(connection):
            connection.send(encode(Refused(0, refusal)))
        else:
            try:
                await self._read_messages(connection)
            finally:
                self._visitors.release(connection)

    async def _read_messages(self, connection: Connection) -> None:
        told = False
        try:
            while (payload := await connection.receive()) is not None:
                try:
                    message = decode_from_controller(payload)
                except MalformedExecutorMessage:
                    break  # The client does not use this protocol. Nothing was changed.
                refusal = self._dispatch(connection, message)
                if refusal:
                    connection.send(encode(Refused(getattr(message, "request", 0), refusal)))
                    if not told:  # Log only once per connection.
                        self._log_rejection(connection, message, refusal)
                    told = True
        finally:
            self._gone(connection)

    def report(self, message: ExecutorToController) -> None:
        """Send a message to the controller."""
        if isinstance(message, Finished):
            start_permits.after_operation(message)
        if self._controller is not None:
            self._controller.send(encode(message))

    def _dispatch(self, connection: Connection, message: ControllerToExecutor) -> str:
        """Route a message to its handler. Return the reason if it is rejected, or else an empty string."""
        if connection is self._controller:
            self._on_message(message)  # A repeated Hello returns the table and leaves operations running.
            return ""
        match message:
            case Hello(client=name) if name != CONTROLLER:
                return ""
            case Hello() if may(connection.who, Privilege.ORDER):
                self._attach(connection, message)
                return ""
            case RunOnce(action=action) if action in TOOL_ACTIONS and may(connection.who, Privilege.ASK_AGENTS):
                return self._questions.run(connection, message)
            case ListAgents() if may(connection.who, Privilege.ASK_AGENTS):
                self._questions.list_agents(connection, message)
                return ""
        return (
            "only the controller may request operations, and only "
            f"{describe_permitted_users(Privilege.ORDER)} may act as controller. "
            "Other clients may list agents and run meta-data and validate-all"
        )

    def _attach(self, connection: Connection, greeting: Hello) -> None:
        old, self._controller = self._controller, connection
        if old is not None:
            old.close()
        self._on_controller(connected=True)
        self._on_message(greeting)

    def _log_rejection(self, connection: Connection, message: ControllerToExecutor, refusal: str) -> None:
        pid, uid, what = connection.peer.pid, connection.peer.uid, type(message).__name__
        text = f"Rejected a {what} request from process {pid} of user {uid}: {refusal}"
        self._visitors.warn(connection, "client.refused", text)

    def _gone(self, connection: Connection) -> None:
        self._questions.disconnected(connection)
        if connection is self._controller:
            self._controller = None
            self._on_controller(connected=False)
