"""`crm_resource -O` and `-o`: list the operations in the resource history."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator

from msgspec import Struct

from cib.document import Document
from cib.values.scalars import leading_integer
from crmd.client_errors import ClientError
from crmsh.invocation.tool_runner import ToolCall
from ipc import exit_codes
from manage.cib_backend import Backend
from manage.state.status.model import ResourceView
from manage.state.status.reader import read_status
from manage.state.status.result_codes import status_text
from manage.state.status.text_layout import format_timestamp
from pengine.document.cluster_state import HistoryEntry
from pengine.local_timezone import process_zone
from pengine.status.operation_history_order import active_range, sort_entries
from pengine.unpack import unpack

_PENDING = 193
_IDLE_MS = 1000
_AZURE_EVENT_AGENTS = ("azure-events", "azure-events-az")
_TRANSITION_LINE = "The DC is not idle, so operations are pending"
"""Azure's event agents approve a reboot of the node unless a line of the list ends with the word `pending`.

The entries alone would not stop them. Pacemaker 3's format capitalises that word, and an operation is recorded as
pending only after it has run for a second.
"""


class RecordedOperation(Struct, frozen=True):
    """An operation in a resource's history."""

    resource: str
    node: str
    task: str
    interval_ms: int
    call: int
    rc: int | None
    """The agent's exit code."""
    status: str
    last_change: int | None
    """When the result last changed, in seconds since the epoch."""
    exec_ms: int | None


class OperationHistory(Struct, frozen=True):
    """The operations of active resources since their last start."""

    operations: list[RecordedOperation]


def _recorded(
    data: Document | bytes, resource: str, node: str, everything: bool
) -> Iterator[tuple[str, str, str, ResourceView | None, HistoryEntry]]:
    """Yield the operations in the CIB's operation history, oldest first.

    Each item holds the node, the resource name, the operation key, the resource's status and the operation's result. An
    empty `resource` or `node` matches all. Unless `everything` is set, skip stopped resources, and operations from
    before a resource's last start.
    """
    document = Document.of(data)
    views = {p.id: p for r in read_status(data).resources for p in r.primitives()}
    for state in unpack(document, process_zone()).node_status:
        name = state.name or state.id or ""
        for history in state.resources:
            if (node and name != node) or (resource and history.id != resource):
                continue
            entries = sort_entries(history.entries)
            start, stop = active_range(entries)
            if not everything and start < stop:
                continue
            for place, entry in enumerate(entries):
                if everything or place >= start:
                    yield name, history.id, entry.key, views.get(history.id), entry


def _times(data: Document | bytes) -> dict[tuple[str, str], str]:
    """Return the execution times in milliseconds, keyed by node name and history entry id."""
    found: dict[tuple[str, str], str] = {}
    for entry in Document.of(data).root.iter("lrm_rsc_op"):
        state = next(entry.iterancestors("node_state"), None)
        if state is not None:
            found[state.get("uname", ""), entry.get("id", "")] = entry.get("exec-time", "")
    return found


def _status_label(entry: HistoryEntry) -> str:
    status = status_text(entry.status or 0)
    return {"complete": "Done", "pending": "Pending"}.get(status, status)


def operation_history(data: Document | bytes, resource: str = "", node: str = "") -> OperationHistory:
    """Return the recorded operations as a JSON document."""
    times = _times(data)
    operations = [
        RecordedOperation(
            name,
            where,
            entry.task,
            entry.interval_ms,
            entry.call_id,
            entry.rc,
            status_text(entry.status or 0),
            entry.last_change,
            leading_integer(times.get((where, entry.id))),
        )
        for where, name, _, _, entry in _recorded(data, resource, node, everything=False)
    ]
    return OperationHistory(operations)


def operation_lines(
    data: Document | bytes, resource: str = "", node: str = "", *, everything: bool = False
) -> list[str]:
    """Return one line per operation, in crm_resource's format."""
    times = _times(data)
    lines = []
    for where, name, key, view, entry in _recorded(data, resource, node, everything):
        head = f"{view.id}\t({view.agent}):\t {view.role}" if view else name
        rc = entry.rc if entry.rc is not None else _PENDING
        since = f", last-rc-change='{format_timestamp(entry.last_change)}'" if entry.last_change else ""
        took = times.get((where, entry.id)) or "0"
        lines.append(
            f"{head}: {key} (node={where}, call={entry.call_id}, rc={rc}{since}, exec={took}ms): {_status_label(entry)}"
        )
    return lines


def _is_in_transition(backend: Backend) -> bool:
    """Return whether a running cluster is still carrying out actions, or its DC cannot confirm the opposite."""
    try:
        if backend.live:
            backend.client().wait_idle(_IDLE_MS)
    except ClientError:
        return True
    return False


def history(call: ToolCall, backend: Backend) -> int:
    """Print the recorded operations as text or XML."""
    given, data = call.given, backend.read()
    resource, node, everything = given.get("resource"), given.get("node"), given.has("list-all-operations")
    if not call.as_xml:
        lines = operation_lines(data, resource, node, everything=everything)
        if os.environ.get("OCF_RESOURCE_TYPE") in _AZURE_EVENT_AGENTS and _is_in_transition(backend):
            lines.append(_TRANSITION_LINE)
        sys.stdout.write("".join(f"{line}\n" for line in lines))
        return exit_codes.OK
    times = _times(data)
    recorded = list(_recorded(data, resource, node, everything))
    if not recorded:
        return exit_codes.OK  # the schema does not allow an empty `operations` element
    listed = call.root.add("operations")
    for where, name, key, view, entry in recorded:
        standard, _, rest = view.agent.partition(":") if view else ("", "", "")
        listed.add(
            "operation", op=key, node=where, call=entry.call_id,
            rc=entry.rc if entry.rc is not None else _PENDING, status=_status_label(entry), rsc=name if view else None,
            agent=f"{standard}{':' if ':' in rest else '::'}{rest}" if view else None,
            last__rc__change=format_timestamp(entry.last_change) if entry.last_change else None,
            exec__time=(times.get((where, entry.id)) or "0") if entry.last_change else None,
        )  # fmt: skip
    return exit_codes.OK
