"""`crm history` commands that select the source, time range, nodes and level of detail."""

from __future__ import annotations

import re
import shlex
import time

from msgspec import Struct

from cib.values.scalars import ValueFormatError
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.json_documents import Names, Value
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.shell.history_sessions import delete, history_of, load, save, saved_names
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.cib_backend import FileBackend
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.editing.sections import RESOURCES
from manage.state.history.history_session import HistoryBrowser
from manage.state.history.log_locations import open_source
from manage.state.history.time_formats import parse_time
from pengine.local_timezone import process_zone


class NodeHistory(Struct, frozen=True):
    """The history files of one node."""

    name: str
    log: str | None
    """The path of the log."""
    inputs: list[str]
    """The names of the scheduler inputs in the time range."""


class HistoryOverview(Struct, frozen=True):
    """The history source and its filters. Times are in seconds since the epoch, or null if no limit was set."""

    source: str
    since: float | None
    until: float | None
    excluded: tuple[str, ...]
    """The patterns of the hidden log lines."""
    nodes: list[NodeHistory]
    configured_nodes: list[str]
    """All nodes in the source's configuration, including those whose files the source lacks."""
    resources: list[str]


def source(session: ShellSession, arguments: list[str]) -> None:
    """Select where `crm history` reads from, such as the live cluster or a report.

    Without arguments, print the current source.
    """
    if not arguments:
        name = history_of(session).source.name
        session.report(Value(name), name)
        return
    chosen = open_source(arguments[0])
    session.history = HistoryBrowser(chosen)
    nodes = ", ".join(node.name for node in chosen.nodes)
    session.info(f"the history source is now {chosen.name} (nodes: {nodes})")


def limit(session: ShellSession, arguments: list[str]) -> None:
    """Set the time range that `crm history` commands cover. Without arguments, restore the default."""
    history, now, zone = history_of(session), int(time.time()), process_zone()
    try:
        ends = [parse_time(word, now, zone) if word else None for word in arguments]
    except ValueFormatError as error:
        raise CommandError(str(error)) from None
    since, until = (*ends, None, None)[:2]
    if since is not None and until is not None and since >= until:
        raise CommandError(f"'{arguments[0]}' is not before '{arguments[1]}'")
    history.since, history.until = since, until
    session.info(f"time frame: {history.frame_text}")


def refresh(session: ShellSession, arguments: list[str]) -> None:
    """Reload the cluster history from the selected source."""
    reject_stray(session, arguments, ("force", "--force"))
    history = history_of(session)
    history.source = open_source(history.source.name)


def detail(session: ShellSession, arguments: list[str]) -> None:
    """Set the level of detail of log output."""
    if not is_number(arguments[0]):
        raise CommandError(f"invalid level of detail '{arguments[0]}': use 0 for important entries or 1 for all")
    history_of(session).detail = int(arguments[0])


def setnodes(session: ShellSession, arguments: list[str]) -> None:
    """Restrict the history to the given nodes."""
    history_of(session).choose_nodes(arguments)


def exclude(session: ShellSession, arguments: list[str]) -> None:
    """Add, show or clear the patterns of log lines to hide."""
    history = history_of(session)
    if not arguments or arguments == ["show"]:
        session.report(Names(list(history.excluded)), "\n".join(history.excluded))
        return
    if arguments == ["clear"]:
        history.excluded = ()
        return
    history.excluded += (_expression(arguments[0]).pattern,)


def _expression(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as error:
        raise CommandError(f"invalid regular expression '{text}': {error}") from None


def info(session: ShellSession, arguments: list[str]) -> None:
    """Print what `crm history` is reading: its data source, the active filters, and each node's transitions and log
    file.
    """
    history = history_of(session)
    lines = [
        f"Source: {'the files of this node' if history.source.live else history.source.name}",
        f"Time frame: {history.frame_text}",
    ]
    configured, resources = _configured_names(history)
    if configured:
        lines += [f"Nodes: {' '.join(configured)}", f"Resources: {' '.join(resources)}"]
    inputs, nodes = history.inputs(), []
    for node in history.chosen:
        own = [kept.name for kept in inputs if kept.node == node.name]
        count = f"{len(own)} transitions, {own[0]} to {own[-1]}" if own else "no transitions"
        nodes.append(NodeHistory(node.name, str(node.log) if node.log else None, own))
        lines.append(f"Node {node.name}: {count}; log: {node.log or 'none'}")
    if history.excluded:
        lines.append(f"Excluded: {', '.join(history.excluded)}")
    overview = HistoryOverview(
        history.source.name, history.since, history.until, history.excluded, nodes, configured, resources
    )
    session.report(overview, "\n".join(lines))
    if history.source.live:
        session.info("to include the other nodes, run 'crm report DEST', then 'crm -H DEST history'")


def _configured_names(history: HistoryBrowser) -> tuple[list[str], list[str]]:
    """Return the nodes and resources in the source's first readable CIB."""
    for path in (node.cib for node in history.source.nodes if node.cib):
        try:
            copy = read_copy(FileBackend(str(path)))
        except Failure:
            continue
        return sorted(copy.all_node_names()), copy.names(*RESOURCES)
    return [], []


def saved_session(session: ShellSession, arguments: list[str]) -> None:
    """Save, load, delete or list named history sessions."""
    if not arguments:
        names = saved_names()
        session.report(Names(names), "\n".join(names))
        return
    if arguments[0] not in ("save", "load", "delete") or len(arguments) != 2:
        raise CommandError("expected: session save NAME, session load NAME or session delete NAME")
    verb, name = arguments
    if verb == "save":
        save(name, history_of(session), session.backend)
        session.info(f"to resume this session, run 'crm -H {shlex.quote(name)} history'")
    elif verb == "load":
        session.history = load(name)
    else:
        delete(name)
