"""Remember how the fence devices have answered `status`, in particular about silent and lost nodes."""

from collections import deque
from dataclasses import dataclass

from ipc.time_units import Milliseconds
from stonith.device import Device
from stonith.messages import PowerState

SILENCE_PAUSE_MS = 700
"""The pause between a device's answer about a silent node and the next query."""
_REPEATED_MS = 500
"""The minimum time between two "off" answers that count as separate observations."""
_PROMPT_MS = 1500
"""The time within which a reachable device answers, in addition to twice its usual time."""
_DURATIONS = 10


@dataclass(slots=True)
class _Series:
    """One device's answers about a node since that node fell silent."""

    state: PowerState
    at: Milliseconds
    took_ms: int = 0
    answering_since: Milliseconds | None = None
    off_since: Milliseconds | None = None

    def is_fresh(self, now: Milliseconds) -> bool:
        """Return whether the next answer is not overdue yet."""
        return now - self.at <= SILENCE_PAUSE_MS + _PROMPT_MS + 2 * self.took_ms


class PowerAnswers:
    """The answers that this node or another member has received during each target's current silence."""

    def __init__(self) -> None:
        self._series: dict[str, dict[str, _Series]] = {}
        """The series by target and device."""
        self._durations: dict[str, deque[int]] = {}

    def record(self, device: str, target: str, state: PowerState, took_ms: int, now: Milliseconds) -> None:
        """Record a query about a silent or lost node, or its result."""
        by_device = self._series.setdefault(target, {})
        last = by_device.get(device)
        if state is PowerState.ASKED and last is not None:
            return
        series = by_device[device] = _Series(state, now, took_ms)
        if state.is_answer:
            series.answering_since = now
            series.off_since = now if state is PowerState.OFF else None
        if state.is_answer and last is not None and last.state.is_answer and last.is_fresh(now):
            series.answering_since = last.answering_since
        if state is PowerState.OFF and last is not None and last.state is PowerState.OFF:
            series.off_since = last.off_since

    def record_duration(self, device: str, took_ms: int) -> None:
        """Record how long a successful query on this node took."""
        self._durations.setdefault(device, deque(maxlen=_DURATIONS)).append(took_ms)

    def forget_target(self, target: str) -> None:
        """Discard the answers about a node whose silence has ended."""
        self._series.pop(target, None)

    def forget_device(self, device: str) -> None:
        """Discard the answers of a device that was changed or removed."""
        self._durations.pop(device, None)
        for by_device in self._series.values():
            by_device.pop(device, None)

    def status_ms(self, device: Device) -> int | None:
        """Return the longest of the device's recent `status` times on this node, ignoring a single outlier."""
        durations = sorted(self._durations.get(device.id, ()))
        return durations[-2 if len(durations) > 2 else -1] if durations else None

    def answering_since(self, device: Device, target: str, now: Milliseconds) -> Milliseconds | None:
        """Return the time of the first answer in the device's unbroken series of answers about `target`.

        Return None if there was no query, or if the last one failed or is overdue.
        """
        series = self._find(device, target)
        return series.answering_since if series is not None and series.is_fresh(now) else None

    def is_off(self, device: Device, target: str, now: Milliseconds) -> bool:
        """Return whether the device has just reported `target` as off."""
        series = self._find(device, target)
        return series is not None and series.state is PowerState.OFF and series.is_fresh(now)

    def is_on(self, device: Device, target: str, now: Milliseconds) -> bool:
        """Return whether the device has just reported `target` as on."""
        series = self._find(device, target)
        return series is not None and series.state is PowerState.ON and series.is_fresh(now)

    def is_repeatedly_off(self, device: Device, target: str) -> bool:
        """Return whether the device's last two answers about `target` were both "off"."""
        series = self._find(device, target)
        return series is not None and series.off_since is not None and series.at - series.off_since >= _REPEATED_MS

    def is_unanswered(self, device: Device, target: str, now: Milliseconds) -> bool:
        """Return whether the device has not answered since `target` fell silent, or has failed its last query."""
        series = self._find(device, target)
        if series is None or series.state.is_answer:
            return False
        return series.state is PowerState.FAILED or now - series.at >= _PROMPT_MS

    def _find(self, device: Device, target: str) -> _Series | None:
        return self._series.get(target, {}).get(device.id)
