"""Converts one node's log into a timeline. Each transition is summarised, and debugging detail is omitted."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from msgspec.structs import replace

from manage.state.history.log_entry import LogEntry
from manage.state.history.timeline import Happening, Kind, without_repetition
from manage.state.history.transition_summary import FAILURES, listed
from manage.state.history.transitions import LoggedRun

TEXT_MAX = 300
"""The maximum length of a log message that is quoted in the timeline."""
OPEN_MAX = 50
"""The number of recent transitions that are searched for the one to which a failure belongs."""
_SERIOUS = {"warning": "risk", "error": "wrong", "critical": "wrong"}
_DONE = {"create": "new:", "modify": "changed", "replace": "replaced", "delete": "removed", "move": "moved"}

EventRule = Callable[[LogEntry], Happening | None]


class TimelineBuilder:
    """Builds a timeline from one node's log entries, which must be added in chronological order."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._runs: dict[str, LoggedRun] = {}
        """The latest transition with each number. Numbering restarts with each new DC."""
        self._all_runs: list[LoggedRun] = []
        self._others: list[Happening] = []
        self._members: frozenset[str] | None = None

    def add_entry(self, entry: LogEntry) -> None:
        """Add the next log entry to the timeline."""
        number = entry.fields.get("transition", "")
        if entry.event == "transition.begins":
            self._runs[number] = LoggedRun(entry.number("transition"), entry.at)
            self._all_runs.append(self._runs[number])
        elif number in self._runs:
            self.update_transitions(entry)
        elif entry.event == "view.installed":
            self._view(entry)
        elif (found := _timeline_event(entry)) is not None:
            self.update_transitions(entry)
            self._others.append(found)

    def update_transitions(self, entry: LogEntry) -> None:
        """Update a transition in the timeline from a later log entry.

        Entries that belong to no known transition are ignored.
        """
        if entry.event in FAILURES:
            any(each.orders.record_failure(entry) for each in reversed(self._all_runs[-OPEN_MAX:]) if not each.over)
        run = self._runs.get(entry.fields.get("transition", ""))
        if run is not None:
            run.record(entry)

    @property
    def is_waiting(self) -> bool:
        """Whether any transition has begun but not yet ended."""
        return any(run.over is None for run in self._all_runs)

    def timeline(self) -> list[Happening]:
        """Return the timeline in chronological order."""
        runs = [self._transition(run) for run in self._all_runs]
        return without_repetition(sorted((*self._others, *runs), key=lambda one: one.at))

    def _transition(self, run: LoggedRun) -> Happening:
        return Happening(
            run.began, "transition", run.orders.summary() or "No resource was started or stopped",
            "risk" if run.undone or run.orders.failures else "", (self._node,), run.over, outcome=run.result,
            transition=f"{self._node}:{run.input_name}" if run.input_name else "",
            resources=run.orders.resources, nodes=run.orders.nodes,
        )  # fmt: skip

    def _view(self, entry: LogEntry) -> None:
        """Add timeline events for the nodes that joined or left cleanly in a membership change.

        Nodes that were lost unexpectedly are logged separately and are not handled here.
        """
        now = frozenset(_names(entry, "members"))
        before, self._members = self._members, now
        if before is None:
            text = f"Cluster members: {listed(sorted(now))}"
            self._others.append(Happening(entry.at, "node", text, "", (entry.node,), nodes=tuple(sorted(now))))
        for name in sorted(now - before) if before is not None else ():
            self._others.append(Happening(entry.at, "node", f"{name} has joined", "well", (entry.node,), nodes=(name,)))
        for name in _names(entry, "left"):
            self._others.append(Happening(entry.at, "node", f"{name} has left", "", (entry.node,), nodes=(name,)))


def _names(entry: LogEntry, name: str) -> list[str]:
    return [each for each in entry.fields.get(name, "").split(",") if each]


def _timeline_event(entry: LogEntry) -> Happening | None:
    """Convert a single log entry to a timeline event, or return None if it is not significant."""
    rule = _RULES.get(entry.event)
    if rule is not None:
        return rule(entry)
    level = _SERIOUS.get(entry.level)
    if level is None:
        return None
    is_pacemaker_result = not entry.event and "resource" in entry.fields
    if not (is_pacemaker_result or entry.event.startswith("result.") or entry.event in _FAILURES):
        return _as_written("trouble", level, entry)
    if (failed := entry.operation) is not None and "reason" in entry.fields:
        entry = replace(
            entry, text=f"{failed.task.capitalize()} of {failed.resource} on {failed.node} {entry.fields['reason']}"
        )
    return _as_written("failure", level, entry)


def _plain(kind: Kind, level: str = "") -> EventRule:
    """Return a function that converts a log entry to a timeline event of the given kind, using its message as
    the text.
    """
    return partial(_as_written, kind, level)


def _as_written(kind: Kind, level: str, entry: LogEntry) -> Happening:
    text = _capitalised(entry, entry.text.partition("\n")[0]) or "(an empty line)"
    return Happening(
        entry.at, kind, _shortened(text), level, (entry.node,),
        resources=tuple(_field(entry, "resource")), nodes=tuple(_field(entry, "node", "target", "peer", "dc")),
    )  # fmt: skip


def _capitalised(entry: LogEntry, text: str) -> str:
    """Capitalise the first word of a message, unless that word is a name."""
    word = text.partition(" ")[0].rstrip(":")
    is_name = not word.isalpha() or word in (entry.node, *entry.fields.values())
    return text if is_name else text[:1].upper() + text[1:]


def _lost(entry: LogEntry) -> Happening:
    name = entry.fields.get("peer", "a node")
    return Happening(entry.at, "node", f"{name} was lost", "wrong", (entry.node,), nodes=(name,))


def _elected(entry: LogEntry) -> Happening:
    name = entry.fields.get("dc", "a node")
    return Happening(entry.at, "node", f"{name} is DC", "", (entry.node,), nodes=(name,))


def _fenced(entry: LogEntry) -> Happening:
    level = "wrong" if entry.level == "error" else "risk"
    device, by = (entry.fields.get(name, "") for name in ("device", "by"))
    how = f"{f' by {device}' if device else ''}{f' from {by}' if by else ''}"
    found = _as_written("fencing", level, entry)
    return replace(found, text=found.text + how)


def _changed(entry: LogEntry) -> Happening | None:
    """Return the timeline event for a user's request, including the user and the program."""
    fields, is_refused = entry.fields, entry.event == "tool.refused"
    text = _cib_changes(entry) if "changes" in fields else fields.get("request", entry.text)
    if "intent" in fields:
        text = f"{fields['intent']} ({text})"
    if "reason" in fields:
        text += f": {fields['reason']}"
    version = ".".join(fields.get("version", "").split(".")[:2])
    return Happening(
        entry.at, "change", _shortened(f"Refused: {text}" if is_refused else text[:1].upper() + text[1:]),
        "risk" if is_refused else "", (entry.node,), user=fields.get("acts_for") or fields.get("user", ""),
        program=fields.get("program", ""), version=version,
    )  # fmt: skip


def _cib_changes(entry: LogEntry) -> str:
    """Describe the configuration changes in a log entry's `changes` field, whose items look like
    `delete:primitive:web`.
    """
    items = (change.split(":", 2) for change in _names(entry, "changes"))
    text = ", ".join(" ".join((_DONE.get(operation, operation), *element)).rstrip() for operation, *element in items)
    return f"{text}, and {more} more" if (more := entry.number("more")) else text


def _console_request(entry: LogEntry) -> Happening | None:
    """Return a timeline event for a web console request that did not succeed.

    A successful request needs no event, because the timeline already shows it as a configuration change.
    """
    fields = entry.fields
    if fields.get("outcome") in ("begun", "done"):
        return None
    return replace(_as_written("change", "risk", entry), user=fields.get("user", ""), program="console")


def _refused(entry: LogEntry) -> Happening:
    user, address = (entry.fields.get(name, "?") for name in ("user", "address"))
    return Happening(entry.at, "trouble", f"A login as {user} from {address} was refused", "risk", (entry.node,))


def _nothing(entry: LogEntry) -> None:
    """Ignore a log entry that duplicates another event."""


def _field(entry: LogEntry, *names: str) -> list[str]:
    return [entry.fields[name] for name in names if entry.fields.get(name)][:1]


def _shortened(text: str) -> str:
    return text if len(text) <= TEXT_MAX else f"{text[:TEXT_MAX]}…"


_FAILURES = ("operation.failed", "action.lost", "transition.action_failed", "agent.stuck", "self-stop.failed")
_RULES: dict[str, EventRule] = {
    "peer.lost": _lost,
    "peer.restarted": _plain("node", "risk"),
    "view.lost": _plain("node", "wrong"),
    "quorum.changed": _plain("node"),
    "dc.elected": _elected,
    "node.stopping": _plain("node"),
    "node.removed": _plain("node"),
    "remote.joined": _plain("node", "well"),
    "remote.found": _plain("node", "well"),
    "remote.sought": _plain("node", "risk"),
    "remote.lost": _plain("node", "wrong"),
    "remote.empty": _plain("node", "risk"),
    "process.died": _plain("trouble", "wrong"),
    "fence.asked": _plain("fencing", "risk"),
    "fence.done": _fenced,
    "fence.confirmed": _plain("fencing", "risk"),
    "tool.changed": _changed,
    "tool.refused": _changed,
    "tool.asked": _nothing,
    "console.did": _console_request,
    "console.refused": _refused,
    "cleanup": _nothing,
    "peer.suspected": _nothing,
    "link.silent": _plain("trouble", "risk"),
}


def build_timeline(
    node: str, entries: Iterable[LogEntry], following: Callable[[], Iterable[LogEntry]]
) -> list[Happening]:
    """Build a timeline from a node's log `entries`.

    If the entries end during a transition, the callback `following` supplies later log entries, from which the
    transition's outcome is read.
    """
    telling = TimelineBuilder(node)
    for entry in entries:
        telling.add_entry(entry)
    if telling.is_waiting:
        for entry in following():
            telling.update_transitions(entry)
            if not telling.is_waiting:
                break
    return telling.timeline()
