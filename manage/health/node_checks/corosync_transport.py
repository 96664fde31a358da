"""Reports a corosync.conf that does not use the knet transport."""

from __future__ import annotations

from collections.abc import Iterable

from ipc.tool_error import Failure
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, Finding
from manage.stack.corosync import knet_conversion, local_corosync


def local_transport() -> str:
    """Return the old transport in this node's corosync.conf, or "" for knet. Raises Failure."""
    with local_corosync.conf_errors_as_failure():
        return knet_conversion.old_transport(local_corosync.read_root())


def about_transports(transports: Iterable[str]) -> list[Finding]:
    """Return a finding if any node uses an old transport."""
    old = " and ".join(sorted(set(transports) - {""}))
    cause = "Corosync 3 supports encryption and redundant links only with the knet transport"
    instruction, risk = "Stop the cluster on all nodes, then convert the file", "The conversion requires downtime."
    remedy = advise(instruction, "crm cluster health", "knet", "--fix", risk=risk)
    summary = f"corosync.conf uses {old}"
    return [Finding.of(RISK, "machines.corosync-transport", summary, cause, remedy=remedy)] if old else []


def about_local_transport() -> list[Finding]:
    """Check this node's file. `corosync_consistency` reports files that are unreadable or differ between nodes."""
    try:
        return about_transports([local_transport()]) if local_corosync.is_engine() else []
    except Failure:
        return []
