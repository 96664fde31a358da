"""The rows of the service table on the first screen of the console and of `crm_mon`."""

from __future__ import annotations

from typing import NamedTuple

from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.resources import ResourceStates
from manage.health.findings.health_finding import RISK, WELL
from manage.state.status.display_words import OFF, URGENCY, ShownState, node_names
from manage.state.status.failover_readiness import ServiceFailover
from pengine.explain.availability_types import Service


class Readiness(NamedTuple):
    """Whether another node could take over a service, in a few words."""

    text: str
    level: str


_NOT_CHECKED = Readiness("not checked", OFF)


class ServiceRow(NamedTuple):
    """One service with its actual state."""

    service: Service
    state: ShownState
    location: str
    """The current or last known nodes. If there are none, `-> NODE` names the node of a planned start."""
    failover: Readiness | None
    details: str
    """Why the service is not running normally, if it is not."""


def service_table(snapshot: Snapshot) -> list[ServiceRow]:
    """Return a row for each service. Problems come first. Raises Failure."""
    states = ResourceStates(snapshot.brief_status)
    rows = (_row(each, states.of_service(each), _current(snapshot, each)) for each in snapshot.brief_status.services)
    return sorted(rows, key=lambda row: URGENCY[row.state.level])


def _current(snapshot: Snapshot, service: Service) -> Readiness | None:
    """Return a running service's failover readiness, but never the result for an earlier configuration."""
    reading, contact = snapshot.reading, snapshot.contact
    if not service.is_served or not snapshot.is_whole or reading.part is not None or (contact and contact.is_lost):
        return None
    if reading.checked_configuration and reading.checked_configuration < reading.document.version[:2]:
        return Readiness("checking", OFF)
    found = snapshot.failover.get(service.name)
    return readiness(found) if found else _NOT_CHECKED


def _row(service: Service, state: ShownState, failover: Readiness | None) -> ServiceRow:
    location = state.location or (f"-> {node_names(service.targets)}" if service.targets else "")
    is_plain = service.state in ("runs", "troubled", "unknown") or service.is_stop_complete
    details = "; ".join(filter(None, ("" if is_plain else f"{service.name} {service.text}", service.cause)))
    return ServiceRow(service, state, location, failover, details)


def readiness(failover: ServiceFailover) -> Readiness:
    """Summarise a service's failover readiness."""
    return {
        "ready": Readiness(f"ready: {node_names(failover.ready, 1)}", RISK if failover.blocked else WELL),
        "not-checked": _NOT_CHECKED,
        "blocked": Readiness("blocked", RISK),
        "pinned": Readiness("pinned", OFF),
    }[failover.state]
