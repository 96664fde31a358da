"""Schedule the `status` queries with which this node watches the power of other nodes."""

from collections.abc import Collection
from dataclasses import dataclass

from ipc.time_units import Milliseconds
from ipc.timers import SetTimer
from stonith.agent_call_queue import DeviceRun, DeviceRuns
from stonith.device import DEFAULT_QUERY_TIMEOUT_MS, Device, QueryAction
from stonith.device_registry import DeviceRegistry
from stonith.events import FencerEffect
from stonith.power_answers import SILENCE_PAUSE_MS

POLL_TIMER = "fence:poll:0"
INTERVAL_MS = 60_000
_RECHECK_MS = 10_000
"""The pause after an "off" about a member, and after the first failure of a device."""
_FAILED_PAUSE_MS = 2000
"""The pause after a failed query about a silent node."""
_CONCURRENT_MAX = 8


@dataclass(slots=True)
class _Poll:
    """The state of the queries to one device about one node."""

    due: Milliseconds
    is_urgent: bool
    run: int = 0
    """The number of the pending agent run, or 0."""
    is_listed: bool = False
    """Whether the device's `list` action has left open that it can fence the node."""
    has_failed: bool = False


class PowerPolls:
    """Runs the wanted queries through the fencer's queue, and kills those that are no longer wanted."""

    def __init__(self, registry: DeviceRegistry, runs: DeviceRuns, out: list[FencerEffect]) -> None:
        self._registry = registry
        self._runs = runs
        self._out = out
        self._polls: dict[tuple[str, str], _Poll] = {}
        self._timer_at: Milliseconds | None = None

    def restart(self) -> None:
        """Kill the running queries, and schedule all queries again as if they were new."""
        while self._polls:
            self._cancel(self._polls.popitem()[1])

    def advance(
        self,
        wanted: list[tuple[Device, str]],
        silent: Collection[str],
        blocked: Collection[str],
        first_at: Milliseconds,
        now: Milliseconds,
    ) -> list[tuple[Device, str]]:
        """Start the queries that are due, and return the new ones about silent nodes.

        `wanted` has each device and target to query. While a node is silent, no other node is queried. The devices in
        `blocked` are needed for fencing. A routine query that is new waits until `first_at`.
        """
        before, self._polls = self._polls, {}
        begun = []
        for device, target in wanted:
            is_urgent = target in silent
            known = before.get((device.id, target))
            if known is not None and known.is_urgent == is_urgent:
                poll = before.pop((device.id, target))
            else:
                poll = _Poll(now if is_urgent else first_at, is_urgent, is_listed=known is not None and known.is_listed)
                begun += [(device, target)] if is_urgent and device.id not in blocked else []
            self._polls[device.id, target] = poll
        for poll in before.values():
            self._cancel(poll)
        allowed = []
        for device, target in wanted:
            poll = self._polls[device.id, target]
            if device.id in blocked or (silent and not poll.is_urgent):
                self._cancel(poll)
            else:
                allowed.append((device, target, poll))
        self._start_due(allowed, now)
        return begun

    def _start_due(self, allowed: list[tuple[Device, str, _Poll]], now: Milliseconds) -> None:
        idle = sorted((each for each in allowed if not each[2].run), key=lambda each: each[2].due)
        places = _CONCURRENT_MAX - (len(allowed) - len(idle))
        for device, target, poll in idle[:places]:
            if poll.due <= now:
                self._start(device, target, poll)
        at = next((poll.due for _, _, poll in idle if poll.due > now), None)
        if at is not None and at != self._timer_at:
            self._timer_at = at
            self._out.append(SetTimer(POLL_TIMER, at))

    def _start(self, device: Device, target: str, poll: _Poll) -> None:
        needs_list = not poll.is_listed and self._registry.check(device) == "dynamic-list"
        action: QueryAction = "list" if needs_list else "status"
        parameters = self._registry.parameters(device, action, None if needs_list else target)
        timeout_ms = device.timeout_ms(action, DEFAULT_QUERY_TIMEOUT_MS)
        poll.run = self._runs.begin(0, "poll", device, action, parameters, timeout_ms)

    def _cancel(self, poll: _Poll) -> None:
        self._out += self._runs.cancel(poll.run)
        poll.run = 0

    def ended(self, run: DeviceRun, exit_code: int | None, output: str, now: Milliseconds) -> None:
        """Schedule the query that follows a finished one."""
        target, poll = next((key[1], poll) for key, poll in self._polls.items() if poll.run == run.number)
        poll.run = 0
        if run.action == "list":
            poll.is_listed = self._registry.reaches_by_list(run.device, target, exit_code, output) is not False
            poll.due = now if poll.is_listed else Milliseconds(now + INTERVAL_MS)
            return
        has_failed = not self._registry.reaches_by_status(exit_code)
        if poll.is_urgent:
            pause_ms = _FAILED_PAUSE_MS if has_failed else SILENCE_PAUSE_MS
        else:
            pause_ms = INTERVAL_MS if exit_code == 0 or (has_failed and poll.has_failed) else _RECHECK_MS
        poll.has_failed = has_failed
        poll.due = Milliseconds(now + pause_ms)
