"""What a session of the shell looks at, and keeping that under a name.

What this node's own files said is kept with it, because those files are written over in time.
"""

from __future__ import annotations

import json
import os
import re
import shutil
from pathlib import Path

from crmsh.levels.framework import ShellSession
from crmsh.shell.report_command import make_report
from ipc import exit_codes
from ipc.modes import make_directory
from manage.backend import Backend
from manage.ground.errors import did_you_mean
from manage.ground.failure import Failure
from manage.history.source import LIVE, open_source
from manage.history.view import HistoryBrowser
from manage.report.request import ReportRequest

_CHOICES, _REPORT = "session.json", "report"


def _directory() -> Path:
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "crm" / "history-sessions"


def history_of(session: ShellSession) -> HistoryBrowser:
    """What a session looks at: this node's own files until `source`, `session load` or -H say otherwise.

    Raises Failure.
    """
    if session.history is None:
        name = session.history_source or LIVE
        session.history = load(name) if name in saved_names() else HistoryBrowser(open_source(name))
    return session.history


def saved_names() -> list[str]:
    """The names of all saved sessions."""
    return sorted(path.parent.name for path in _directory().glob(f"*/{_CHOICES}"))


def _place(name: str, *, exists: bool = True) -> Path:
    """Where a session is kept. Raises Failure."""
    if not re.fullmatch(r"\w[\w.-]*", name):
        raise Failure(exit_codes.USAGE, f"'{name}' is no name of a session: letters, digits, '.', '-' and '_' make one")
    if exists and name not in saved_names():
        raise Failure(exit_codes.NO_SUCH, f"there is no saved session '{name}'{did_you_mean(name, saved_names())}")
    return _directory() / name


def save(name: str, history: HistoryBrowser, backend: Backend) -> None:
    """Keep a session, in the place of an earlier one of that name. Raises Failure."""
    place = _place(name, exists=False)
    since, until = history.frame
    source = history.source.name
    try:
        shutil.rmtree(place, ignore_errors=True)
        make_directory(place, 0o700)
        if history.source.live:
            source = str(place / _REPORT)
            make_report(
                backend,
                ReportRequest(
                    source, int(since), int(until) + 1, single=True, messages=False, directory=True, analysis=False
                ),
            )
        choices = {
            "source": str(Path(source).absolute()), "since": history.since, "until": history.until,
            "nodes": history.nodes, "excluded": history.excluded, "detail": history.detail,
        }  # fmt: skip
        (place / _CHOICES).write_text(json.dumps(choices), encoding="utf-8")
    except OSError as error:
        raise Failure(exit_codes.CANNOT_CREATE, f"cannot write {place}: {error.strerror}") from None


def load(name: str) -> HistoryBrowser:
    """Go on with a saved session. Raises Failure."""
    place = _place(name) / _CHOICES
    try:
        choices = json.loads(place.read_text(encoding="utf-8"))
        return HistoryBrowser(
            open_source(choices["source"]), choices["since"], choices["until"], tuple(choices["nodes"]),
            tuple(choices["excluded"]), choices["detail"],
        )  # fmt: skip
    except (OSError, ValueError, KeyError) as error:
        raise Failure(exit_codes.DATA_ERROR, f"{place} can't be read: {error}") from None


def delete(name: str) -> None:
    """Forget a saved session. Raises Failure."""
    shutil.rmtree(_place(name), ignore_errors=True)
