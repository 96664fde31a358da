"""Queue and track the fencer's agent calls."""

from dataclasses import dataclass
from typing import Literal

from ipc.text.fence_agent_errors import fence_agent_error
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer
from stonith.device import AgentAction, Device
from stonith.events import KillAgent, RunAgent

GUARD_MS = 5_000
"""The extra wait beyond an agent's timeout, after which its result is considered lost."""

RunEffect = RunAgent | KillAgent | SetTimer | CancelTimer
Purpose = Literal["metadata", "query", "poll", "race", "own slot", "act", "follow"]


@dataclass(slots=True)
class DeviceRun:
    """A fence agent call that is running or waiting for its device to become free."""

    number: int
    purpose: Purpose
    device: Device
    action: AgentAction
    job: int
    """The job that the call belongs to, or 0 for a shared metadata call or a poll."""
    order: RunAgent
    started: Milliseconds | None = None
    """The start time, or None while the call is queued."""

    @property
    def target(self) -> str:
        """The node that the call is about, or an empty string."""
        return self.order.parameters.get("nodename", "")

    def took_ms(self, now: Milliseconds) -> int:
        """Return the call's run time, excluding time in the queue."""
        return now - self.started if self.started is not None else 0


class DeviceRuns:
    """A queue of fence agent calls, each identified by a run number.

    Calls are queued per device, because most devices reject or mishandle concurrent sessions. A result that arrives
    after its call has ended is ignored.
    """

    def __init__(self) -> None:
        self._runs: dict[int, DeviceRun] = {}
        self._last = 0

    def begin(
        self,
        job: int,
        purpose: Purpose,
        device: Device,
        action: AgentAction,
        parameters: dict[str, str],
        timeout_ms: int,
    ) -> int:
        """Queue an agent call and return its run number."""
        self._last += 1
        order = RunAgent(self._last, device.id, device.agent, device.command(action), parameters, timeout_ms)
        self._runs[self._last] = DeviceRun(self._last, purpose, device, action, job, order)
        return self._last

    def start(self, now: Milliseconds) -> tuple[list[DeviceRun], list[RunEffect]]:
        """Start the queued calls whose devices are free, giving fencing actions priority over queries."""
        started: list[DeviceRun] = []
        effects: list[RunEffect] = []
        waiting = [run for run in self._runs.values() if run.started is None]
        for run in sorted(waiting, key=lambda run: run.purpose != "act"):
            if run.purpose == "metadata" or self._has_place(run.device):
                run.started = now
                guard = SetTimer(_guard(run.number), Milliseconds(now + run.order.timeout_ms + GUARD_MS))
                started.append(run)
                effects += [run.order, guard]
        return started, effects

    def _has_place(self, device: Device) -> bool:
        """Return whether a fence device can take another call under `pcmk_action_limit`.

        Metadata calls do not count.
        """
        limit = device.action_limit
        busy = [
            run
            for run in self._runs.values()
            if run.device.id == device.id and run.started is not None and run.purpose != "metadata"
        ]
        return limit is None or len(busy) < limit

    def metadata_run(self, agent: str) -> int | None:
        """Return the number of the pending metadata call for an agent, or None."""
        return next((n for n, r in self._runs.items() if r.purpose == "metadata" and r.device.agent == agent), None)

    def end(self, number: int) -> tuple[DeviceRun | None, list[RunEffect]]:
        """Remove a finished fence agent call from the queue. Return the call and the instructions to cancel its timeout
        timer.

        The returned call is None if it had already been abandoned.
        """
        run = self._runs.pop(number, None)
        return run, [CancelTimer(_guard(number))] if run is not None else []

    def expire(self, number: int) -> tuple[DeviceRun | None, list[RunEffect]]:
        """Abandon a call whose result did not arrive in time."""
        run = self._runs.pop(number, None)
        return run, [KillAgent(number)] if run is not None else []

    def started(self) -> list[int]:
        """The run numbers of the fence agent calls that are running, oldest first."""
        return [run.number for run in self._runs.values() if run.started is not None]

    def kill(self, job: int) -> list[RunEffect]:
        """Cancel all running and queued calls of a job."""
        numbers = [run.number for run in self._runs.values() if run.job == job]
        return [effect for number in numbers for effect in self.cancel(number)]

    def cancel(self, number: int) -> list[RunEffect]:
        """Cancel a call if it is running or queued."""
        run = self._runs.pop(number, None)
        return [] if run is None or run.started is None else [CancelTimer(_guard(number)), KillAgent(number)]


def describe_end(exit_code: int | None, output: str) -> str:
    """Describe a failed agent call by its error output and exit code."""
    said = fence_agent_error(output)
    if exit_code is None:
        return said or "the agent did not complete"
    ended = f"exit code {exit_code}"
    return f"{said} ({ended})" if said else ended


def _guard(number: int) -> str:
    return f"fence:run:{number}"
