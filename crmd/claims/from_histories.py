"""Derives claims from the operation histories, for a CIB that has no ledger."""

from __future__ import annotations

from collections.abc import Iterator

from cib.document import Document
from cib.typed_views.claims import Claim
from cib.typed_views.status_view import HistoryEntryView, resource_history
from crmd.recorded.operation_history import may_run
from lrmd.action_types import PROMOTED_EXITS, may_be_active
from lrmd.messages import OperationStatus


def claims_in_histories(document: Document) -> Iterator[Claim]:
    """Yield a claim for each operation history that does not prove its resource to be stopped."""
    for state in document.root.iterfind("status/node_state[@uname]"):
        for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
            name = history.get("id", "")
            entries = resource_history(document, state.get("id", ""), name)
            if role := _role(entries, history.get("last-role", "")):
                agent = (history.get("class", ""), history.get("provider", ""), history.get("type", ""))
                yield Claim(state.get("uname", ""), name, *agent, promoted=role == "Promoted")


def _role(entries: tuple[HistoryEntryView, ...], last_role: str) -> str:
    singles = [each for each in entries if not each.interval_ms]
    for entry in singles:
        if entry.status == OperationStatus.PENDING and entry.operation != "monitor":
            return "Promoted" if entry.operation in ("promote", "demote") else "Started"
    results = tuple(each for each in singles if each.status != OperationStatus.PENDING)
    if not results:
        return last_role
    last = max(results, key=lambda each: each.call_id)
    if not may_run(results) or (last.operation == "monitor" and not may_be_active(last.rc, OperationStatus.DONE)):
        return ""
    return "Promoted" if last.rc in PROMOTED_EXITS or last.operation == "promote" else "Started"
