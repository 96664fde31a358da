"""The live view of `crm_mon`, which subscribes to CIB changes instead of polling."""

from __future__ import annotations

import os
import re
import signal
import sys
import termios
import threading
import tty
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TextIO

from cib.document import Document
from cib.errors import CibError
from cib.patches.patch import Patch
from crmd.client import ClientError, WatchEvent
from crmd.messages import CibChanged, CibContent, ClusterState
from ipc import exit_codes
from ipc.status_notices import Topic
from manage.cib_backend import Backend
from manage.status.controller_status import ControllerStatus, fencing_views

REDRAW_EVERY_S = 0.1
"""The minimum time between redraws, which batches bursts of changes."""
TICK_S = 1.0
"""The redraw interval while an action is pending, to update its elapsed time."""
QUIET_TICK_S = 5.0
"""The redraw interval while the cluster is idle. The advancing clock shows that the view has not hung."""
USUAL_COLUMNS, USUAL_ROWS = 80, 24
"""The size assumed for a terminal that does not report one."""
Render = Callable[[bytes, "ControllerStatus | None"], str]


class WatchedDocument:
    """A local copy of the CIB, updated by patches and reloaded if a patch does not apply."""

    def __init__(self) -> None:
        self._document: Document | None = None
        self.advice: list[str] = []
        self.topics: tuple[Topic, ...] = ()
        self.stale = True

    def apply_event(self, event: WatchEvent) -> None:
        """Apply an event from the CIB subscription."""
        match event:
            case CibContent():
                self._document = Document.from_bytes(event.xml, "the CIB")
                self.stale = False
            case CibChanged():
                try:
                    if not event.patch or self._document is None:
                        self.stale = True
                    else:
                        self._document.apply(Patch.from_xml(event.patch))
                except CibError:
                    self.stale = True
            case ClusterState():
                self.advice, self.topics = list(event.advice), event.topics

    def data(self, backend: Backend) -> bytes:
        """Return the serialised CIB, reloading it first if the copy is stale."""
        if self.stale or self._document is None:
            data = backend.read()
            self._document = Document.from_bytes(data, "the CIB")
            self.stale = False
            return data
        return self._document.to_compact_bytes()


def watch(backend: Backend, render: Render, out: TextIO, start_threads: Callable[[], None] = lambda: None) -> int:
    """Display the status until the user presses q or Ctrl-C, or the connection to the cluster is lost."""
    document = WatchedDocument()
    lock = threading.Lock()
    changed = threading.Event()
    ended: list[ClientError] = []
    left = threading.Event()

    def follow() -> None:
        try:
            for event in backend.client().watch():
                with lock:
                    document.apply_event(event)
                changed.set()
        except ClientError as error:
            ended.append(error)
            changed.set()

    def leave() -> None:
        left.set()
        changed.set()

    try:
        with _on_resize(changed.set), _on_quit_key(leave):
            threading.Thread(target=follow, daemon=True).start()
            start_threads()
            under_way, fencing = False, []
            while True:
                news = changed.wait(TICK_S if under_way else QUIET_TICK_S)
                if left.is_set():
                    return exit_codes.OK
                if ended:
                    sys.stderr.write(f"crm_mon: {ended[0].text}\n")
                    return ended[0].rc
                changed.clear()
                with lock:
                    data, advice, topics = document.data(backend), list(document.advice), document.topics
                if news:
                    fencing = fencing_views(backend.client().fence_history())
                under_way = b'op-status="-1"' in data or any(not record.state.is_over for record in fencing)
                draw(render(data, ControllerStatus(advice, fencing, topics=topics)), out)
                left.wait(REDRAW_EVERY_S)
    except KeyboardInterrupt:
        return exit_codes.OK
    except ClientError as error:
        sys.stderr.write(f"crm_mon: {error.text}\n")
        return error.rc


@contextmanager
def _on_resize(tell: Callable[[], None]) -> Iterator[None]:
    """Call the callback `tell` whenever the terminal is resized during the `with` block.

    SIGWINCH is received by a dedicated thread, because a signal handler could interrupt the main thread at any point.
    Start other threads only inside the block; a thread started earlier may receive the signal and discard it.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGWINCH})

    def wait() -> None:
        while True:
            signal.sigwait({signal.SIGWINCH})
            tell()

    threading.Thread(target=wait, daemon=True).start()
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


@contextmanager
def _on_quit_key(leave: Callable[[], None]) -> Iterator[None]:
    """Call `leave` when the user presses q. The terminal is in cbreak mode meanwhile."""
    if not sys.stdin.isatty():
        yield
        return
    terminal = sys.stdin.fileno()
    before = termios.tcgetattr(terminal)

    def read() -> None:
        while (key := os.read(terminal, 1)) and key not in (b"q", b"Q"):
            pass
        leave()

    tty.setcbreak(terminal)
    threading.Thread(target=read, daemon=True).start()
    try:
        yield
    finally:
        termios.tcsetattr(terminal, termios.TCSADRAIN, before)


def draw(text: str, out: TextIO) -> None:
    """Display `text` on `out`.

    On a terminal, replace the screen's contents and truncate the text to fit. If `out` is not a terminal, simply write
    the text.
    """
    if not out.isatty():
        out.write(text + "\n")
        out.flush()
        return
    size = os.get_terminal_size(out.fileno())
    # Serial consoles and recorded sessions don't know their size, and say 0.
    lines = fitting(text.splitlines(), size.columns or USUAL_COLUMNS, size.lines or USUAL_ROWS)
    # Clear the screen in the same write. Overwriting is not enough, because tabs do not erase.
    out.write("\x1b[H\x1b[J" + "".join(f"{line}\n" for line in lines))
    out.flush()


def fitting(lines: list[str], columns: int, rows: int) -> list[str]:
    """Return the lines that fit on the terminal, allowing for wrapping, and a final note if any were omitted."""
    room = rows - 1
    needed = [max(1, -(-len(_COLOUR.sub("", line).expandtabs(8)) // columns)) for line in lines]
    if sum(needed) <= room:
        return lines
    taken = count = 0
    while taken + needed[count] < room:
        taken += needed[count]
        count += 1
    return [*lines[:count], f"… {len(lines) - count} more lines: crm_mon -1 shows all"]


_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
