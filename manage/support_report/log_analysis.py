"""Summarises the problems in cluster logs: failed operations, fencing, lost nodes, network partitions and errors."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from datetime import tzinfo

from manage.common.durations import human_duration
from manage.state.history.log_entry import LogEntry
from manage.state.history.time_formats import show_time

SHOWN_MAX = 20
"""The maximum number of lines listed per category. Further lines are only counted."""
ALIKE_MAX = 5
"""The maximum number of lines per event name, so that a repeated event does not hide the others."""
_KINDS = {
    "operation.failed": "Error output of agents",
    "action.lost": "Failed operations",
    "fence.done": "Fencing",
    "fence.attempt_failed": "Fencing",
    "fence.confirmed": "Fencing",
    "peer.lost": "Lost nodes",
    "process.died": "Daemon failures",
    "quorum.changed": "Quorum",
}
_RESULTS = "result."
"""The prefix of the DC's operation result events. Failures are logged as warnings."""
_ENDINGS = ("view.lost", "node.exit", "node.leaving")
_LOOKED_FOR = "Lines that match the search pattern"
_ORDER = (
    _LOOKED_FOR, "Network partitions", "Fencing", "Lost nodes", "Quorum", "Failed operations",
    "Error output of agents", "Daemon failures", "Errors", "Warnings",
)  # fmt: skip


class LogAnalysis:
    """Collects notable log entries by category. Only the entries that will be displayed are kept in memory."""

    def __init__(self, zone: tzinfo, looked_for: str = "") -> None:
        """Create an empty log analysis.

        Lines that match the regular expression `looked_for` are listed in addition to the standard categories. Raises
        re.error.
        """
        self._zone = zone
        self._looked_for = re.compile(looked_for) if looked_for else None
        self._told: dict[str, list[str]] = {}
        self._counts: Counter[str] = Counter()
        self._alike: Counter[tuple[str, str]] = Counter()
        self._views: dict[str, frozenset[str]] = {}
        """The current membership as each node sees it."""
        self._split: tuple[float, str] | None = None

    def read(self, entries: Iterable[LogEntry]) -> None:
        """Analyse the log entries of all nodes, which must be in chronological order."""
        last = 0.0
        for entry in entries:
            last = entry.at
            self._watch_views(entry)
            kind = _KINDS.get(entry.event)
            if kind is None and entry.event.startswith(_RESULTS) and entry.level == "warning":
                kind = "Failed operations"
            if kind is None and entry.level in ("error", "critical"):
                kind = "Errors"
            if kind is None and entry.level == "warning":
                kind = "Warnings"
            first, _, _ = entry.text.partition("\n")
            sentence = f"{show_time(entry.at, self._zone)} {entry.node}: {first}"
            if self._looked_for is not None and self._looked_for.search(entry.text):
                self._add(_LOOKED_FOR, sentence, sentence)
            if kind is not None:
                self._add(kind, sentence, entry.event)
        self._end_split(last, "still partitioned at the end of the logs")

    def _add(self, kind: str, sentence: str, event: str) -> None:
        self._counts[kind] += 1
        self._alike[kind, event] += 1
        told = self._told.setdefault(kind, [])
        if len(told) < SHOWN_MAX and self._alike[kind, event] <= ALIKE_MAX:
            told.append(sentence)

    def _watch_views(self, entry: LogEntry) -> None:
        """Track membership changes, and detect a network partition when two nodes have disjoint memberships."""
        if entry.event == "view.installed":
            self._views[entry.node] = frozenset(entry.fields.get("members", "").split(","))
        elif entry.event in _ENDINGS:
            self._views.pop(entry.node, None)
        else:
            return
        sides = sorted({", ".join(sorted(view)) for view in self._views.values()})
        apart = any(not a & b for a in self._views.values() for b in self._views.values())
        if apart and self._split is None:
            self._split = entry.at, " | ".join(sides)
        elif not apart:
            self._end_split(entry.at, "")

    def _end_split(self, at: float, remark: str) -> None:
        if self._split is not None:
            began, sides = self._split
            how_long = remark or f"for {human_duration(at - began)}"
            self._add("Network partitions", f"{show_time(began, self._zone)} {sides}: {how_long}", "")
            self._split = None

    def lines(self) -> list[str]:
        """Return the analysis as lines of text, with the most serious category first."""
        if not self._told:
            return ["The logs contain no failures, fencing, lost nodes or errors."]
        lines: list[str] = []
        for kind in _ORDER:
            if kind in self._told:
                lines += [f"{kind} ({self._counts[kind]}):", *(f"  {sentence}" for sentence in self._told[kind])]
                if self._counts[kind] > len(self._told[kind]):
                    lines.append(f"  and {self._counts[kind] - len(self._told[kind])} more")
                lines.append("")
        return lines[:-1]
