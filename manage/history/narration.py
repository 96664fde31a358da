"""The log of one node told as what happened: orders become deeds, and what only developers look for is left out."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from msgspec.structs import replace

from manage.history.log_entry import LogEntry
from manage.history.timeline import Happening, Kind, without_repetition
from manage.history.transition_words import FAILURES, listed
from manage.history.transitions import LoggedRun

TEXT_MAX = 300
"""Characters of a sentence that somebody else wrote; the log has all."""
OPEN_MAX = 50
"""Among so many of the last transitions the one is looked for that a failure belongs to."""
_SERIOUS = {"warning": "risk", "error": "wrong", "critical": "wrong"}
_DONE = {"create": "new:", "modify": "changed", "replace": "replaced", "delete": "removed", "move": "moved"}

Told = Callable[[LogEntry], Happening | None]


class Telling:
    """Takes the entries of one node in the order of time."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._runs: dict[str, LoggedRun] = {}
        """By the number of the DC's transition; it begins again with each DC."""
        self._all_runs: list[LoggedRun] = []
        self._others: list[Happening] = []
        self._members: frozenset[str] | None = None

    def take(self, entry: LogEntry) -> None:
        """One more."""
        number = entry.fields.get("transition", "")
        if entry.event == "transition.begins":
            self._runs[number] = LoggedRun(entry.number("transition"), entry.at)
            self._all_runs.append(self._runs[number])
        elif number in self._runs:
            self.end(entry)
        elif entry.event == "view.installed":
            self._view(entry)
        elif (found := _happening(entry)) is not None:
            self.end(entry)
            self._others.append(found)

    def end(self, entry: LogEntry) -> None:
        """What belongs to a transition that was taken before; all else counts for nothing."""
        if entry.event in FAILURES:
            any(each.orders.take_failure(entry) for each in reversed(self._all_runs[-OPEN_MAX:]) if not each.over)
        run = self._runs.get(entry.fields.get("transition", ""))
        if run is not None:
            run.take(entry)

    @property
    def is_waiting(self) -> bool:
        """Whether the end of a transition is still to come."""
        return any(run.over is None for run in self._all_runs)

    def told(self) -> list[Happening]:
        """All of it by time."""
        runs = [self._transition(run) for run in self._all_runs]
        return without_repetition(sorted((*self._others, *runs), key=lambda one: one.at))

    def _transition(self, run: LoggedRun) -> Happening:
        return Happening(
            run.began, "transition", run.orders.words() or "No resource was started or stopped",
            "risk" if run.undone or run.orders.failures else "", (self._node,), run.over, outcome=run.result,
            transition=f"{self._node}:{run.input_name}" if run.input_name else "",
            resources=run.orders.resources, nodes=run.orders.nodes,
        )  # fmt: skip

    def _view(self, entry: LogEntry) -> None:
        """Who has come. Who is lost has a line of its own."""
        now = frozenset(_names(entry, "members"))
        before, self._members = self._members, now
        if before is None:
            text = f"{listed(sorted(now))} {'are together' if len(now) > 1 else 'is alone'}"
            self._others.append(Happening(entry.at, "node", text, "", (entry.node,), nodes=tuple(sorted(now))))
        for name in sorted(now - before) if before is not None else ():
            self._others.append(Happening(entry.at, "node", f"{name} has joined", "well", (entry.node,), nodes=(name,)))
        for name in _names(entry, "left"):
            self._others.append(Happening(entry.at, "node", f"{name} has left", "", (entry.node,), nodes=(name,)))


def _names(entry: LogEntry, name: str) -> list[str]:
    return [each for each in entry.fields.get(name, "").split(",") if each]


def _happening(entry: LogEntry) -> Happening | None:
    """What one line tells by itself; None: nothing that people would ask for."""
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


def _plain(kind: Kind, level: str = "") -> Told:
    """The sentence as it stands in the log."""
    return partial(_as_written, kind, level)


def _as_written(kind: Kind, level: str, entry: LogEntry) -> Happening:
    text = _begun(entry, entry.text.partition("\n")[0]) or "(an empty line)"
    return Happening(
        entry.at, kind, _shortened(text), level, (entry.node,),
        resources=tuple(_field(entry, "resource")), nodes=tuple(_field(entry, "node", "target", "peer", "dc")),
    )  # fmt: skip


def _begun(entry: LogEntry, text: str) -> str:
    """As a sentence begins; names keep their letters."""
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
    """Who did what with which program."""
    fields, is_refused = entry.fields, entry.event == "tool.refused"
    text = _cib_changes(entry) if "changes" in fields else fields.get("request", entry.text)
    if "reason" in fields:
        text += f": {fields['reason']}"
    version = ".".join(fields.get("version", "").split(".")[:2])
    return Happening(
        entry.at, "change", _shortened(f"Refused: {text}" if is_refused else text[:1].upper() + text[1:]),
        "risk" if is_refused else "", (entry.node,), user=fields.get("acts_for") or fields.get("user", ""),
        program=fields.get("program", ""), version=version,
    )  # fmt: skip


def _cib_changes(entry: LogEntry) -> str:
    """Describe the `changes` field, whose items have the form `delete:primitive:web`."""
    items = (change.split(":", 2) for change in _names(entry, "changes"))
    text = ", ".join(" ".join((_DONE.get(operation, operation), *element)).rstrip() for operation, *element in items)
    return f"{text}, and {more} more" if (more := entry.number("more")) else text


def _ordered(entry: LogEntry) -> Happening | None:
    """An order of the web console that came to nothing; what came of others is told by what they changed."""
    fields = entry.fields
    if fields.get("outcome") in ("begun", "done"):
        return None
    return replace(_as_written("change", "risk", entry), user=fields.get("user", ""), program="console")


def _refused(entry: LogEntry) -> Happening:
    user, address = (entry.fields.get(name, "?") for name in ("user", "address"))
    return Happening(entry.at, "trouble", f"A login as {user} from {address} was refused", "risk", (entry.node,))


def _nothing(entry: LogEntry) -> None:
    """It is told by another line, too."""


def _field(entry: LogEntry, *names: str) -> list[str]:
    return [entry.fields[name] for name in names if entry.fields.get(name)][:1]


def _shortened(text: str) -> str:
    return text if len(text) <= TEXT_MAX else f"{text[:TEXT_MAX]}…"


_FAILURES = ("operation.failed", "action.lost", "transition.action_failed", "agent.stuck", "self-stop.failed")
_RULES: dict[str, Told] = {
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
    "console.did": _ordered,
    "console.refused": _refused,
    "cleanup": _nothing,
    "peer.suspected": _nothing,
    "link.silent": _plain("trouble", "risk"),
}


def tell(node: str, entries: Iterable[LogEntry], following: Callable[[], Iterable[LogEntry]]) -> list[Happening]:
    """What a node's log tells. `following`: what comes behind these entries; it has the ends that are missing here."""
    telling = Telling(node)
    for entry in entries:
        telling.take(entry)
    if telling.is_waiting:
        for entry in following():
            telling.end(entry)
            if not telling.is_waiting:
                break
    return telling.told()
