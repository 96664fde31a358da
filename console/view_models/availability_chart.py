"""The data for the chart of service availability over time."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from crmd.incidents.records import Incident
from manage.state.history.incidents import Availability, Incidents, availability

INTERVALS = 60
SERVICES_MAX = 20


class DowntimeBar(Struct, frozen=True):
    """A service's downtime in one interval. Times are in seconds since the epoch."""

    position: int
    since: float
    until: float
    figures: Availability


class ChartSeries(Struct, frozen=True):
    """A service's total availability, and a bar for each interval with downtime."""

    total: Availability
    bars: list[DowntimeBar]


class AvailabilityChart(Struct, frozen=True):
    """A bar chart of service downtime over a time range that is divided into equal intervals.

    Times are in seconds since the epoch.
    """

    since: float
    recorded_since: float
    """The start of the records. Nothing is known about the time between `since` and this."""
    until: float
    series: list[ChartSeries]
    """The services with the most downtime, worst first."""
    omitted: int
    intervals: int = INTERVALS

    @property
    def peak_s(self) -> float:
        """The downtime of the tallest bar, which sets the scale for all services."""
        return max((bar.figures.away_at_most_s for each in self.series for bar in each.bars), default=0)


def availability_chart(found: Incidents, since_ms: int, text: str = "") -> AvailabilityChart:
    """Build a downtime chart from the incidents in `found`, for the services whose name contains `text`.

    The chart starts at `since_ms` and ends where the incident history ends.
    """
    totals = [each for each in availability(found, ()) if text.lower() in each.service.lower()]
    totals.sort(key=lambda each: -each.away_at_most_s)
    by_service: dict[str, list[Incident]] = defaultdict(list)
    for incident in found.incidents:
        for outage in incident.outages:
            by_service[outage.service].append(replace(incident, outages=[outage]))
    series = [
        ChartSeries(total, list(_bars(replace(found, incidents=by_service[total.service]), since_ms)))
        for total in totals[:SERVICES_MAX]
    ]
    return AvailabilityChart(since_ms / 1000, found.since / 1000, found.until / 1000, series, len(totals) - len(series))


def _bars(found: Incidents, since_ms: int) -> Iterator[DowntimeBar]:
    limits = (since_ms + (found.until - since_ms) * number // INTERVALS for number in range(INTERVALS + 1))
    for position, (start, end) in enumerate(pairwise(limits)):
        recorded = replace(found, since=max(start, found.since), until=end)
        for figures in availability(recorded, ()):
            yield DowntimeBar(position, recorded.since / 1000, end / 1000, figures)
