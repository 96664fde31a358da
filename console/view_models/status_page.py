"""The service table of the Status page."""

from __future__ import annotations

from collections import Counter

from msgspec import Struct

from manage.frontend.actions.move_destinations import MOVES
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.action_buttons import Choice, row_buttons
from manage.frontend.view_models.services import ServiceRow, service_table
from manage.health.findings.health_finding import WELL
from manage.state.status.failover_readiness import ServiceFailover

ROWS_MAX = 30
_ABOVE_FINDINGS_MAX = 12
WITH_ALL_ACTIONS_MAX = 8
"""The number of rows up to which all actions are shown. Beyond it, each row offers only Move."""


class ServiceSummary(Struct, frozen=True):
    """The services to list, and counts for the remaining services."""

    shown: list[tuple[ServiceRow, list[Choice]]]
    others: list[tuple[str, str, int]]
    """The level, condition and count for each state of the remaining services."""
    failover: list[ServiceFailover]
    """The failover readiness of up to ROWS_MAX services, the blocked ones first."""

    @property
    def is_long(self) -> bool:
        """Whether the table would push the health findings off the first screen."""
        return len(self.shown) > _ABOVE_FINDINGS_MAX


def service_summary(snapshot: Snapshot) -> ServiceSummary:
    """Return the service table of up to ROWS_MAX rows. Healthy services are omitted first. Raises Failure."""
    every = service_table(snapshot)
    if len(every) > ROWS_MAX:
        every.sort(key=lambda each: each.state.level == WELL)
    shown = every[:ROWS_MAX]
    others = Counter((each.state.level, each.state.condition) for each in every[ROWS_MAX:])
    views = {view.id: view for view in snapshot.brief_status.resources}

    def buttons(row: ServiceRow) -> list[Choice]:
        view, is_settled = views.get(row.service.name), row.service.is_served or row.service.state == "off"
        offered = row_buttons(snapshot, view) if view is not None and is_settled else []
        return [each for each in offered if len(shown) <= WITH_ALL_ACTIONS_MAX or each.order.action in MOVES]

    failover = sorted(snapshot.failover.values(), key=lambda each: (each.state != "blocked", not each.blocked))
    counts: list[tuple[str, str, int]] = [(*state, count) for state, count in others.items()]
    return ServiceSummary([(each, buttons(each)) for each in shown], counts, failover[:ROWS_MAX])
