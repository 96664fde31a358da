"""Converts a node's report directory to the format that upstream crmsh's `crm history` reads.

crmsh accepts only a few timestamp formats, and recognises transitions and events by the messages of Pacemaker 1.1. Each
log line therefore gets an ISO timestamp and an extra field with those keywords. Pacekeeper can still read the line.

Sources: logtime.py, logparser.py and log_patterns.py of crmsh 4.4 and 5.0.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Collection, Iterable, Iterator
from datetime import datetime, tzinfo
from math import inf
from pathlib import Path

from cib.values.attribute_names import base_name
from manage.common.option_parser import FOLLOWED_RELEASE
from manage.state.history.log_entry import LogEntry
from manage.state.history.log_files import entries_between
from manage.state.history.log_filters import about_nodes, is_event
from manage.state.history.log_locations import INPUTS, LOG_NAMES, ZONE_FILE
from manage.state.history.transition_summary import FAILURES
from pengine.local_timezone import local_zone

DESCRIPTION = "description.txt"
"""crmsh recognises a directory as a report only if it contains this file."""
_OWN_TIME = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.\d+)? \S+ ")
_DC_VERSION = re.compile(rb'(<nvpair (?=[^>]*name="dc-version")[^>]*value=")')
_CONTROLLER = "pacemaker-controld"
"""crmsh 5 expects this daemon name before a transition. Version 4.4 expects `crmd`, which the line already contains."""
_LEVELS = {"warning": "WARN:", "error": "ERROR:", "critical": "CRIT:"}
_ALSO_NAMED = {"versions.txt": "sysinfo.txt", "configuration.txt": "cib.txt"}


def adapt(part: Path, nodes: Collection[str]) -> None:
    """Convert one node's directory of a cluster report, in place, to the format that crmsh reads.

    `nodes` lists the node names to look for in the log. Raises OSError.
    """
    for ours, theirs in _ALSO_NAMED.items():
        if (part / ours).is_file():
            shutil.copyfile(part / ours, part / theirs)
    _prefix_dc_version(part / "cib.xml")
    (part / ("RUNNING" if (part / "crm_mon.txt").exists() else "STOPPED")).touch()
    log, new = part / LOG_NAMES[0], part / ".log"
    if not log.is_file():
        return
    zone = local_zone((part / ZONE_FILE).read_text(encoding="utf-8").strip())
    wording = _PacemakerKeywords(entries_between(log, part.name, 0, inf, zone), nodes)
    with new.open("w", encoding="utf-8") as file:
        for entry in entries_between(log, part.name, 0, inf, zone):
            file.write(f"{_line(entry, ' '.join(wording.for_entry(entry)), zone)}\n")
    new.replace(log)


def _prefix_dc_version(cib: Path) -> None:
    """Prefix the `dc-version` in a report's CIB with the number of the compatible Pacemaker release.

    Otherwise, crmsh would assume a Pacemaker older than 1.1.11 for the rest of its session, and replace the entire CIB
    on each commit.
    """
    if cib.is_file():
        cib.write_bytes(_DC_VERSION.sub(rb"\g<1>%b+" % FOLLOWED_RELEASE.encode(), cib.read_bytes()))


def _line(entry: LogEntry, words: str, zone: tzinfo) -> str:
    line = entry.line.rstrip()
    if words and entry.event:
        line = f'{line[:-1]} crmsh="{words} "]'
    if _OWN_TIME.match(line):
        return line.replace(" ", "T", 1)
    return f"{datetime.fromtimestamp(entry.at, zone):%Y-%m-%dT%H:%M:%S} {entry.node} {line}"


class _PacemakerKeywords:
    """Generates the Pacemaker phrases to add to a log line, so that crmsh's history commands recognise the event."""

    def __init__(self, entries: Iterable[LogEntry], nodes: Collection[str]) -> None:
        """Scan the log `entries` to find the scheduler input file of each transition.

        This must be done before any line is converted, because the file name is logged only after the transition has
        begun or ended.
        """
        self._is_about = {name: about_nodes([name]) for name in nodes}
        self._inputs: dict[str, str] = {}
        self._actions: dict[str, int] = {}
        for entry in entries:
            if entry.event == "pengine.input":
                self._inputs[entry.fields.get("transition", "")] = f"{INPUTS}/{entry.fields.get('file', '')}"

    def for_entry(self, entry: LogEntry) -> Iterator[str]:
        number, order = entry.fields.get("transition", ""), entry.operation
        if entry.event == "transition.begins" and number in self._inputs:
            self._actions[number] = entry.number("actions")
            yield f"{_CONTROLLER} Processing graph {number} derived from {self._inputs[number]}"
        elif entry.event == "transition.over" and number in self._actions:
            undone = entry.number("unfinished")
            counts = f"Complete={max(self._actions.pop(number) - undone, 0)}, Incomplete={undone}"
            end = "Stopped" if entry.fields.get("outcome") == "aborted" else "Complete"
            yield f"{_CONTROLLER} Transition {number} ({counts}, Source={self._inputs[number]}): {end}"
        elif order is not None and (entry.event == "order" or entry.event in FAILURES):
            if is_event(entry):
                yield f"({base_name(order.resource)})[{order.task}]"
        elif entry.event == "quorum.changed":
            yield f"crmd quorum {'acquired' if entry.fields.get('quorate') == 'true' else 'lost'}"
        else:
            yield from (f"memb: {name}" for name, is_about in self._is_about.items() if is_about(entry))
        if entry.level in _LEVELS:
            yield _LEVELS[entry.level]
