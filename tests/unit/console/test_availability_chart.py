"""The availability chart and incident summaries report downtime exactly, and mark time without records."""

import re
import time
from pathlib import Path

from console.view_models.availability_chart import SERVICES_MAX, availability_chart
from crmd.incidents.records import Outage
from manage.frontend.view_models.incidents import incident_view
from manage.state.history.incidents import Incidents
from tests.unit.console.clusters import WELL
from tests.unit.console.example_shop import DAY_MS, failover, month_of_incidents
from tests.unit.console.living import House
from tests.unit.console.test_emergencies import Person, at_night
from tests.unit.console.test_partial_access import WEB, as_alice

HOUR_MS = 3_600_000


def test_downtime_is_split_between_intervals_and_clipped_to_the_records() -> None:
    incidents = [failover(50_000, 30_000, "web")]
    for recorded_since, expected in ((0, [(0, 9, 12), (1, 21, 22)]), (70_000, [(1, 11, 12)])):
        (series,) = availability_chart(Incidents(recorded_since, HOUR_MS, incidents, {}), 0).series
        assert [(b.position, b.figures.away_at_least_s, b.figures.away_at_most_s) for b in series.bars] == expected


def test_only_the_worst_services_are_charted() -> None:
    found = Incidents(0, HOUR_MS, [failover(10_000, 1000 * number, f"s{number}") for number in range(50)], {})
    chart = availability_chart(found, 0)
    assert (len(chart.series), chart.omitted, chart.series[0].total.service) == (SERVICES_MAX, 30, "s49")
    assert [each.total.service for each in availability_chart(found, 0, "s7").series] == ["s7"]


def test_an_ongoing_outage_leads_the_summary_and_has_no_recovery() -> None:
    incident = failover(10_000, 2000, "web", "job")
    assert incident_view(incident, HOUR_MS).impact == "2 services were down"
    incident.outages.append(Outage("db", 8000, 11_000))
    view = incident_view(incident, HOUR_MS)
    assert view.impact == "db is still down"
    assert view.timeline[1:] == [(11, "n2 fenced", 1), (14, "web and job recovered on n1", 1)]


def test_time_without_records_is_not_shown_as_available(tmp_path: Path) -> None:
    now = int(time.time())

    async def play(here: House, person: Person) -> None:
        here.controller.incidents = month_of_incidents(now * 1000)
        here.controller.incidents_since = now * 1000 - 20 * DAY_MS
        assert "There is no data before" in await person.opens(
            f"/history/incidents?since={now - 40 * 86400}&until={now}"
        )
        assert person.page.count('<rect class="up" x="50.0%"') == 2
        assert person.page.index('class="incidents"') < person.page.index("<figure")
        assert "There is no data" not in await person.opens("/history/incidents?since=7d")
        for query in ("since=40d&until=30d", "until=30d", f"since={now + 86400}&until={now + 2 * 86400}"):
            assert "There is no data for this period" in await person.opens(f"/history/incidents?{query}")
            assert 'class="up"' not in person.page

    at_night(tmp_path, WELL, play)


def test_all_services_have_the_same_scale(tmp_path: Path) -> None:
    async def play(here: House, person: Person) -> None:
        at = int(time.time()) * 1000 - 2 * HOUR_MS
        here.controller.incidents = [failover(at, 300_000, "web"), failover(at + HOUR_MS, 12_000, "job")]
        await person.opens("/history/incidents")
        long, short = map(float, re.findall(r'class="possible" x=[^>]* height="(.*?)"', person.page))
        assert long > 5 * short

    at_night(tmp_path, WELL, play)


def test_the_chart_requires_full_read_access(tmp_path: Path) -> None:
    async def play(person: Person) -> None:
        assert (await person.browser.get("/history/incidents")).status_code == 403

    as_alice(tmp_path, WELL, {WEB: "read"}, play)
