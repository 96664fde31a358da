"""The console and the REST API apply the shell's refusals."""

from pathlib import Path

from manage.state.status.failover_readiness import FailoverReason, ServiceFailover
from tests.unit.console.clusters import WELL
from tests.unit.console.living import House
from tests.unit.console.test_emergencies import FROM_HERE, Person, at_night
from tests.unit.console.test_health_report import says_soon


def test_maintenance_does_not_end_if_a_node_would_be_fenced(tmp_path: Path) -> None:
    document = WELL.replace('<nvpair id="o2"', '<nvpair id="o3" name="maintenance-mode" value="true"/><nvpair id="o2"')
    document = document.replace(
        '"n2" in_ccm="true" crmd="online" join="member"', '"n2" in_ccm="false" crmd="offline" join="down"'
    )

    async def play(here: House, person: Person) -> None:
        assert "the cluster would fence n2" in await person.opens("/act?action=cluster.ready")
        assert 'name="expect"' not in person.page
        answer = await person.browser.post("/api/v1/previews", json={"action": "cluster.ready"}, headers=FROM_HERE)
        assert (answer.status_code, "would fence n2" in answer.text) == (422, True)

    at_night(tmp_path, document, play)


def test_a_move_to_a_node_that_is_not_ready_needs_the_typed_name(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("manage.frontend.cluster_subscription.TICK_S", 0.05)

    async def play(here: House, person: Person) -> None:
        reason = FailoverReason("blocks", "program", "nginx is not installed", "web", nodes=("n2",))
        here.controller.failover = [ServiceFailover("web", "blocked", ("n1",), (), (), ("n2",), (reason,))]
        await says_soon(person, reason.text)
        assert "web is expected to fail on n2" in await person.opens("/patching/n1")
        assert "web is expected to fail on n2" in await person.opens("/act?action=node.standby&name=n1")
        assert "The action has not started" in await person.agrees("Put n1 in standby")
        assert 'name="standby"' not in here.controller.document
        await person.agrees("Put n1 in standby", confirm="n1")
        assert 'name="standby"' in here.controller.document

    at_night(tmp_path, WELL, play)
