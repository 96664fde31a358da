"""Health findings about services.

An unavailable service is never reported as healthy, and a service in an unknown state is never reported as down.
"""

from __future__ import annotations

from collections.abc import Iterator

from manage.health.findings.health_finding import RISK, UNSEEN, WRONG, Finding
from manage.state.status.model import ClusterStatus
from manage.state.status.service_text import summary
from manage.state.status.stopped_resources import StoppedResources, listed, show_failures, show_reason
from pengine.explain.availability_types import Service


def exclude_recovering(status: ClusterStatus, idle: list[StoppedResources]) -> list[StoppedResources]:
    """Return the stopped resources in `idle`, except those that are being recovered or whose state is unknown."""
    elsewhere = {name for each in status.services if _is_recovering_or_unknown(each) for name in names_of(each)}
    if status.summary.maintenance_mode:
        return [] if status.services else idle
    return [each for each in idle if each.for_quorum or not elsewhere.issuperset(each.names)]


def about_services(status: ClusterStatus, idle: list[StoppedResources], *, is_fencing_stuck: bool) -> Iterator[Finding]:
    """Yield a finding for each unavailable service, unless one of the stopped resources in `idle` already
    explains it.
    """
    told = {name for each in idle for name in each.names}
    unseen: dict[str, list[Service]] = {}
    for service in status.services:
        names = names_of(service)
        if service.state == "unknown":
            unseen.setdefault(service.cause, []).append(service)
        elif (
            not service.is_served
            and service.state != "off"
            and (_is_recovering_or_unknown(service) or told.isdisjoint(names))
        ):
            yield _not_served(service, status, is_fencing_stuck=is_fencing_stuck)
    for why, found in unseen.items():
        # Maintenance has its own finding, which covers the services that were running when it began.
        doubtful = [each.name for each in found if each.connecting or not all(part.nodes for part in each.parts)]
        if doubtful and status.summary.coordinator.quorate:
            yield Finding.of(
                UNSEEN,
                "resources.unknown",
                f"the state of {listed(doubtful)} is unknown",
                why,
                resources=tuple(doubtful),
            )


def about_troubled(status: ClusterStatus, found: list[Finding]) -> Iterator[Finding]:
    """Yield a health finding for each running service that has a failed operation but no fail count.

    Services that already appear in the findings `found` are skipped.
    """
    told = {name for each in found for name in each.resources}
    failed = {each.resource.partition(":")[0] for each in status.failures}
    for service in status.services:
        names = names_of(service)
        if service.state == "troubled" and told.isdisjoint(names) and not failed.isdisjoint(names):
            text = f"{service.name} {service.text}"
            way = show_failures(service.name)
            yield Finding.of(RISK, "failures.recovered", text, service.cause, remedy=way, resources=(service.name,))


def names_of(service: Service) -> tuple[str, ...]:
    """Return the IDs of a service's top-level resources and primitives, beginning with those that are not running."""
    missing = (part.name for part in service.parts if not part.nodes)
    return tuple(
        dict.fromkeys((*missing, *service.resources, *(name for part in service.parts for name in part.primitives)))
    )


def _is_recovering_or_unknown(service: Service) -> bool:
    return service.state == "unknown" or bool(service.targets or service.awaited or service.connecting)


def _not_served(service: Service, status: ClusterStatus, *, is_fencing_stuck: bool) -> Finding:
    text = summary(service, status.summary.updated)
    is_mending = bool(service.targets or service.connecting) or (bool(service.awaited) and not is_fencing_stuck)
    way = None
    if not is_mending and not service.awaited:
        way = show_reason(service.name)
    absent = tuple(part.name for part in service.parts if not part.nodes and part.single)
    return Finding.of(
        WRONG,
        "resources.not-served",
        text,
        service.cause,
        remedy=way,
        facts={"service": service.name, "state": service.state},
        resources=absent or (service.name,),
        is_mending=is_mending,
    )
