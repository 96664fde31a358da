"""Forecasts and readiness for bundles, guests and remote nodes."""

import pytest
from msgspec.structs import replace

from lab.simulator.scenario import GUEST
from manage.drill import forecast_output
from manage.drill.failover_forecast import Forecaster
from manage.drill.forecast_inputs import Evidence
from manage.drill.live.client_probes import plan_probes
from manage.drill.live.preflight import readiness, unsupported
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation.test_bundle_primary import Site, bundle, location
from tests.simulation.test_drill import NOW, document_of
from tests.simulation.test_remote_nodes import MEMBERS, cib, running
from tests.unit.manage.test_live_drill import GOOD, MARK, STATE, change, set_transient_attribute

pytestmark = pytest.mark.simulation


def test_a_replica_that_changes_hosts_does_not_inherit_the_evidence_of_its_name():
    site = Site(bundle())
    site.make_primary("base-0")
    primary, standby, spare = site.hosts()

    def ready(*requests):
        return readiness(change(document_of(site), *requests), STATE, Evidence(), GOOD, replace(MARK, node=primary))

    in_sync = set_transient_attribute("base-1", "db-data-status", "STREAMING|SYNC")
    by_score, verified = ready(), ready(in_sync)
    assert (by_score.objections, len(by_score.unverified), forecast_output.cells(by_score.loss, NOW)[5]) == (
        (),
        1,
        "unknown",
    )
    assert (verified.unverified, "replicas are in sync (db)" in verified.assured) == ((), True)
    assert (verified.in_sync, sorted(verified.online)) == (("db",), sorted((primary, standby, spare)))

    site.replace("constraints", location(standby, "-INFINITY") + location(spare, "1"))
    site.run(2000)
    empty = ready(in_sync)
    assert f"promoted on base-0 (host {spare}) without evidence" in str(empty.unverified)
    assert "in sync" not in str(empty.assured)
    assert "Name the host" in unsupported(document_of(site), "move", "base-0", "a")


def test_a_bundle_without_a_primitive_keeps_serving_and_is_asked_at_all_its_addresses():
    network = '<network ip-range-start="192.0.2.1"><port-mapping id="http" port="80" internal-port="8080"/></network>'
    site = Site(f'<bundle id="shop"><podman image="shop" replicas="2"/>{network}</bundle>')
    lost, stays = (site.where(f"shop-podman-{number}")[0] for number in (0, 1))
    (spare,) = set("abc") - {lost, stays}
    forecaster = Forecaster(document_of(site), Evidence(), NOW)
    loss = forecaster.predict_node_loss(lost)
    assert (loss.fates, forecast_output.describe_outcome(loss)) == ((), f"shop to {spare} (still on {stays})")
    asked = plan_probes(document_of(site), forecaster.rehearsal.services, []).asked
    assert [each.text for each in asked] == ["192.0.2.1 or 192.0.2.2 port 80"]


def test_a_lost_guest_is_restarted_as_forecast():
    stage = running((GUEST,))
    loss = Forecaster(document_of(stage), Evidence(deadtime_ms=1000), NOW).predict_node_loss(GUEST)
    stage.power_cut(GUEST)
    stage.run_until(lambda: stage.started("db") == 2, 200_000)
    stage.settle()
    assert [list(each.after) for each in loss.fates if each.service == "db"] == [stage.where("db")] == [[GUEST]]
    assert list(loss.fenced) == stage.fence_log == []


@pytest.mark.parametrize("home", ["a", "b"])
def test_the_forecast_counts_attempts_to_reach_a_remote_node_without_a_device(home):
    configured = cib(("r1",)).replace('"-INFINITY"', '"0"').replace('score="100"', 'score="-INFINITY"')
    configured = configured.replace(f'"{home}" score="0"', f'"{home}" score="100"').replace("a b c r1 r2", "a b c")
    stage = Stage(*MEMBERS, cib=configured, remotes=("r1",))
    stage.boot(*MEMBERS, "r1")
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run(5000)
    (fate,) = Forecaster(document_of(stage), Evidence(deadtime_ms=1000), NOW).predict_node_loss(home, "r1").fates
    stage.power_cut("r1")
    stage.crash_and_view(home)
    assert fate.away_ms == pytest.approx(stage.run_until(lambda: stage.started("db") == 2, 60_000), rel=0.1)
