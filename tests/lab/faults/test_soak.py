"""Run short soak tests, and check that they would detect lost data and a resource that runs twice."""

from contextlib import closing

import pytest

from lab.namespaces import corosync
from tests.drivers.soak.cluster import ADDRESS, PLACE, Site, lacking
from tests.drivers.soak.combined import AGENT, BUNDLE, GUEST, CombinedSite
from tests.drivers.soak.rounds import Round, SoakFault
from tests.drivers.soak.runner import Soak
from tests.drivers.testbed import containers
from tests.seeds import BULK, first_seed

pytestmark = pytest.mark.lab

MINUTES = 10.0 if BULK else 0.4
FORGET = f"""
from tests.drivers.soak.postgres import PostgresSession
PostgresSession("{ADDRESS}", 10).query("delete from rows where number = 7")
"""


@pytest.mark.timeout(600 + MINUTES * 60)
@pytest.mark.long(seconds=70, watches=("tests/drivers/soak/", "crmd/dc/", "crmd/incidents/"))
@pytest.mark.bulk
def test_a_database_keeps_every_acknowledged_row_under_faults(capsys: pytest.CaptureFixture[str]) -> None:
    if reason := lacking():
        pytest.skip(f"no soak can run here: {reason}")
    site = Site(2)
    try:
        soak = Soak(site, first_seed("the soak"), print)
        soak.run(MINUTES)
        assert soak.result.good, (soak.result, capsys.readouterr().out)
        assert soak.result.rounds
        assert soak.result.rows > 100
        assert site.lost_rows() == []
        site.lab.client.run([*site.python, "-c", FORGET])
        assert site.lost_rows() == [7]
        other = next(node for name, node in site.lab.nodes.items() if name != site.active())
        other.run(["mount", site.lab.devices[0], PLACE])
        site.lab.wait_for("the second mount is seen", lambda: bool(site.twice()))
    finally:
        site.close()


@pytest.mark.timeout(900 + MINUTES * 60)
@pytest.mark.long(seconds=120, watches=("tests/drivers/soak/", "crmd/dc/", "remoted/"))
@pytest.mark.bulk
def test_the_combined_soak_passes_and_detects_a_guest_that_runs_twice():
    if reason := lacking() or corosync.missing() or containers.missing():
        pytest.skip(reason)
    with closing(CombinedSite(3, "corosync")) as site:
        soak = Soak(site, first_seed("the soak"), print)
        soak.run(MINUTES + 0.5)
        assert soak.result.good, soak.result
        assert all(soak.result.writes[service].acknowledged for service in (GUEST, BUNDLE))
        other = next(node for node in site.lab.nodes.values() if node is not site.host(GUEST))
        other.run([AGENT, "start"], env={"OCF_RESKEY_file": f"{site.lab.directory}/ledgers/{GUEST}"})
        site.lab.wait_for("writes are lost", lambda: site.writes()[GUEST].lost)


@pytest.mark.timeout(600)
@pytest.mark.long(seconds=35, watches=("tests/drivers/soak/", "crmd/incidents/"))
def test_an_outage_is_compared_before_its_only_witness_is_rolled_back(monkeypatch):
    if reason := lacking():
        pytest.skip(reason)
    power_cut = Round(1, "slow", 11.0, 15.0, (SoakFault("power", True, 0.0, 0.0, ()),))
    rollback = Round(2, "quick", 0.0, 4.0, (SoakFault("restored_snapshot", True, 0.0, 0.0, ()),))
    rounds = iter((power_cut, rollback))
    monkeypatch.setattr("tests.drivers.soak.runner.draw", lambda *_: next(rounds))
    with closing(Site(2)) as site:
        soak = Soak(site, 0, print)
        soak.run(5)
    assert soak.result.good, soak.result
    assert len(soak.result.rounds) == 2
    assert soak.result.bounded >= 2
