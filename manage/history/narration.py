"""The log of one node told as what happened: orders become deeds, and what only developers look for is left out."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from functools import partial

from msgspec import Struct, field
from msgspec.structs import replace

from ipc.digits import is_number
from manage.ground.packing import plain_name
from manage.history.log_entry import LogEntry
from manage.history.timeline import Happening, Kind, without_repetition
from manage.history.transition_words import FAILURES, ORDER, Orders, listed

TEXT_MAX = 300
"""Characters of a sentence that somebody else wrote; the log has all."""
OPEN_MAX = 50
"""Among so many of the last transitions the one is looked for that a failure belongs to."""
_SERIOUS = {"warning": "risk", "error": "wrong", "critical": "wrong"}
_DEED = re.compile(r"(?:done for )?\S+ \(.*?\)(?: may not|:)? (?P<deed>.*)", re.DOTALL)
_OUTCOME = re.compile(r"\((?P<outcome>.*)\), \d+ actions? not done", re.DOTALL)
_ON_THE_CIB = "change the CIB: "
_DONE = {"create": "new:", "modify": "changed", "replace": "replaced", "delete": "removed", "move": "moved"}
_PART = re.compile(
    rf"(?<![^ ])(?P<did>{'|'.join(_DONE)}) (?P<tag>[\w-]+)(?:\[@id='(?P<id>[^']*)'\]| (?P<name>[^\s,:]+))?"
)
_RESULT = re.compile(r"Result of \S+ operation for (?P<resource>\S+) on (?P<node>[^\s:]+): ")

Told = Callable[[LogEntry], Happening | None]


class _Run(Struct):
    """A transition that is under way."""

    began: float
    orders: Orders = field(default_factory=Orders)
    over: float | None = None
    outcome: str = ""
    undone: int = 0
    kept: str = ""


class Telling:
    """Takes the entries of one node in the order of time."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._runs: dict[str, _Run] = {}
        """By the number of the DC's transition; it begins again with each DC."""
        self._all_runs: list[_Run] = []
        self._others: list[Happening] = []
        self._members: frozenset[str] | None = None

    def take(self, entry: LogEntry) -> None:
        """One more."""
        number = entry.fields.get("transition", "")
        if entry.event == "transition.begins":
            self._runs[number] = _Run(entry.at)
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
            any(each.orders.take_failure(entry.text) for each in reversed(self._all_runs[-OPEN_MAX:]) if not each.over)
        run = self._runs.get(entry.fields.get("transition", ""))
        if run is None:
            return
        if entry.event == "fence.ordered" and not entry.text.endswith("(on)"):
            run.orders.fenced.append(entry.fields.get("target", "a node"))
        elif entry.event == "order":
            run.orders.take(entry.text)
        elif entry.event == "pengine.input":
            run.kept = plain_name(entry.fields.get("file", ""))
        elif entry.event == "transition.over" and run.over is None:
            found = _OUTCOME.search(entry.text)
            undone = entry.fields.get("unfinished", "")
            run.over, run.outcome = entry.at, found["outcome"] if found is not None else "complete"
            run.undone = int(undone) if is_number(undone) else 0

    @property
    def is_waiting(self) -> bool:
        """Whether the end of a transition is still to come."""
        return any(run.over is None for run in self._all_runs)

    def told(self) -> list[Happening]:
        """All of it by time."""
        runs = [self._transition(run) for run in self._all_runs]
        return without_repetition(sorted((*self._others, *runs), key=lambda one: one.at))

    def _transition(self, run: _Run) -> Happening:
        outcome = run.outcome or "its end is not in the log"
        if run.orders.failures and run.outcome:
            outcome = "failed"
        if run.undone:
            outcome += f", {run.undone} {'actions were' if run.undone > 1 else 'action was'} not done"
        return Happening(
            run.began, "transition", run.orders.words() or "Nothing but monitors and clean-up",
            "risk" if run.undone or run.orders.failures else "", (self._node,), run.over, outcome=outcome,
            transition=f"{self._node}:{run.kept}" if run.kept else "", resources=run.orders.resources,
            nodes=run.orders.nodes,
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
    result = _RESULT.match(entry.text)  # as Pacemaker tells it
    if result is not None:
        found = _as_written("failure", level, entry)
        return replace(found, resources=(result["resource"],), nodes=(result["node"],))
    if not entry.event.startswith("result.") and entry.event not in _FAILURES:
        return _as_written("trouble", level, entry)
    return _as_written("failure", level, replace(entry, text=ORDER.sub(_in_words, entry.text)))


def _in_words(operation: re.Match[str]) -> str:
    """`web_monitor_10000 on n1` as people say it."""
    return f"{operation['task']} of {operation['resource']} on {operation['node']}"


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
    deed, fields = _DEED.match(entry.text), entry.fields
    text = deed["deed"] if deed is not None else entry.text
    is_refused = entry.event == "tool.refused"
    if text.startswith(_ON_THE_CIB) and not is_refused:
        text = _PART.sub(_in_past, text.removeprefix(_ON_THE_CIB))
    version = ".".join(fields.get("version", "").split(".")[:2])
    return Happening(
        entry.at, "change", _shortened(f"Refused: {text}" if is_refused else text[:1].upper() + text[1:]),
        "risk" if is_refused else "", (entry.node,), user=fields.get("acts_for") or fields.get("user", ""),
        program=fields.get("program", ""), version=version,
    )  # fmt: skip


def _in_past(part: re.Match[str]) -> str:
    """`delete primitive[@id='web']` as people say it."""
    name = f" {part['name'] or part['id']}" if part["name"] or part["id"] else ""
    return f"{_DONE[part['did']]} {part['tag']}{name}"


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
