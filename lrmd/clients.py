"""Serves the connections to the executor's socket: one controller, and any number of read-only tools.

Permissions depend on the socket credentials (`ipc.permissions`), not on the name that a client sends.
"""

from collections.abc import Callable
from typing import Protocol

from ipc.note import Note
from ipc.permissions import Deed, may, those_who_may
from ipc.unix import Connection
from ipc.unprivileged_clients import UnprivilegedClients
from lrmd.agent_queries import TOOL_ACTIONS, ToolQuestions
from lrmd.messages import ControllerToExecutor, ExecutorToController, Hello, ListAgents, Refused, RunOnce
from lrmd.wire import MalformedExecutorMessage, decode_from_controller, encode

CONTROLLER = "crmd"


class ControllerChanged(Protocol):
    """Called when a controller attached or left."""

    def __call__(self, *, connected: bool) -> None: ...


class ExecutorClients:
    """Routes client messages. The newest privileged connection that sends `Hello("crmd")` is the controller.

    All other clients are tools, whose requests go to `questions` and never reach the core.
    """

    def __init__(
        self,
        on_message: Callable[[ControllerToExecutor], None],
        on_controller: ControllerChanged,
        questions: ToolQuestions,
        log: Callable[[Note], None],
    ) -> None:
        self._on_message = on_message
        self._on_controller = on_controller
        self._questions = questions
        self._visitors = UnprivilegedClients(log)
        self._controller: Connection | None = None

    async def serve(self, connection: Connection) -> None:
        """Serve one connection until it ends."""
        if may(connection.who, Deed.ORDER):
            await self._converse(connection)
        elif refusal := self._visitors.come(connection):
            connection.send(encode(Refused(0, refusal)))
        else:
            try:
                await self._converse(connection)
            finally:
                self._visitors.go(connection)

    async def _converse(self, connection: Connection) -> None:
        told = False
        try:
            while (payload := await connection.receive()) is not None:
                try:
                    message = decode_from_controller(payload)
                except MalformedExecutorMessage:
                    break  # The client does not use this protocol. Nothing was changed.
                refusal = self._said(connection, message)
                if refusal:
                    connection.send(encode(Refused(getattr(message, "request", 0), refusal)))
                    if not told:  # Log only once per connection.
                        self._note(connection, message, refusal)
                    told = True
        finally:
            self._gone(connection)

    def report(self, message: ExecutorToController) -> None:
        """Send to the controller."""
        if self._controller is not None:
            self._controller.send(encode(message))

    def _said(self, connection: Connection, message: ControllerToExecutor) -> str:
        """Route a message to its handler. Return the reason if it is rejected, or else an empty string."""
        if connection is self._controller:
            self._on_message(message)  # A repeated Hello returns the table and leaves operations running.
            return ""
        match message:
            case Hello(client=name) if name != CONTROLLER:
                return ""
            case Hello() if may(connection.who, Deed.ORDER):
                self._attach(connection, message)
                return ""
            case RunOnce(action=action) if action in TOOL_ACTIONS and may(connection.who, Deed.ASK_AGENTS):
                return self._questions.run(connection, message)
            case ListAgents() if may(connection.who, Deed.ASK_AGENTS):
                self._questions.list_agents(connection, message)
                return ""
        return (
            f"only the controller may request operations, and only {those_who_may(Deed.ORDER)} may act as controller. "
            "Other clients may list agents and run meta-data and validate-all"
        )

    def _attach(self, connection: Connection, greeting: Hello) -> None:
        old, self._controller = self._controller, connection
        if old is not None:
            old.close()
        self._on_controller(connected=True)
        self._on_message(greeting)

    def _note(self, connection: Connection, message: ControllerToExecutor, refusal: str) -> None:
        pid, uid, what = connection.peer.pid, connection.peer.uid, type(message).__name__
        text = f"Rejected a {what} request from process {pid} of user {uid}: {refusal}"
        self._visitors.tell(connection, "client.refused", text)

    def _gone(self, connection: Connection) -> None:
        self._questions.gone(connection)
        if connection is self._controller:
            self._controller = None
            self._on_controller(connected=False)
