"""Serves requests from tools to list agents, read their meta-data and validate parameters.

Agents trust their parameters. For an unprivileged client, the agent therefore runs with the client's user and groups,
without capabilities and without access to stashed secrets. These requests bypass the executor's core.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace

from ipc.access.peer_credentials import Credentials
from ipc.access.permission_table import Privilege, may
from ipc.access.secret_files import MARK
from ipc.transport.unix_sockets import Connection
from lrmd.agent_finder import AgentFinder
from lrmd.agent_processes import METADATA_BYTES, OUTPUT_BYTES, ProcessEnd
from lrmd.agent_timeouts import DEFAULT_TIMEOUT_MS
from lrmd.classes.agent_class import AgentNotFound, ImmediateResult, Launch
from lrmd.messages import Agents, ExecutorToController, ListAgents, OcfExit, Operation, OperationStatus, Ran, RunOnce
from lrmd.wire import encode

TOOL_ACTIONS = frozenset({"meta-data", "validate-all"})
"""The agent actions that a tool may request."""
FIRST_QUERY_ID = 1 << 61
"""The first run id for tools' queries. Runs from here on are not recorded in the run directory."""
OPEN_MAX = 16
"""The maximum number of concurrent agents per unprivileged user."""
_OF_ROOT = ("HOME", "USER", "LOGNAME")
"""Environment variables that identify the daemon's user."""


@dataclass(frozen=True, slots=True)
class ToolRun:
    """An agent action that a command-line tool has asked the executor to run."""

    run_id: int
    launch: Launch
    output_bytes: int
    timeout_ms: int
    user: Credentials | None
    """The user to run the agent as, or None for the executor's user."""


@dataclass(slots=True)
class _PendingQuery:
    connection: Connection
    request: int
    user: Credentials | None
    stop_clock: Callable[[], None]


class ToolQueries:
    """Tracks the agent actions that the executor runs for command-line tools, and sends the tools the results.

    It uses two callbacks. `begin` starts an agent with a timeout and returns a function that cancels the timeout, or
    raises `OSError`. `kill` terminates an agent immediately. The executor reports each outcome by calling the method
    `ended`, `lost` or `overdue`.
    """

    def __init__(
        self,
        finder: AgentFinder,
        begin: Callable[[ToolRun], Callable[[], None]],
        kill: Callable[[int], None],
        *,
        may_change_user: bool,
    ) -> None:
        self._finder = finder
        self._begin = begin
        self._kill = kill
        self._may_change_user = may_change_user
        self._next = FIRST_QUERY_ID
        self._open: dict[int, _PendingQuery] = {}

    def list_agents(self, connection: Connection, message: ListAgents) -> None:
        """Reply with the installed agents."""
        _answer(connection, Agents(message.request, self._finder.find(message.standard, message.provider)))

    def run(self, connection: Connection, message: RunOnce) -> str:
        """Run an agent action for a tool. Return the reason if the request is rejected, or else an empty string."""
        user = None if may(connection.who, Privilege.ORDER) else connection.peer
        if user is not None and not self._may_change_user:
            return (
                "cannot run the agent as your user because the cluster daemons do not run as root. Run the "
                "agent directly"
            )
        if user is not None and self._open_of(user.uid) >= OPEN_MAX:
            return f"user {user.uid} already has {OPEN_MAX} agents running. Wait for one to finish, then retry"
        try:
            prepared = self._prepare(message, user)
            if isinstance(prepared, ImmediateResult):
                done = Ran(message.request, prepared.exit_code, OperationStatus.DONE, prepared.output, "", 0)
                _answer(connection, done)
                return ""
            run = self._run_of(message, prepared, user)
            self._open[run.run_id] = _PendingQuery(connection, message.request, user, self._begin(run))
        except AgentNotFound as error:
            _answer(connection, Ran(message.request, error.exit_code, error.status, "", str(error), 0))
        except OSError as error:
            _answer(connection, _failed(message.request, f"the agent could not be started: {error.strerror}"))
        return ""

    def _open_of(self, uid: int) -> int:
        return sum(1 for each in self._open.values() if each.user is not None and each.user.uid == uid)

    def _prepare(self, message: RunOnce, user: Credentials | None) -> Launch | ImmediateResult:
        hidden = [name for name, value in message.parameters.items() if value == MARK]
        if user is not None and hidden:
            reason = (
                f"the value of {hidden[0]} is a secret that only root may read. Specify the value, or retry as root"
            )
            raise AgentNotFound(message.agent, reason, OcfExit.PERMISSION)
        operation = Operation(
            "", message.agent, message.action, 0, message.timeout_ms, message.parameters, secrets_of=message.secrets_of
        )
        return self._finder.prepare(operation)

    def _run_of(self, message: RunOnce, launch: Launch, user: Credentials | None) -> ToolRun:
        run_id = self._next
        self._next += 1
        if user is not None:
            environment = {name: value for name, value in launch.environment.items() if name not in _OF_ROOT}
            launch = replace(launch, environment=environment)
        size = METADATA_BYTES if message.action == "meta-data" else OUTPUT_BYTES
        return ToolRun(run_id, launch, size, message.timeout_ms or DEFAULT_TIMEOUT_MS, user)

    def ended(self, end: ProcessEnd) -> None:
        """Send a finished agent's result to the tool that requested it."""
        question = self._pop(end.run_id)
        if question is None:
            return
        errors, exit_code, status = end.errors, end.exit_code, OperationStatus.DONE
        if end.signal:
            errors, exit_code = f"{errors}the agent was killed by signal {end.signal}\n", OcfExit.GENERIC
            status = OperationStatus.ERROR
        elif exit_code == OcfExit.UNKNOWN:
            exit_code = OcfExit.GENERIC
        if exit_code and question.user is not None:
            errors += f"(the agent ran as user {question.user.uid}; if it needs more privileges, retry as root)\n"
        _answer(question.connection, Ran(question.request, exit_code, status, end.output, errors, end.exec_ms))

    def lost(self, run_id: int, reason: str) -> None:
        """Report to the tool that the agent's result is unavailable."""
        question = self._pop(run_id)
        if question is not None:
            _answer(question.connection, _failed(question.request, reason))

    def overdue(self, run_id: int) -> None:
        """Kill an agent that exceeded the tool's timeout, and report the timeout."""
        question = self._pop(run_id)
        if question is not None:
            self._kill(run_id)
            reason = "the agent timed out"
            _answer(question.connection, _failed(question.request, reason, OperationStatus.TIMEOUT))

    def disconnected(self, connection: Connection) -> None:
        """Kill the agent processes that were started for a command-line tool, because that tool has disconnected."""
        for run_id in [run_id for run_id, question in self._open.items() if question.connection is connection]:
            self._pop(run_id)
            self._kill(run_id)

    def _pop(self, run_id: int) -> _PendingQuery | None:
        question = self._open.pop(run_id, None)
        if question is not None:
            question.stop_clock()
        return question


def _failed(request: int, reason: str, status: OperationStatus = OperationStatus.ERROR) -> Ran:
    return Ran(request, OcfExit.GENERIC, status, "", reason, 0)


def _answer(connection: Connection, message: ExecutorToController) -> None:
    connection.send(encode(message))
