"""Agent runs that are not part of any resource's history: fencing actions and meta-data queries."""

from dataclasses import dataclass

from ipc.time_units import Milliseconds
from lrmd.agent_timeouts import ProcessRuns
from lrmd.events import AgentExited, AgentNotRun, Effect
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.messages import Operation, OperationStatus, Ran, RunOnce


@dataclass(slots=True)
class _Once:
    request: int
    """0 if the requesting controller has disconnected."""
    killed: bool = False


class OnceRuns:
    """Tracks one-off agent runs (`RunOnce`), such as fence agent calls.

    They need not come from a DC, and they bypass the resource queues so that fencing never waits for resource
    operations.
    """

    def __init__(self, runs: ProcessRuns) -> None:
        self._runs = runs
        self._once: dict[int, _Once] = {}

    def __len__(self) -> int:
        return len(self._once)

    def begin(self, message: RunOnce, now: Milliseconds) -> list[Effect]:
        """Start the requested agent run."""
        operation = Operation(
            "", message.agent, message.action, 0, message.timeout_ms, message.parameters, secrets_of=message.secrets_of
        )
        run_id, effects = self._runs.begin(0, operation, now)
        self._once[run_id] = _Once(message.request)
        return effects

    def kill(self, request: int, now: Milliseconds) -> list[Effect]:
        """Kill a one-off agent action (`RunOnce`) if it is still running.

        The controller gets its reply once the process has exited.
        """
        for run_id, once in self._once.items():
            if once.request == request and not once.killed:
                once.killed = True
                return self._runs.give_up(run_id, now)
        return []

    def disown(self) -> None:
        """Arrange for the results of all running one-off agent actions to be discarded, because the controller that
        requested them has disconnected.

        The agents keep running.
        """
        for once in self._once.values():
            once.request = 0

    def ended(self, event: AgentExited | AgentNotRun, outcome: ExecutionOutcome) -> Ran | None:
        """Return the reply to send to the controller for a finished one-off agent action (`RunOnce`).

        Return None if the process was not such an action, or if the controller that requested it has disconnected.
        """
        once = self._once.pop(event.run_id, None)
        if once is None or not once.request:
            return None
        output, errors = ("", event.reason) if isinstance(event, AgentNotRun) else (event.output, event.errors)
        status = OperationStatus.CANCELLED if once.killed else outcome.status
        return Ran(once.request, outcome.exit_code, status, output, errors, outcome.exec_ms)
