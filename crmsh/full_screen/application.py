"""Runs the full-screen display. A worker thread evaluates the CIB, so that keys never wait for it."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import time
from collections.abc import Callable
from contextlib import nullcontext, suppress

from prompt_toolkit.application import Application
from prompt_toolkit.input import Input, create_input, create_pipe_input
from prompt_toolkit.key_binding import KeyBindings, KeyPressEvent
from prompt_toolkit.keys import Keys
from prompt_toolkit.layout import Layout, UIContent, UIControl, Window
from prompt_toolkit.output import ColorDepth, create_output
from prompt_toolkit.styles import Style

from crmsh.full_screen.action_dialog import ActionDialog, Actions, job_page, job_state
from crmsh.full_screen.connection import UserConnector
from crmsh.full_screen.dashboard import Dashboard, dashboard
from crmsh.full_screen.frame import Frame
from crmsh.full_screen.navigation import Navigation
from crmsh.full_screen.pacemaker_layout import PacemakerLayout
from crmsh.full_screen.text import ALARM, BAR, HEADING, SELECTED, Line, Span, printable
from crmsh.full_screen.views import TextView
from ipc.tool_error import Failure
from manage.frontend.actions.job_records import DONE, WORKING, Job
from manage.frontend.cluster_snapshot import Snapshot, SnapshotCache
from manage.frontend.cluster_subscription import OLDEST_S, ClusterFeed
from manage.frontend.page_render_thread import PageThread
from manage.health import assessment
from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.state.status.display_options import ShowOptions
from manage.state.status.display_words import BUSY
from manage.state.status.model import ClusterStatus

TICK_S = 1.0
PAUSE_MIN_S, PAUSE_FACTOR = 0.2, 3
"""The pause after an update, as a multiple of its CPU time. It leaves the processor to the cluster in a failover."""
IDLE_FACTOR = 500
"""The same for an unchanged cluster. It is evaluated again because some states depend on the time."""
NOTICE_S = 10
"""How long the success of an action is shown. A failure is shown until the next action."""
_ESCAPE_S = 0.1
_STYLES = {
    WRONG: "ansired bold", RISK: "ansiyellow", WELL: "ansigreen", BUSY: "ansicyan bold", HEADING: "bold",
    BAR: "reverse", SELECTED: "reverse", ALARM: "ansired reverse bold",
}  # fmt: skip
_KEY_NAMES = {"c-m": "enter", "c-j": "enter", "c-i": "tab", "c-h": "backspace"}


def run(
    user: str,
    options: ShowOptions,
    select: Callable[[ClusterStatus, ShowOptions], None],
    *,
    pacemaker_layout: bool,
) -> None:
    """Show the cluster until the user quits. Raise Failure if the user may not read it.

    `options` and `select` configure Pacemaker's layout. The caller should exit without joining threads, which may be
    waiting for a hung controller.
    """
    connector = UserConnector(user)
    connector.check_access()

    async def show(keyboard: Input) -> Actions:
        return await _Monitor(connector, PacemakerLayout(options, select), keyboard).run(pacemaker_layout)

    with nullcontext(create_input()) if os.isatty(0) else create_pipe_input() as keyboard:
        actions = asyncio.new_event_loop().run_until_complete(show(keyboard))
    for job in actions.jobs:
        if job.state == WORKING:
            _finish(actions, job)


def _finish(actions: Actions, job: Job) -> None:
    """Wait for an action, because an interrupted move would leave its constraint behind."""
    try:
        sys.stdout.write(f"Waiting for '{printable(job.title)}' to finish. Press Ctrl-C to stop waiting.\n")
        while (job := actions.job(job.id)).state == WORKING:
            time.sleep(PAUSE_MIN_S)
    except KeyboardInterrupt:
        sys.stdout.write(f"\nThe request remains in effect. To complete it, run: {printable(job.command)}\n")
    else:
        sys.stdout.writelines(f"{printable(each.text)}\n" for each in job_page(job))


class _Canvas(UIControl):
    def __init__(self, draw: Callable[[int, int], list[Line]]) -> None:
        self._draw = draw

    def create_content(self, width: int, height: int) -> UIContent:
        lines = self._draw(width, height)
        return UIContent(
            lambda number: [(f"class:{style}" if style else "", text) for text, style in lines[number]],
            len(lines),
            show_cursor=False,
        )


class _Monitor:
    """Connects the cluster subscription, the worker thread and the terminal."""

    def __init__(self, connector: UserConnector, layout: PacemakerLayout, keyboard: Input) -> None:
        self._worker = PageThread()
        self._feed = ClusterFeed(
            "this node", connector, self._worker, assessment, user=connector.user, with_outline=False
        )
        self._snapshots = SnapshotCache(self._feed, assessment)
        self._evaluated: tuple[int, Snapshot] | None = None
        """The feed's change number and the snapshot of the last update. Only the worker thread uses it."""
        self._page_cost_s = 0.0
        self._error = ""
        self._needs_page = asyncio.Event()
        self._actions = Actions(connector, self._snapshots, self._worker)
        keys = KeyBindings()
        for key in Keys:
            if key not in (Keys.CPRResponse, Keys.Ignore):
                keys.add(key, eager=True)(self._on_key)
        self._terminal: Application[None] = Application(
            Layout(Window(_Canvas(self._draw))),
            Style.from_dict(_STYLES),
            include_default_pygments_style=False,
            key_bindings=keys,
            full_screen=True,
            color_depth=ColorDepth.MONOCHROME if os.environ.get("NO_COLOR") else ColorDepth.ANSI_COLORS_ONLY,
            terminal_size_polling_interval=None,
            input=keyboard,
            output=create_output(sys.stdout),
        )
        self._terminal.ttimeoutlen = _ESCAPE_S
        self._redraw = self._terminal.invalidate
        self._place = Navigation(
            layout, lambda target: ActionDialog(self._actions, target, self._redraw), self._needs_page.set
        )

    async def run(self, pacemaker_layout: bool) -> Actions:
        """Run until the user quits, and return the actions, which may still be running.

        An error in a background task ends the program, so that a frozen screen is never mistaken for a current one.
        """
        loop = asyncio.get_running_loop()
        loop.add_signal_handler(signal.SIGTERM, self._quit)
        loop.set_exception_handler(lambda _, context: self._quit(context.get("exception")))
        if pacemaker_layout:
            self._place.press("p")

        def start() -> None:
            for work in (self._feed.run, self._follow_cluster, self._load_pages, self._tick):
                self._terminal.create_background_task(work())

        with suppress(EOFError):  # The terminal was closed.
            await self._terminal.run_async(start, set_exception_handler=False)
        loop.remove_signal_handler(signal.SIGTERM)
        return self._actions

    def _quit(self, error: BaseException | None = None) -> None:
        if self._terminal.is_running and not self._terminal.is_done:
            self._terminal.exit(exception=error or EOFError())

    def _on_key(self, event: KeyPressEvent) -> None:
        match key := event.key_sequence[0].key:
            case Keys.ControlC | Keys.SIGINT:
                self._quit()
            case Keys.ControlL:
                self._terminal.renderer.clear()
            case Keys.ControlZ:
                self._terminal.suspend_to_background()
            case Keys.BracketedPaste:
                self._place.paste(event.data)
            case _:
                self._place.press(_KEY_NAMES.get(key.value, key.value) if isinstance(key, Keys) else key)
        if self._place.has_quit:
            self._quit()

    def _draw(self, width: int, height: int) -> list[Line]:
        frame = Frame(self._place, self._feed.contact, int(time.time()), self._error)
        return frame.lines(width, height, self._notice())

    def _notice(self) -> Span | None:
        """Return the state of the last action after its dialog was closed."""
        if self._place.dialog is not None or not self._actions.jobs:
            return None
        job = self._actions.jobs[-1]
        state = job_state(job)
        if job.state == DONE:
            return state if time.time() < (job.ended or 0) + NOTICE_S else None
        return Span(": ".join([state.text, *job.told[-1:]]), state.style)

    async def _tick(self) -> None:
        """Redraw when a displayed time changes."""
        drawn = None
        while True:
            await asyncio.sleep(TICK_S)
            contact, board = self._feed.contact, self._place.board
            is_changing = board is not None and board.progress is not None
            current = contact.seen, self._notice()
            if is_changing and self._page_cost_s * PAUSE_FACTOR < TICK_S:
                self._needs_page.set()
            if is_changing or contact.is_lost or current != drawn:
                drawn = current
                self._redraw()

    async def _follow_cluster(self) -> None:
        feed = self._feed

        def has_changed() -> bool:
            return feed.number != number

        number, wait_s = 0, TICK_S
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(wait_s):
                    await feed.until(has_changed)
            if feed.denial is not None:
                raise feed.denial
            number, began, wait_s = feed.number, time.process_time(), TICK_S
            try:
                self._place.show(board := await self._worker.run(self._evaluate))
            except Failure as error:
                self._error = error.text
            else:
                self._error = ""
                await self._load_page()
                if not board.is_outdated:
                    wait_s = max(OLDEST_S, (time.process_time() - began) * IDLE_FACTOR)
            self._redraw()
            await asyncio.sleep(max(PAUSE_MIN_S, (time.process_time() - began) * PAUSE_FACTOR))

    def _evaluate(self) -> Dashboard:
        known, board = self._evaluated, self._place.board
        if known and board and board.is_outdated and self._feed.contact.is_lost:
            return board
        self._evaluated = self._feed.number, self._snapshots.snapshot()
        return dashboard(self._evaluated[1], board)

    def _snapshot(self) -> Snapshot:
        """Return the last snapshot with its cached results, unless the cluster has changed."""
        known = self._evaluated
        return known[1] if known and known[0] == self._feed.number else self._snapshots.snapshot()

    async def _load_pages(self) -> None:
        while True:
            await self._needs_page.wait()
            self._needs_page.clear()
            await self._load_page()

    async def _load_page(self) -> None:
        view, began = self._place.view, time.process_time()
        if isinstance(view, TextView) and (load := view.load) and self._place.board is not None:
            try:
                view.show(await self._worker.run(lambda: load(self._snapshot())))
            except Failure as error:
                view.show([Span(error.text, WRONG)])
            self._page_cost_s = time.process_time() - began
            self._redraw()
