"""Renders the operation history and the failed operations as text, in the layout of crm_mon."""

from __future__ import annotations

from collections.abc import Callable

from cib.values.scalars import readable_interval
from manage.state.status.display_options import ShowOptions, shown_history, shown_node
from manage.state.status.model import ClusterStatus, FailureView, HistoryView, OperationView
from manage.state.status.node_text import node_name
from manage.state.status.text_layout import Block, Item, format_timestamp


def history_blocks(status: ClusterStatus, options: ShowOptions) -> list[Block]:
    """Return the Operations section, or the Migration Summary if only fail counts are requested."""
    operations = options.shows("operations")
    if not operations and not options.shows("failcounts"):
        return []
    items = []
    for node, histories in status.history:
        if not shown_node(options, node):
            continue
        lines = [_history_item(h, operations, options) for h in histories if _history_shown(h, options, operations)]
        if lines:
            items.append(Item(f"Node: {node_name(node, options.detail)}:", lines))
    return [
        Block(
            "Operations" if operations else "Migration Summary", items, always=not operations and bool(status.history)
        )
    ]


def _history_shown(history: HistoryView, options: ShowOptions, operations: bool) -> bool:
    if not shown_history(options, history.resource):
        return False
    return bool(history.operations) if operations else history.fail_count > 0


def _history_item(history: HistoryView, operations: bool, options: ShowOptions) -> Item:
    text = history.resource
    if history.orphaned:
        text += ": orphan"
    else:
        text += f": migration-threshold={history.threshold or 1_000_000}"
        if history.fail_count > 0:
            count = "INFINITY" if history.fail_count >= 1_000_000 else history.fail_count
            text += f" fail-count={count}"
        if history.last_failure > 0:
            text += f" last-failure='{format_timestamp(history.last_failure)}'"
    if not operations:
        return Item(text)
    return Item(f"{text}:", [Item(_operation_line(operation, options)) for operation in history.operations])


def _operation_line(operation: OperationView, options: ShowOptions) -> str:
    text = f"({operation.call}) {operation.task}"
    if operation.interval_ms:
        text += f': interval="{operation.interval_ms}ms"'
    if options.timing:
        text += ":" if not operation.interval_ms else ""
        if operation.last_change:
            text += f' last-rc-change="{format_timestamp(operation.last_change)}"'
        if operation.exec_ms is not None:
            text += f' exec-time="{operation.exec_ms}ms"'
        if operation.queue_ms is not None:
            text += f' queue-time="{operation.queue_ms}ms"'
        text += f" rc={operation.rc} ({operation.rc_text})"
    return text


def failure_blocks(status: ClusterStatus, options: ShowOptions) -> list[Block]:
    """Return the Failed Resource Actions section."""
    if not options.shows("failures"):
        return []
    line: Callable[[FailureView], str] = failure_detail if options.detail else failure_line
    items = []
    for failure in status.failures:
        if options.only_nodes is not None and failure.node not in options.only_nodes:
            continue
        if options.only_resources is not None and failure.resource not in options.only_resources:
            continue
        items.append(Item(line(failure)))
    return [Block("Failed Resource Actions", items)]


def failure_line(failure: FailureView) -> str:
    """Describe a failed operation in one line."""
    interval = f"{readable_interval(failure.interval_ms)}-interval " if failure.interval_ms else ""
    task = "probe" if failure.task == "monitor" and not failure.interval_ms else failure.task
    text = f"{failure.resource} {interval}{task} on {failure.node}"
    if failure.status_code == 0:
        text += f" returned '{failure.rc_text}'"
        text += f" ({failure.reason})" if failure.reason else ""
    else:
        text += f" could not be executed ({failure.status}"
        text += f": {failure.reason})" if failure.reason else ")"
    if failure.last_change:
        text += f" at {format_timestamp(failure.last_change)}"
    if failure.exec_ms:
        text += f" after {readable_interval(failure.exec_ms)}"
    return text


def failure_detail(failure: FailureView) -> str:
    """Describe a failed operation in the detailed format of crm_mon."""
    reason = f", exitreason='{failure.reason}'" if failure.reason else ""
    changed = f", last-rc-change='{format_timestamp(failure.last_change)}'" if failure.last_change else ""
    times = f", queued={failure.queue_ms or 0}ms, exec={failure.exec_ms or 0}ms" if failure.last_change else ""
    return (
        f"{failure.key} on {failure.node} '{failure.rc_text}' ({failure.rc}): call={failure.call}, "
        f"status='{failure.status}'{reason}{changed}{times}"
    )
