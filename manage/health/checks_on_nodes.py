"""The health checks that query the nodes: machines, fencing, replication and conflicts with other software."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import cache

from msgspec.structs import replace

from cib.configuration import fencing_devices
from cib.document import Document
from crmd.client import ClientError
from crmd.messages import NodeFiles
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.drill.forecast_inputs import quorum_evidence, with_readings
from manage.fencing.devices.fence_device_checks import last_test
from manage.fencing.sbd.health.sbd_findings import with_sbd_findings
from manage.fencing.sbd.inspection.watchdog_fencing import check_fencing_watchdogs
from manage.health.failover_readiness.fencing import FencingReadiness
from manage.health.failover_readiness.findings import about_failover
from manage.health.failover_readiness.readiness import Observed, assess_failover
from manage.health.findings.background_health_results import NO_DC, LiveResults, not_run
from manage.health.findings.fencing_limits import about_power_off_times
from manage.health.findings.health_finding import RISK, UNSEEN, WELL, WRONG, Finding
from manage.health.node_checks.corosync_transport import about_local_transport
from manage.health.node_checks.database_replication import about_replication, replica_statuses
from manage.health.node_checks.fence_test_findings import about_last_test
from manage.health.node_checks.node_consistency import about_stalls, compare, refused_nodes
from manage.health.node_checks.node_inspection import inspect_nodes
from manage.installation.upgrade_check.on_nodes import about_pending_upgrade
from manage.installation.upgrade_check.other_versions import about_other_versions
from manage.installation.upgrade_check.supported_releases import about_unsupported_releases
from manage.nodes.joining.host_facts import addresses_of
from manage.resources.replication.state_collection import discard_during_switchover
from manage.resources.service_files.collection import examine_nodes
from manage.state.status.conditions import cluster_of
from manage.state.status.model import ClusterStatus
from manage.state.status.stopped_resources import listed
from stonith.bmc_ownership import IPMI_AGENTS

_MACHINES = "links, disks, clocks and files"


class NotPrivileged(Failure):
    """The controller does not allow this user to query the nodes."""


def run_live_checks(backend: Backend, status: ClusterStatus, data: bytes, *, is_for_root: bool = True) -> LiveResults:
    """Run the health checks that query the nodes directly.

    `data` is the CIB from which `status` was computed. Raises NotPrivileged or BackendError.
    """
    if not status.is_known or not backend.client().state().dc:
        return LiveResults([not_run(NO_DC)])
    found, members = _about_machines(backend)
    document = Document.from_bytes(data, "the CIB")
    test = last_test(backend) if status.summary.fencing_enabled else None
    if status.summary.fencing_enabled:
        found += with_sbd_findings(backend, about_last_test(document, test))
    evidence = with_readings(quorum_evidence(backend), document)
    if evidence.readings:
        after = Document.from_bytes(backend.read(), "the CIB")
        evidence = replace(evidence, readings=discard_during_switchover(evidence.readings, document, after))
    model = cache(lambda: cluster_of(document, int(time.time())))
    found += about_replication(status, model, evidence.readings)
    replication = list(replica_statuses(status, model, evidence.readings, int(time.time())))
    passed = Finding.of(
        WELL, "surroundings.ok", "no conflicting systemd units, processes or addresses, and no full disks"
    )
    nodes = inspect_nodes(backend, found)
    found += nodes.findings
    found += about_other_versions(members, nodes.remote_versions)
    found += about_unsupported_releases(members, nodes.remote_versions)
    if not any(each.check == passed.check for each in found):
        found.append(passed)
    found += FencingReadiness(document, nodes.failover, test).findings(status.fencing, addresses_of)
    found += about_power_off_times(document, has_arbiter=bool(evidence.arbiter))
    is_sbd_broken = any(each.level == WRONG and each.code.startswith("fencing.sbd-") for each in found)
    setups = examine_nodes(document, nodes.failover, int(time.time()))
    observed = Observed(nodes.failover, evidence, test, nodes.cannot_rejoin, is_sbd_broken, is_for_root, setups)
    failover = assess_failover(document, status.services, observed, int(time.time()))
    return LiveResults([*found, *about_failover(failover)], failover, replication)


def misdirected_bmcs(backend: Backend, document: Document) -> list[Finding]:
    """Ask the nodes for their BMCs' addresses, and return the devices in `document` that would reset the wrong node."""
    if not any(each.type in IPMI_AGENTS for each in fencing_devices(document)):
        return []
    return FencingReadiness(document, inspect_nodes(backend, []).failover, None).wrong_targets(addresses_of)


def _about_machines(backend: Backend) -> tuple[list[Finding], Sequence[NodeFiles]]:
    """Return the findings about the members, and the members' replies."""
    started = time.monotonic()
    try:
        answer = backend.client().change_files(None, trial=True)
    except ClientError as error:
        if error.rc == exit_codes.INSUFFICIENT_PRIVILEGES:
            raise NotPrivileged(error.rc, error.text) from error
        return [_not_checked("the nodes", error.text), *check_fencing_watchdogs(backend.parsed(), ())], ()
    took_ms = round((time.monotonic() - started) * 1000)
    found = [
        replace(finding, level=WRONG if aspect.urgent else RISK)
        for aspect in compare(answer.members, (), took_ms)
        for finding in aspect.findings
    ]
    found += about_stalls(answer.members)
    found += about_local_transport()
    if answer.off:
        found.append(_not_checked(listed(list(answer.off)), "only online nodes can be checked"))
    return [
        *refused_nodes(answer.members, answer.off, addresses_of).values(),
        *(found or [Finding.of(WELL, "machines.ok", f"{_MACHINES} are OK on all nodes")]),
        *check_fencing_watchdogs(backend.parsed(), answer.members),
        *about_pending_upgrade(answer.members),
    ], answer.members


def _not_checked(nodes: str, reason: str) -> Finding:
    return Finding.of(UNSEEN, "machines.not-run", f"{_MACHINES} of {nodes} were not checked", reason)
