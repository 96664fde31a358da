"""The agents that are running for the fencer, and how they ended."""

from dataclasses import dataclass
from typing import Literal

from ipc.complaint import complaint
from ipc.timers import CancelTimer, SetTimer
from ipc.units import Milliseconds
from stonith.device import AgentAction, Device
from stonith.events import KillAgent, RunAgent

GUARD_MS = 5_000
"""How much longer than an agent's timeout its answer is waited for; then the executor is taken to have lost it."""

RunEffect = RunAgent | KillAgent | SetTimer | CancelTimer
Purpose = Literal["metadata", "query", "look", "act"]


@dataclass(slots=True)
class DeviceRun:
    """An agent that is running, or waits until its device has a free place."""

    number: int
    purpose: Purpose
    device: Device
    action: AgentAction
    job: int
    """For whom; 0: for everybody (metadata)."""
    order: RunAgent
    started: Milliseconds | None = None
    """None while it waits."""

    def took_ms(self, now: Milliseconds) -> int:
        """How long it has been running; what it waited before does not count."""
        return now - self.started if self.started is not None else 0


class DeviceRuns:
    """Owns the numbers of runs: each is answered, lost or killed once, and an answer to any other means nothing.

    What is begun waits for its turn on its device: most take one session at a time, and refuse or mix up a second.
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
        """Have an agent run as soon as its device has a free place; the number of the run."""
        self._last += 1
        order = RunAgent(self._last, device.id, device.agent, device.command(action), parameters, timeout_ms)
        self._runs[self._last] = DeviceRun(self._last, purpose, device, action, job, order)
        return self._last

    def start(self, now: Milliseconds) -> tuple[list[DeviceRun], list[RunEffect]]:
        """Start what has waited and may run now: first what fences, then what asks."""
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
        """Whether the device takes one action more; to ask an agent for its metadata is none."""
        limit = device.action_limit
        busy = [
            run
            for run in self._runs.values()
            if run.device.id == device.id and run.started is not None and run.purpose != "metadata"
        ]
        return limit is None or len(busy) < limit

    def metadata_run(self, agent: str) -> int | None:
        """The run that asks this agent for its metadata, if there is one."""
        return next((n for n, r in self._runs.items() if r.purpose == "metadata" and r.device.agent == agent), None)

    def end(self, number: int) -> tuple[DeviceRun | None, list[RunEffect]]:
        """A run was answered; None if nobody waits for it any more."""
        run = self._runs.pop(number, None)
        return run, [CancelTimer(_guard(number))] if run is not None else []

    def expire(self, number: int) -> tuple[DeviceRun | None, list[RunEffect]]:
        """A run's guard fired: it is given up."""
        run = self._runs.pop(number, None)
        return run, [KillAgent(number)] if run is not None else []

    def started(self) -> list[int]:
        """The numbers of the agents that are running, oldest first."""
        return [run.number for run in self._runs.values() if run.started is not None]

    def kill(self, job: int) -> list[RunEffect]:
        """Give up everything that runs or waits for a job."""
        effects: list[RunEffect] = []
        for number, run in list(self._runs.items()):
            if run.job == job:
                del self._runs[number]
                if run.started is not None:
                    effects += [CancelTimer(_guard(number)), KillAgent(number)]
        return effects


def describe_end(exit_code: int | None, output: str) -> str:
    """Why a run failed, in few words: what the agent complained of, and its exit code."""
    said = complaint(output)
    if exit_code is None:
        return said or "it did not end by itself"
    ended = f"exit code {exit_code}"
    return f"{said} ({ended})" if said else ended


def _guard(number: int) -> str:
    return f"fence:run:{number}"
