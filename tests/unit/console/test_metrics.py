"""Prometheus metrics of a node whose controller is down."""

from tests.unit.console.clusters import HEALTHY
from tests.unit.console.test_emergencies import at_night
from tests.unit.console.test_status_page import says_soon


def test_outdated_values_are_not_exported(tmp_path, monkeypatch):
    monkeypatch.setattr("manage.frontend.cluster_subscription.TICK_S", 0.05)

    async def play(here, person):
        assert "ha_cluster_corosync_quorate 1" in (await person.browser.get("/metrics")).text
        here.controller.stop()
        here.controller.hang_up()
        await says_soon(person, "is not responding")
        text = (await person.browser.get("/metrics")).text
        assert 'ha_cluster_scrape_success{collector="pacemaker"} 0' in text
        names = {line.split()[0].partition("{")[0] for line in text.splitlines() if not line.startswith("#")}
        assert names == {"ha_cluster_scrape_success", "pacekeeper_health_check", "pacekeeper_seen_timestamp_seconds"}

    at_night(tmp_path, HEALTHY, play)
