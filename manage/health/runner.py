"""Collects the inputs of the health check from a cluster or a file."""

from __future__ import annotations

import shlex
import time
from collections.abc import Sequence
from contextlib import suppress

from cib.document import Document
from crmd.client import ClientError
from crmd.remote_access.remote_node_certificates import is_remote_machine
from heartbeat.systemd_unit import UNIT, query_unit
from ipc.files.node_directories import NodeDirectories
from ipc.status_notices import CIB_EDIT
from manage import controller_connection
from manage.cib_backend import Backend, BackendError
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.checks.verify import verify_cib
from manage.health.assessment import about_divergences, all_findings, results_for_file
from manage.health.checks_on_nodes import NotPrivileged, run_live_checks
from manage.health.findings.background_health_results import expire_report, read_report
from manage.health.findings.health_finding import Finding
from manage.health.findings.notice_health_checks import about_pending_edit
from manage.resources.operations.move_constraints import leftovers
from manage.state.command_outcomes.predicted_actions import inactive_reasons_of
from manage.state.status.conditions import cluster_of
from manage.state.status.controller_status import query_controller_status
from manage.state.status.model import ClusterStatus
from manage.state.status.service_status import read_status_with_services
from manage.state.status.stopped_resources import names_to_explain


def examine(backend: Backend) -> tuple[ClusterStatus, list[Finding]]:
    """Run the cluster health checks, and return the cluster status and all findings.

    For a privileged user, the nodes are queried now. Other users get the results of the DC's last background check.
    Raises BackendError.
    """
    try:
        data, status = read_state(backend)
    except BackendError as error:
        if backend.live and not controller_connection.is_remote():
            error.details = (*error.details, *_blocking_units())
        raise
    if backend.live:
        try:
            live = run_live_checks(backend, status, data)
            expire_report(backend.client())
        except NotPrivileged:
            live = read_report(backend.client())
    else:
        live = results_for_file(Document.from_bytes(data, "the CIB"), status)
    status.failover, status.replication = list(live.failover), list(live.replication)
    return status, assess(backend, status, data, live.findings)


def _blocking_units() -> list[str]:
    """Describe the systemd units that keep the local node from starting. The node cannot record these reasons."""
    if query_unit().active in ("", "active"):
        return []
    words = {"failed": "has failed", "activating": "is still starting"}
    return [
        f"  {unit} {words[state]}: run 'systemctl status {shlex.quote(unit)}' for details"
        for unit in ("sbd.service", "corosync.service", UNIT)
        if (state := query_unit(unit).active) in words
    ]


def read_state(backend: Backend) -> tuple[bytes, ClusterStatus]:
    """Return the CIB and its status. Raises BackendError."""
    data = backend.read()
    status = read_status_with_services(data)
    if (parts := query_controller_status(backend)) is not None:
        parts.merge_into(status)
    return data, status


def assess(backend: Backend, status: ClusterStatus, data: bytes, live: Sequence[Finding]) -> list[Finding]:
    """Run the health checks on the CIB and status, and return their findings combined with `live`.

    `live` has the findings of the checks that query the nodes.
    """
    if backend.live:
        with suppress(ClientError):
            kept = backend.client().divergences()
            live = [*live, *about_divergences(kept, int(time.time()))]
            # The notice is missing without a DC.
            has_notice = any(topic.code == CIB_EDIT for topic in status.topics.values())
            if not has_notice and any(each.edit == "pending" for each in kept):
                live = [*live, about_pending_edit()]
    why = inactive_reasons_of(data, names_to_explain(status)) if status.is_known else {}
    document = Document.from_bytes(data, "the CIB")
    reports, moves = verify_cib(data), leftovers(read_copy(backend))
    found = all_findings(document, status, reports, moves, why, live, lambda: cluster_of(document, int(time.time())))
    if backend.live and is_remote_machine(NodeDirectories.from_environment().config):
        # A remote node receives the CIB with its secrets masked.
        return [each for each in found if each.code != "configuration.mask"]
    return found
