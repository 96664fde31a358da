"""Matches saved scheduler inputs with the logged start, end and outcome of their transitions."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct, field

from ipc.text.integer_parsing import is_number
from manage.common.compression import plain_name
from manage.common.durations import human_duration
from manage.state.history.log_entry import LogEntry
from manage.state.history.scheduler_inputs import SavedInput
from manage.state.history.transition_summary import FAILURES, NAMED_MAX, TransitionActions


class LoggedRun(Struct):
    """A transition as recorded in the controller's log.

    `number` is the transition number. In logs from earlier releases, it is not the same as the number of the scheduler
    input file.
    """

    number: int
    began: float
    over: float | None = None
    outcome: str = ""
    """`complete`, `incomplete` or `aborted`; empty until the transition ends."""
    undone: int = 0
    """The number of actions that were not run."""
    orders: TransitionActions = field(default_factory=TransitionActions)
    abort_reason: str = ""
    input_name: str = ""

    def record(self, entry: LogEntry) -> None:
        """Record a log event that carries the number of this transition."""
        if entry.event == "pengine.input":
            self.input_name = plain_name(entry.fields.get("file", ""))
        elif entry.event == "transition.over" and self.over is None:
            self.over, self.undone = entry.at, entry.number("unfinished")
            self.outcome, self.abort_reason = entry.fields.get("outcome", ""), entry.fields.get("reason", "")
        else:
            self.orders.record(entry)

    @property
    def result(self) -> str:
        """Describe how the transition ended."""
        if self.over is None:
            return "its outcome is not in the log"
        outcome = f"{self.outcome}: {self.abort_reason}" if self.abort_reason else self.outcome
        left = f", {self.undone} {'actions were' if self.undone > 1 else 'action was'} not run" if self.undone else ""
        return f"{'failed' if self.orders.failures else outcome}{left}"


class PastTransition(Struct, frozen=True):
    """A saved scheduler input, together with the logged result of its transition if the log contains one."""

    kept: SavedInput
    run: LoggedRun | None

    @property
    def label(self) -> str:
        """The duration and outcome of the transition, for display."""
        if self.run is None:
            return "not in the log"
        if self.run.over is None:
            return "still running, or its outcome is not in the log"
        return f"{human_duration(self.run.over - self.run.began)}, {self.run.result}"

    def describe(self, plans: str) -> str:
        """Return a one-line description of the transition, given the text `plans` that lists its planned actions.

        If the transition completed, that text is returned unchanged. Otherwise any failures come first, followed by
        `the plan was: ...`.
        """
        failures = self.run.orders.failures if self.run is not None else []
        if not failures and (self.run is None or not self.run.undone):
            return plans
        return "; ".join((*(each[:1].lower() + each[1:] for each in failures[:NAMED_MAX]), f"the plan was: {plans}"))


def runs_in(entries: Iterable[LogEntry]) -> dict[tuple[str, str], LoggedRun]:
    """Return the transitions in the log entries, keyed by node and input file name."""
    running: dict[tuple[str, str], LoggedRun] = {}
    unfinished: dict[tuple[str, str], LoggedRun] = {}
    found: dict[tuple[str, str], LoggedRun] = {}
    for entry in entries:
        if entry.event in FAILURES:
            runs = (run for (node, _), run in reversed(unfinished.items()) if node == entry.node)
            any(run.orders.record_failure(entry) for run in runs)
        number = entry.fields.get("transition", "")
        if not is_number(number):
            continue
        key = entry.node, number
        if entry.event == "transition.begins":
            running[key] = unfinished[key] = LoggedRun(int(number), entry.at)
        elif (run := running.get(key)) is not None:
            run.record(entry)
            if run.over is not None:
                unfinished.pop(key, None)
            if run.input_name:
                found[entry.node, run.input_name] = run
    return found
