"""The open views, and the effect of each key on them."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial

from crmsh.full_screen import pages
from crmsh.full_screen.action_dialog import ActionDialog, Target
from crmsh.full_screen.dashboard import NODE_COLUMNS, SERVICE_COLUMNS, Dashboard
from crmsh.full_screen.pacemaker_layout import TOGGLES, PacemakerLayout, highlighted
from crmsh.full_screen.text import Span
from crmsh.full_screen.views import TableView, TextView, View

_KEYS = (
    ("1 2 3 4, Tab", "services, nodes, health, events"),
    ("p", "switch to Pacemaker's layout and back"),
    ("Up Down PgUp PgDn", "move or scroll; also Home and End"),
    ("Right Left, Space", "expand or collapse a row with +; e does so for all"),
    ("/", "filter by any text, such as a name, state or node"),
    ("Enter", "explanation, failures and agent output"),
    ("a", "actions: move, cleanup, standby (with a preview)"),
    ("Esc", "clear the filter, or go back"),
    ("Ctrl-L", "redraw the screen"),
    ("q, Ctrl-C", "quit"),
)
_HINTS = "? Help  q Quit  / Filter"


class Navigation:
    """The user's place in the program. Keys have names such as `a`, `enter` and `pagedown`."""

    def __init__(
        self, layout: PacemakerLayout, open_dialog: Callable[[Target], ActionDialog], reload: Callable[[], None]
    ) -> None:
        """Begin with the services. `reload` is called when the current view needs new content."""
        self._layout, self._open_dialog, self._reload = layout, open_dialog, reload
        hints = f"{_HINTS}  Enter Details  a Actions"
        self.services = TableView(SERVICE_COLUMNS, f"{hints}  Tab Nodes  p Pacemaker", "No resources to show.")
        self._nodes = TableView(NODE_COLUMNS, f"{hints}  Tab Health", "No nodes to show.")
        self._tabs: list[View] = [
            self.services,
            self._nodes,
            TextView("Health", f"{_HINTS}  Tab Events", pages.health_page),
            TextView("Recent events", f"{_HINTS}  Tab Services", pages.events_page),
        ]
        self._pacemaker = TextView("", f"{_HINTS}  p Services  Toggles: {''.join(TOGGLES)}", layout.page)
        self._pacemaker.highlight = highlighted
        self.help = TextView("Keys", "Esc Back  q Quit")
        self._stack: list[View] = [self.services]
        self._detailed: Target | None = None
        self.dialog: ActionDialog | None = None
        self.board: Dashboard | None = None
        self.is_filtering = self.has_quit = False

    @property
    def view(self) -> View:
        return self.dialog.view if self.dialog else self._stack[-1]

    def show(self, board: Dashboard) -> None:
        self.board = board
        self.services.show(board.services)
        self._nodes.show(board.nodes)

    def press(self, key: str) -> None:
        view = self.view
        moves = {
            "up": -1, "down": 1, "pageup": -view.height, "pagedown": view.height,
            "home": -sys.maxsize, "end": sys.maxsize,
        }  # fmt: skip
        if key in moves:
            view.move(moves[key])
        elif self.dialog is not None:
            self._press_in_dialog(self.dialog, key)
        elif self.is_filtering:
            self.is_filtering = key not in ("enter", "escape")
            view.set_filter("" if key == "escape" else _edited(view.pattern, key))
        else:
            self._command(view, key)
        if self.view is not view or (key in TOGGLES and not self.is_filtering):
            self._reload()

    def paste(self, text: str) -> None:
        """Add pasted text to the filter. Elsewhere it is ignored, so that it cannot confirm an action."""
        if self.is_filtering:
            self.view.set_filter(self.view.pattern + text.strip())

    def _press_in_dialog(self, dialog: ActionDialog, key: str) -> None:
        if key in ("escape", "q") or (key == "enter" and dialog.answer in ("n", "no")):
            self.dialog = None if dialog.close() else dialog
        elif key == "enter":
            dialog.enter()
        elif dialog.answer is not None:
            dialog.answer = _edited(dialog.answer, key)

    def _command(self, view: View, key: str) -> None:
        match key:
            case "q" | "Q":
                self.has_quit = True
            case "/":
                self.is_filtering = True
            case "escape" if view.pattern:
                view.set_filter("")
            case "?" if view is not self.help:
                self._stack.append(self.help)
            case "escape" | "backspace" | "?":
                self._stack = self._stack[:-1] or [self.services]
            case "1" | "2" | "3" | "4":
                self._stack = [self._tabs[int(key) - 1]]
            case "tab" | "s-tab":
                place = self._tabs.index(self._stack[0]) if self._stack[0] in self._tabs else -1
                self._stack = [self._tabs[(place + (1 if key == "tab" else -1)) % len(self._tabs)]]
            case "p":
                self._stack = [self.services if view is self._pacemaker else self._pacemaker]
            case _ if key in TOGGLES:
                self._layout.toggle(key)
                self._stack = [self._pacemaker, view] if view is self.help else [self._pacemaker]
            case "right" | "left" | " " if isinstance(view, TableView):
                view.expand(None if key == " " else key == "right")
            case " ":
                view.move(view.height)
            case "e" if isinstance(view, TableView):
                view.expand_all()
            case "enter" if isinstance(view, TableView) and (target := self._target(view)):
                page = partial(pages.node_page if target.kind == "node" else pages.resource_page, target.name)
                self._stack.append(TextView(f"Details of {target.name}", f"{_HINTS}  a Actions  Esc Back", page))
                self._detailed = target
            case "enter" if isinstance(view, TableView):
                view.expand()  # A summary row has no details of its own.
            case "a" if target := self._target(view):
                self.dialog = self._open_dialog(target)
        if self.view is self.help:
            self.help.show(self._help_page())

    def _target(self, view: View) -> Target | None:
        if not isinstance(view, TableView):
            return self._detailed if self._stack[1:] and view is not self.help else None
        view.move(0)  # Keep the cursor on this row from now on.
        name = view.selected.name if view.selected else ""
        return Target("node" if view is self._nodes else "resource", name) if name else None

    def _help_page(self) -> list[Span]:
        toggles = [f"{'*' if self._layout.is_on(key) else ' '} {key}  {text:<30}" for key, text in TOGGLES.items()]
        pairs = ("".join(toggles[place : place + 2]) for place in range(0, len(toggles), 2))
        keys = [Span(f"  {names:<20}{text}") for names, text in _KEYS]
        return keys + pages.section("Toggles of Pacemaker's layout (* is on)", pairs)


def _edited(text: str, key: str) -> str:
    return text + key if len(key) == 1 else {"backspace": text[:-1], "c-u": ""}.get(key, text)
