"""Health findings about resources that are stopped, failing or unmanaged."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from ipc.status_notices import migration_target_topic
from lrmd.messages import OperationStatus
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import REMEMBERED_S, RISK, WRONG, Finding
from manage.health.findings.node_health_checks import END_MAINTENANCE
from manage.state.status.config_change_summary import label_for_enabling
from manage.state.status.failures import FLAPPING_COUNT, failover_advice
from manage.state.status.model import ClusterStatus, FailureView, ResourceView, ToleratingMonitor
from manage.state.status.stopped_resources import StoppedResources, newest_failure, show_failures

_INFINITELY_OFTEN = 1_000_000
_FLAPPING_S = 120
"""A resource with FLAPPING_COUNT failures is flapping if the last one is this recent."""


def about_resources(status: ClusterStatus, idle: list[StoppedResources]) -> Iterator[Finding]:
    """Yield health findings for resources that are stopped, multiply active or unmanaged."""
    if status.summary.maintenance_mode:
        summary, deed = "the cluster is in maintenance", label_for_enabling("maintenance-mode")
        yield Finding.of(
            RISK,
            "resources.maintenance-mode",
            summary,
            "resources are not monitored or recovered",
            remedy=END_MAINTENANCE,
            deed=deed,
        )
    if status.summary.stop_all:
        advice = advise("Allow the resources to start", "crm configure property", "stop-all-resources=false")
        summary = "all resources are stopped because stop-all-resources is set"
        yield Finding.of(RISK, "resources.stop-all", summary, remedy=advice)
    offline = {(node.name,) for node in status.nodes if node.absent or (node.kind == "remote" and not node.online)}
    for each in idle:
        if not each.for_quorum and each.names not in offline:  # A connection is reported with its node.
            yield Finding.of(
                WRONG,
                "resources.not-running",
                each.summary,
                each.cause,
                remedy=each.remedy,
                last=each.last,
                resources=each.names,
                facts={"reason": each.kind} | ({"depends_on": each.needed} if each.needed else {}),
            )
    reported = {name for each in idle for name in each.names}
    unmanaged: dict[str, Finding] = {}
    topics = set(status.topics.values())
    for resource in status.resources:
        if resource.disabled or resource.kind in ("clone", "bundle"):
            continue
        for primitive in resource.primitives():
            name, nodes = primitive.id, tuple(node.name for node in primitive.nodes if node.online)
            if primitive.disabled or primitive.not_run or name in reported:
                continue
            if len(nodes) > 1 and not primitive.agent.startswith("stonith:"):
                code, summary = "resources.multiple-active", f"{name} runs on {', '.join(nodes)}"
                yield Finding.of(
                    WRONG,
                    code,
                    summary,
                    "it must be active on only one node",
                    resources=(name,),
                    facts={"nodes": nodes},
                )
            elif migration_target_topic(name) in topics:
                continue  # The notice has the remedy. Setting is-managed would have no effect.
            elif nodes and not primitive.managed and not _inherits_maintenance(primitive, status):
                is_whole = resource.maintenance if primitive.maintenance else not resource.managed
                unmanaged[resource.id if is_whole else name] = _unmanaged(resource if is_whole else primitive)
    yield from unmanaged.values()


def about_failures(status: ClusterStatus, idle: list[StoppedResources]) -> Iterator[Finding]:
    """Yield findings for the resources' fail counts.

    Resources in `idle` are skipped, because they are already reported as not running.
    """
    reported = {name for each in idle for name in each.names}
    thresholds: dict[str, int] = {}
    places: dict[str, list[tuple[int, str, int]]] = {}
    for node, histories in status.history:
        for history in histories:
            if history.fail_count > 0 and history.resource not in reported:
                places.setdefault(history.resource, []).append((history.last_failure, node.name, history.fail_count))
                thresholds[history.resource] = history.threshold or _INFINITELY_OFTEN
    remote = {node.name for node in status.nodes if node.kind != "cluster"}
    for resource, failures in places.items():
        subject = f"the connection to {resource}" if resource in remote else resource
        nodes = tuple(node for _, node, _ in failures)
        last, where, count = max(failures)
        failure = newest_failure(status, resource, where)
        often = f" {count} times" if 1 < count < _INFINITELY_OFTEN else ""
        advice = show_failures(resource)
        # A resource that has reached its threshold has left the node.
        if FLAPPING_COUNT <= count < thresholds[resource] and status.summary.updated - last < _FLAPPING_S:
            level, code, summary = WRONG, "failures.flapping", f"{subject} keeps failing,{often} on {where}"
            if thresholds[resource] >= _INFINITELY_OFTEN and resource not in remote:
                advice = advise(
                    f"{failover_advice(resource)}, or show the error output", "crm resource failures", resource
                )
        else:
            level, code, summary = RISK, "failures.failed", f"{subject} has failed{often} on {', '.join(nodes)}"
        finding = Finding.of(
            level,
            code,
            summary,
            _with_task(failure) if failure is not None else "",
            remedy=advice,
            last=last,
            resources=(resource,),
            facts={"nodes": nodes, "count": count},
        )
        yield replace(finding, text=f"{summary} ({finding.cause})") if finding.cause else finding


def about_missing_secrets(status: ClusterStatus, idle: list[StoppedResources]) -> Iterator[Finding]:
    """Report the nodes that cannot take over a resource because they lack its secret."""
    reported = {name for each in idle for name in each.names}
    for failure in status.failures:
        if failure.status_code == OperationStatus.NO_SECRETS and failure.resource not in reported:
            yield Finding.of(
                RISK,
                "failures.secret-missing",
                f"{failure.resource} cannot run on {failure.node}, because one of its secrets is missing there",
                remedy=advise("Copy the secret from a node that has it", "cibsecret sync"),
                resources=(failure.resource,),
                facts={"nodes": (failure.node,)},
            )


def about_tolerated_failures(status: ClusterStatus) -> Iterator[Finding]:
    """Report the monitors that are failing, or failed recently, without causing a recovery."""
    for node, histories in status.history:
        for history in histories:
            for monitor in history.tolerating:
                failures = monitor.failures
                if failures.consecutive or status.summary.updated - failures.last_failure < REMEMBERED_S:
                    yield _tolerated(history.resource, node.name, monitor)


def _tolerated(resource: str, node: str, monitor: ToleratingMonitor) -> Finding:
    failures, subject = monitor.failures, f"the monitor of {resource} on {node}"
    if failures.consecutive:
        code, cause, advice = "failures.tolerating", monitor.reason, None
        summary = f"{subject} is failing ({failures.consecutive} of {failures.limit} tolerated failures)"
    else:
        code, cause = "failures.tolerated", ""
        summary = f"{subject} had {failures.total} tolerated {'failure' if failures.total == 1 else 'failures'}"
        advice = advise("Find the cause in the log, then clear this warning", "crm resource refresh", resource, node)
    facts = {
        "consecutive": failures.consecutive,
        "limit": failures.limit,
        "count": failures.total,
        "interval_ms": monitor.interval_ms,
    }
    last = failures.last_failure
    return Finding.of(
        RISK, code, summary, cause, remedy=advice, resources=(resource,), node=node, facts=facts, last=last
    )


def _unmanaged(resource: ResourceView) -> Finding:
    name = resource.id
    if resource.maintenance:
        return Finding.of(
            RISK,
            "resources.maintenance",
            f"{name} is in maintenance",
            "it is not monitored or recovered",
            remedy=advise("When the work is finished, end the maintenance", "crm maintenance off", name),
            resources=(name,),
            deed=label_for_enabling("maintenance", name),
        )
    summary, advice = f"{name} is unmanaged", advise("Let the cluster manage it", "crm resource manage", name)
    return Finding.of(
        RISK,
        "resources.unmanaged",
        summary,
        "the cluster will not recover from a failure",
        remedy=advice,
        resources=(name,),
    )


def _inherits_maintenance(primitive: ResourceView, status: ClusterStatus) -> bool:
    return status.summary.maintenance_mode or any(node.maintenance for node in primitive.nodes)


def _with_task(failure: FailureView) -> str:
    reason = failure.cause
    return reason if reason.startswith(f"{failure.task} ") else f"{failure.task}: {reason}"
