"""Save and load history sessions, which consist of a source and its filters.

A session on the live source includes a report, because the node's own files are eventually overwritten.
"""

from __future__ import annotations

import json
import os
import re
import shutil
from pathlib import Path

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.shell.report_command import make_report
from ipc import exit_codes
from ipc.files.permissions import make_directory
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.error_conversion import file_errors_as_failure
from manage.state.history.history_session import HistoryBrowser
from manage.state.history.log_locations import LIVE, open_source
from manage.support_report.report_options import ReportRequest

_CHOICES, _REPORT = "session.json", "report"


def _directory() -> Path:
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "crm" / "history-sessions"


def history_of(session: ShellSession) -> HistoryBrowser:
    """Return the object through which `crm history` reads logs and transitions.

    On first use, open the source given with -H, or by default this node's files. Raise Failure if the source cannot be
    opened.
    """
    if session.history is None:
        name = session.history_source or LIVE
        session.history = load(name) if name in saved_names() else HistoryBrowser(open_source(name))
    return session.history


def saved_names() -> list[str]:
    """The names of all saved sessions."""
    return sorted(path.parent.name for path in _directory().glob(f"*/{_CHOICES}"))


def _session_directory(name: str, *, exists: bool = True) -> Path:
    """Return the directory of a saved `crm history` session.

    Raise Failure if the name is invalid, or if `exists` is set and there is no such session.
    """
    if not re.fullmatch(r"\w[\w.-]*", name):
        raise Failure(exit_codes.USAGE, f"invalid session name '{name}': use letters, digits, '.', '-' and '_'")
    if exists and name not in saved_names():
        raise Failure(exit_codes.NO_SUCH, f"there is no saved session '{name}'{did_you_mean(name, saved_names())}")
    return _directory() / name


def save(name: str, history: HistoryBrowser, backend: Backend) -> None:
    """Save a history session, replacing any session of the same name. Raise Failure on error."""
    place = _session_directory(name, exists=False)
    since, until = history.frame
    source = history.source.name
    with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot write", place):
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


def load(name: str) -> HistoryBrowser:
    """Load a saved history session. Raise Failure on error."""
    place = _session_directory(name) / _CHOICES
    try:
        choices = json.loads(place.read_text(encoding="utf-8"))
        return HistoryBrowser(
            open_source(choices["source"]), choices["since"], choices["until"], tuple(choices["nodes"]),
            tuple(choices["excluded"]), choices["detail"],
        )  # fmt: skip
    except (OSError, ValueError, KeyError) as error:
        raise Failure(exit_codes.DATA_ERROR, f"cannot read {place}: {error}") from None


def delete(name: str) -> None:
    """Delete a saved history session. Raise Failure if it does not exist."""
    shutil.rmtree(_session_directory(name), ignore_errors=True)
