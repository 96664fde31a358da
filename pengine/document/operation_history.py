"""Parse the operation history of one resource on one node."""

from __future__ import annotations

from cib.values.scalars import leading_integer
from cib.values.xml_element_interface import Element
from ipc.immediate_monitor import IMMEDIATE_MONITOR, from_attribute
from ipc.operation_advice import ADVICE, parse_advice
from ipc.tolerated_failures import TOLERATED_FAILURES, ToleratedFailures
from pengine.document.cluster_state import HistoryEntry, ResourceHistory

_RC_ERROR = 1


def read_history(element: Element) -> ResourceHistory:
    """Parse an `lrm_resource` element."""
    return ResourceHistory(
        id=element.get("id") or "",
        standard=element.get("class") or "",
        provider=element.get("provider"),
        type=element.get("type") or "",
        container=element.get("container"),
        shutdown_lock=leading_integer(element.get("shutdown-lock")) or None,  # 0 means that the lock was released
        entries=tuple([_history_entry(op) for op in element if op.tag == "lrm_rsc_op"]),
        last_role=element.get("last-role"),
        advice=None if (advice := element.get(ADVICE)) is None else parse_advice(advice),
    )


def _history_entry(op: Element) -> HistoryEntry:
    get = dict(op.items()).get
    identifier = get("id") or ""
    call_id = leading_integer(get("call-id"))
    rc, status = leading_integer(get("rc-code")), leading_integer(get("op-status"))
    if rc is not None and rc < 0 and status is not None and status >= 0:
        rc = _RC_ERROR  # Pacemaker 1.0 and 1.1 wrote -2 for a time-out, and -1 for an agent that was killed
    last_change, tolerated = leading_integer(get("last-rc-change")), get(TOLERATED_FAILURES)
    return HistoryEntry(
        id=identifier,
        task=get("operation") or "",
        key=get("operation_key") or identifier,
        interval_ms=leading_integer(get("interval")) or 0,
        call_id=-1 if call_id is None else call_id,
        rc=rc,
        status=status,
        last_change=last_change,
        transition_key=get("transition-key"),
        transition_magic=get("transition-magic"),
        digest=get("op-digest"),
        restart_digest=get("op-restart-digest"),
        secure_digest=get("op-secure-digest"),
        force_restart=get("op-force-restart"),
        secure_parameters=get("op-secure-params"),
        feature_set=get("crm_feature_set"),
        migrate_source=get("migrate_source"),
        migrate_target=get("migrate_target"),
        exit_reason=get("exit-reason"),
        tolerated=ToleratedFailures.from_attribute(tolerated, call_id, last_change) if tolerated else None,
        immediate=from_attribute(immediate, call_id) if (immediate := get(IMMEDIATE_MONITOR)) else None,
    )
