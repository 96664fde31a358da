"""Fencing actions as text, in the layout of crm_mon."""

from __future__ import annotations

from manage.state.status.display_options import ShowOptions
from manage.state.status.fencing_attempts import Attempts, failed_attempts
from manage.state.status.model import ClusterStatus, FencingView
from manage.state.status.text_layout import Block, Item, format_timestamp
from stonith.messages import FencingState


def fencing_blocks(status: ClusterStatus, options: ShowOptions) -> list[Block]:
    """Return the fencing sections of the text status."""
    records = [record for record in status.fencing if options.shows(_section_of(record.state))]
    if options.shows("fencing-succeeded"):
        return [Block("Fencing History", [Item(fencing_line(record)) for record in records])]
    failed = failed_attempts(status.fencing) if options.shows("fencing-failed") else []
    pending = [Item(fencing_line(record)) for record in records if not record.state.is_over]
    return [
        Block("Failed Fencing Actions", [Item(_attempts_line(attempts)) for attempts in failed]),
        Block("Pending Fencing Actions", pending),
    ]


def _section_of(state: FencingState) -> str:
    return "fencing-succeeded" if state.succeeded else "fencing-failed" if state.is_over else "fencing-pending"


def _attempts_line(attempts: Attempts) -> str:
    """Describe the last failed attempt to fence a node, with the number of attempts."""
    times = len(attempts.failed)
    since = f" ({times} times since '{format_timestamp(attempts.failed[-1].when)}')" if times > 1 else ""
    overcome = " (a later attempt succeeded)" if attempts.overcome else ""
    return f"{fencing_line(attempts.newest)}{since}{overcome}"


def fencing_line(record: FencingView) -> str:
    """Describe a fencing action in one line."""
    verb = {"off": "turning off", "on": "turning on"}.get(record.action, record.action)
    origin = f"client={record.client}, origin={record.origin}"
    reason = f" ({record.reason})" if record.reason else ""
    if not record.state.is_over:
        return f"{verb} of {record.target} pending: {origin}{reason}"
    result = "successful" if record.state.succeeded else record.state.value
    by = f"delegate={record.executed_by}, " if record.executed_by else ""
    done = "completed" if record.state.succeeded else record.state.value
    return f"{verb} of {record.target} {result}{reason}: {by}{origin}, {done}='{format_timestamp(record.when)}'"
