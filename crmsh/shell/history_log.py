"""Commands of the history level that show logs."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable

from msgspec import Struct

from cib.configuration import bundle_parts
from cib.tree.xml import descendants
from cib.values.attribute_names import base_name
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.shell.history_sessions import history_of
from ipc.text.control_characters import escape_controls, join_lines
from manage.cib_backend import BackendError
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.sections import RESOURCES
from manage.configuration.editing.working_copy import WorkingCopy
from manage.state.history.history_session import HistoryBrowser
from manage.state.history.log_entry import LogEntry
from manage.state.history.log_filters import about_nodes, about_resources, is_event, is_notable
from manage.state.history.scheduler_replay import read_input
from manage.state.status.failures import failure_lines, failures_of
from manage.state.status.model import ClusterStatus
from manage.state.status.reader import read_status
from manage.state.status.resource_location import primitive_names


class Log(Struct, frozen=True):
    """Log entries, oldest first. Times are in seconds since the epoch."""

    entries: list[LogEntry]


def show_entries(
    session: ShellSession, wanted: Callable[[LogEntry], bool], entries: Iterable[LogEntry] | None = None
) -> None:
    """Print the log entries for which `wanted` returns true.

    If `entries` is not given, search all entries in the selected time range.
    """
    history = history_of(session)
    shown = False
    for entry in history.entries() if entries is None else entries:
        if wanted(entry):
            session.report(Log([entry]), escape_controls(entry.line, keep="\n"), append=True)
            shown = True
    if not shown:
        session.report(Log([]))
        session.info(f"no log entries in the time frame ({history.frame_text}); use 'limit' to change it")


def log(session: ShellSession, arguments: list[str]) -> None:
    """Show the logs."""
    history = history_of(session)
    known = [node.name for node in history.source.nodes]
    for name in arguments:
        if name not in known:
            raise CommandError(f"there is no log of '{name}'{did_you_mean(name, known)}")
    show_entries(session, lambda entry: (not arguments or entry.node in arguments) and in_detail(history, entry))


def in_detail(history: HistoryBrowser, entry: LogEntry) -> bool:
    """Return whether a log entry is shown at the selected level of detail."""
    return history.detail > 0 or not entry.event or is_notable(entry)


def events(session: ShellSession, arguments: list[str]) -> None:
    """Show the log entries about changes and failures."""
    show_entries(session, is_event)


def resource(session: ShellSession, arguments: list[str]) -> None:
    """Show what happened to resources."""
    history = history_of(session)
    status = _current_status(session) if history.source.live else None
    # Only a DC keeps scheduler inputs, so other nodes learn the members of a resource from the status.
    names = frozenset(each for name in arguments for each in primitive_names(status.resources if status else [], name))
    members = sorted(names - set(map(base_name, arguments)))
    show_entries(session, about_resources([*_with_members(history, arguments), *members]))
    if status is not None and history.until is None:
        lines = failure_lines(status, int(time.time()), names)
        text = join_lines(("Current failures on all nodes:", *lines)) if lines else ""
        session.report(failures_of(status, names), text)


def _current_status(session: ShellSession) -> ClusterStatus | None:
    """Return the cluster status, or None if the cluster is not running on this node."""
    try:
        return read_status(session.backend.parsed())
    except BackendError:
        return None


def _with_members(history: HistoryBrowser, names: list[str]) -> list[str]:
    """Return the resource names together with the members of any groups, clones and bundles among them."""
    inputs = history.inputs(all_times=True)
    if not inputs:
        return names
    copy = WorkingCopy.from_bytes(read_input(inputs[-1]))
    found = list(names)
    for name in names:
        element = copy.find(name)
        if element is None:
            # The resource may have been deleted since. Search the log for it anyway.
            continue
        found += [child.get("id", "") for child in descendants(element) if child.tag in RESOURCES]
        found += sorted(bundle_parts(copy.document).get(name, ()))
    return list(dict.fromkeys(found))


def node(session: ShellSession, arguments: list[str]) -> None:
    """Show what happened to nodes."""
    show_entries(session, about_nodes(arguments))
