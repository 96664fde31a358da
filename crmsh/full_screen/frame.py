"""Arranges the screen: the header and the cluster's condition, the current view, and the key hints."""

from __future__ import annotations

from collections import Counter

from crmsh.full_screen.dashboard import Dashboard, urgency
from crmsh.full_screen.navigation import Navigation
from crmsh.full_screen.pages import problem_line
from crmsh.full_screen.text import ALARM, BAR, HEADING, Line, Span, clipped, padded, wrapped
from manage.common.durations import human_duration
from manage.frontend.cib_source import ConnectionStatus
from manage.health.findings.health_finding import RISK, WELL
from manage.state.status.display_words import BUSY
from manage.state.status.pending_actions import describe_pending
from manage.state.status.service_text import clock
from manage.state.status.text_layout import plural
from pengine.local_timezone import process_zone

_PANEL_SHARE = 8
"""A list above or below the services may take one in this many lines, unless the services leave more room."""


class Frame:
    """One drawing of the screen. `error` is the reason why the newest state cannot be shown, if any."""

    def __init__(self, place: Navigation, contact: ConnectionStatus, now: int, error: str = "") -> None:
        self._place, self._contact, self._now, self._error = place, contact, now, error
        self._is_lost = contact.is_lost or (place.board is not None and place.board.is_outdated)
        self._is_outdated = self._is_lost or bool(error)

    def lines(self, width: int, height: int, notice: Span | None = None) -> list[Line]:
        """Return exactly `height` printable lines. `notice` is shown above the key hints."""
        place, board = self._place, self._place.board
        top = [self._header(width), self._condition(width)]
        bottom = [[notice]] if notice else []
        room = max(height - len(top) - len(bottom) - 1, 0)
        if board is None and place.view is not place.help:
            body = [[], *([Span(line)] for line in wrapped(self._error, width))]
        elif board is not None and place.view is place.services:
            body = self._overview(board, width, room)
        else:
            body = place.view.draw(width, room)
        if self._is_outdated:
            body = [[Span(text) for text, _ in line] for line in body]  # Nothing stays green.
        body += [[]] * (room - len(body))
        return [clipped(line, width) for line in (*top, *body[:room], *bottom, self._footer(width))][:height]

    def _header(self, width: int) -> Line:
        board, contact = self._place.board, self._contact
        if board is None:
            return _bar("crm_mon", "", width, BAR)
        source = f"on {contact.node} {clock(contact.seen, self._now, process_zone())}"
        if self._is_outdated:
            return _bar(f"Quorum: unknown  DC: unknown  {board.name}", source, width, BAR)
        quorum = f"Quorum: {'yes' if board.quorate else 'NO'} ({board.online} of {plural(board.voters, 'node')})"
        return _bar(f"{quorum}  DC: {board.dc or 'none'}  {board.name}", source, width, BAR if board.quorate else ALARM)

    def _condition(self, width: int) -> Line:
        board = self._place.board
        if board is None:
            return [Span("Waiting for the cluster..." if self._is_lost and self._error else "Loading...", RISK)]
        if self._is_lost:
            age = human_duration(max(0, self._now - self._contact.seen))
            return _bar(f"OUTDATED: no contact with the cluster for {age}. Reconnecting...", "", width, ALARM)
        if self._error:
            return _bar(f"OUTDATED: {self._error}", "", width, ALARM)
        if not board.dc:
            return _bar("There is no DC yet, so the states below may be outdated.", "", width, ALARM)
        if progress := board.progress:
            elapsed = human_duration(max(0, self._now - progress.began))
            down = f": {plural(progress.services_down, 'service')} down" if progress.services_down else ""
            return [Span(f"{progress.label} in progress for {elapsed}{down}", BUSY)]
        return [board.summary]

    def _overview(self, board: Dashboard, width: int, height: int) -> list[Line]:
        table, share = self._place.services, (height + 3) // _PANEL_SHARE
        steps: list[Span] = []
        problems = [each for each in board.problems if each.cause or each.text != board.summary.text]
        if board.progress and not self._is_outdated:
            pending = describe_pending(board.status, self._now) or [board.summary.text]
            steps = _first([Span(f"Step: {each}", BUSY) for each in pending], share - 1, "p", width)
            problems = [each for each in board.problems if not each.is_mending]
        listed = _first([problem_line(each, with_cause=True) for each in problems], share - len(steps), "3", width)
        above = [*([each] for each in (*steps, *listed)), _node_line(board, width)]
        below = _panel("REPLICATION", _first(board.replication, share, "3", width))
        spare = height - len(above) - len(below) - max(len(table.listed), 1) - 2
        gap: list[Line] = [[]] if spare >= share + 2 else []
        below += _panel("RECENT EVENTS", board.events[: max(share - 1, spare - 2 * len(gap), 0)])
        rows = table.draw(width, height - len(above) - len(below) - 2 * len(gap))
        return [*above, *gap, *rows, *gap, *below]

    def _footer(self, width: int) -> Line:
        place, view = self._place, self._place.view
        if place.dialog is not None and place.dialog.answer is not None:
            text = f"Type yes and Enter to confirm, or Esc to cancel: {place.dialog.answer}_"
        elif place.board is None and not place.is_filtering:
            text = "? Help  q Quit"
        elif place.is_filtering:
            text = f"Filter: {view.pattern}_  Enter Keep  Esc Clear"
        else:
            text = f"Filter: {view.pattern}  Esc Clear  {view.hints}" if view.pattern else view.hints
            while len(text) + len(view.position) + 1 > width and "  " in text:
                text = text.rpartition("  ")[0]
        return _bar(text, view.position, width, BAR)


def _bar(left: str, right: str, width: int, style: str) -> Line:
    right = f" {right}" if right and 2 * len(right) < width else ""
    return [Span(padded(left, width - len(right)) + right, style)]


def _first(entries: list[Span], count: int, key: str, width: int) -> list[Span]:
    """Return the first entries, at least one. The last of them names the key that shows the rest."""
    shown = entries[: max(count, 1)]
    if omitted := len(entries) - len(shown):
        more = f" (+{omitted}, press {key})"
        shown[-1] = Span(padded(shown[-1].text, width - len(more)).rstrip() + more, shown[-1].style)
    return shown


def _panel(title: str, entries: list[Span]) -> list[Line]:
    return [[Span(title, HEADING)], *([each] for each in entries)] if entries else []


def _node_line(board: Dashboard, width: int) -> Line:
    """List the nodes in one line. If they do not fit, count the healthy nodes, or else the nodes in each state."""
    rows = sorted(board.nodes, key=urgency)
    named = [Span(f"  {row.name} {row.cells[1].text}", row.cells[1].style) for row in rows]
    counted = [
        Span(f"  {count} {text}", style) for (text, style), count in Counter(row.cells[1] for row in rows).items()
    ]
    mixed = [each for each in named if each.style != WELL] + [each for each in counted if each.style == WELL]
    lines = [[Span("NODES", HEADING), *each] for each in (named, mixed, counted)]
    return next((line for line in lines if sum(len(each.text) for each in line) <= width), lines[-1])
