"""The status in the layout of Pacemaker's crm_mon, with that program's toggle keys."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator
from itertools import zip_longest

from msgspec.structs import replace

from crmsh.full_screen.text import Line, Span
from manage.frontend.cluster_snapshot import Snapshot
from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.state.status.display_options import GROUPS, SUMMARY, ShowOptions
from manage.state.status.model import ClusterStatus
from manage.state.status.pending_actions import describe_pending
from manage.state.status.state_keywords import COLOURS, GREEN, KEYWORD, RED, YELLOW
from manage.state.status.text import render_text

TOGGLES = {
    "n": "group resources by node", "r": "inactive resources", "f": "fail counts", "o": "operation history",
    "t": "operation timing", "A": "node attributes", "L": "bans", "c": "tickets", "D": "hide headers",
    "R": "IDs and other details", "b": "brief resource list", "j": "pending states",
    "m": "fencing: failed, all or none",
}  # fmt: skip
_SECTIONS = {"f": "failcounts", "o": "operations", "A": "attributes", "L": "bans", "c": "tickets"}
_FLAGS = {"n": "by_node", "r": "inactive", "t": "timing", "R": "detail", "b": "brief", "j": "pending"}
_STYLES = {RED: WRONG, GREEN: WELL, YELLOW: RISK}
_ALIGNED_MAX = 36
"""A longer cell does not widen its column, because every line would then wrap."""


class PacemakerLayout:
    """The display options. `select` applies the command line's node and resource filters to them."""

    def __init__(self, options: ShowOptions, select: Callable[[ClusterStatus, ShowOptions], None]) -> None:
        self._options, self._select = options, select

    def is_on(self, key: str) -> bool:
        if key in _FLAGS:
            return bool(getattr(self._options, _FLAGS[key]))
        if key == "m":
            return any(map(self._options.shows, GROUPS["fencing"]))
        return not self._options.headers if key == "D" else self._options.shows(_SECTIONS[key])

    def toggle(self, key: str) -> None:
        """Apply one of the `TOGGLES`. The options are replaced, because the worker thread may be reading them."""
        options, was_on = replace(self._options, sections=set(self._options.sections)), self.is_on(key)
        if key in _FLAGS:
            setattr(options, _FLAGS[key], not was_on)
        elif key in _SECTIONS:
            options.sections ^= {_SECTIONS[key]}
        match key:
            case "t" if options.timing:
                options.sections.add("operations")
            case "o" if was_on:
                options.timing = False
            case "R":
                options.description = options.detail
            case "D":
                options.headers = was_on
                options.sections.update(SUMMARY)
            case "m" if options.shows("fencing-succeeded"):
                options.sections.difference_update(GROUPS["fencing"])
            case "m":
                options.sections.update(GROUPS["fencing"] if was_on else ("fencing-failed", "fencing-pending"))
        self._options = options

    def page(self, snapshot: Snapshot) -> list[Span]:
        """Return the status text with aligned columns. Raises Failure."""
        options, brief = replace(self._options), snapshot.brief_status
        now = snapshot.at if snapshot.contact is None or snapshot.contact.is_lost else int(time.time())
        status = replace(snapshot.status, services=brief.services, activity=describe_pending(brief, now))
        self._select(status, options)
        blocks = render_text(status, options).rstrip("\n").split("\n\n")
        return [Span(line) for block in blocks for line in (*_aligned(block), "")][:-1]


def _aligned(block: str) -> Iterator[str]:
    rows = [line.split("\t") for line in block.split("\n")]
    columns = zip_longest(*(row[:-1] for row in rows), fillvalue="")
    widths = [max((len(cell) for cell in column if len(cell) <= _ALIGNED_MAX), default=0) for column in columns]
    return (" ".join([*map(str.ljust, row[:-1], widths, strict=False), row[-1]]) for row in rows)


def highlighted(line: Span) -> Line:
    """Colour the same keywords as `crm_mon -1`."""
    parts = enumerate(re.split(KEYWORD, line.text))
    return [Span(text, _STYLES[COLOURS[text][0]] if place % 2 else line.style) for place, text in parts]
