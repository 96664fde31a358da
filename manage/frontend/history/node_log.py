"""Merges a node's cluster log and console journal for a time range."""

from __future__ import annotations

from heapq import merge

from msgspec.structs import replace

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.history.node_history_files import Missing, NodeArchive
from manage.state.history.newest_log_entries import WINDOW_BYTES, Window, read_window


def read_entries(
    archive: NodeArchive, since: float, until: float, *, most: int = WINDOW_BYTES, everything: bool = True
) -> tuple[Window, list[Missing]]:
    """Return a node's log entries in time order, and a description of any data that is unavailable.

    Raise Failure if the cluster log is unreadable.
    """
    try:
        window = read_window(archive.logs, archive.node, since, until, archive.zone, most=most, everything=everything)
    except OSError as error:
        raise Failure(
            exit_codes.NO_INPUT, f"cannot read the log of {archive.node}: {error.strerror or 'timed out'}"
        ) from None
    missing = [] if archive.logs else [Missing(archive.node, "no log was found")]
    try:
        own = read_window(
            archive.console, archive.node, window.since, until, archive.zone, most=most, everything=everything
        )
    except Failure, OSError:
        return window, missing  # There is no journal without systemd. The cluster log also records changes.
    return replace(window, entries=[*merge(window.entries, own.entries, key=lambda entry: entry.at)]), missing
