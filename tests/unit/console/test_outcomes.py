"""A job succeeds only if the predicted state is reached without unexpected failures."""

import time
from pathlib import Path

import pytest

from crmd.messages import FenceRecord
from stonith.messages import FencingState
from tests.unit.console import deeds
from tests.unit.console.clusters import WELL, cluster, node, operation
from tests.unit.console.living import Controller, House
from tests.unit.console.test_emergencies import Person, at_night

POWER = "power", operation("power", "start")
OFF = '<node_state id="2" uname="n2" in_ccm="false" crmd="offline" join="down" expected="down"/>'
STOPPED = WELL.replace(
    '<primitive id="job" class="ocf" provider="heartbeat" type="Dummy"/>',
    '<primitive id="job" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="m">'
    '<nvpair id="m1" name="target-role" value="Stopped"/></meta_attributes></primitive>',
).replace(operation("job", "start"), operation("job", "stop"))  # fmt: skip


def ends_with(monkeypatch: pytest.MonkeyPatch, status: str, *fencings: FenceRecord) -> None:
    """Whatever is ordered, the cluster comes to rest with this status."""

    def settle(controller: Controller) -> None:
        controller.fencings = fencings
        controller.change(f"{controller.document.partition('<status')[0]}<status>{status}</status></cib>")

    monkeypatch.setattr(deeds, "settle", settle)


@pytest.mark.parametrize(
    ("order", "title"), [("resource.stop&name=job", "Stop job"), ("node.standby&name=n2", "Put n2 in standby")]
)
def test_a_stop_that_causes_fencing_fails_the_job(tmp_path: Path, monkeypatch, order: str, title: str) -> None:
    why, then = "stop of job failed there: target is busy", int(time.time()) + 600
    fenced = FenceRecord(
        "n2", "reboot", FencingState.SUCCESS, "n1", "n1", "power", "crmd", then, asked_at=then, why=why
    )
    started = [("job", operation("job", "start"))] * (title != "Stop job")
    ends_with(monkeypatch, node(1, POWER, ("web", operation("web", "start")), *started) + OFF, fenced)

    async def play(here: House, person: Person) -> None:
        await person.opens(f"/act?action={order}")
        assert (await person.agrees(title)).startswith(
            f"Finished with unexpected results: {title} n2 was fenced: {why}"
        )
        assert 'class="sentence wrong" aria-live' in person.page

    at_night(tmp_path, WELL, play)


def test_a_predicted_start_that_does_not_happen_fails_the_job(tmp_path: Path, monkeypatch) -> None:
    probe = operation("job", "monitor", 5, "no such unit").replace("1:1:0:x", "1:1:7:x")
    ends_with(monkeypatch, node(1, POWER, ("web", operation("web", "start")), ("job", probe)) + node(2, ("job", probe)))
    stopped = STOPPED.replace('"Stopped"', '"Started"').replace(
        "</cluster_property_set>", '<nvpair id="o3" name="maintenance-mode" value="true"/></cluster_property_set>'
    )

    async def play(here: House, person: Person) -> None:
        assert "start job on n" in await person.opens("/act?action=cluster.ready")
        told = await person.agrees("Take the cluster out of maintenance mode")
        assert told.startswith(
            "Finished with unexpected results: Take the cluster out of maintenance mode job is down"
        ), told
        told = await person.opens("/resources/job")
        assert "the probe on n1, n2 reported that it cannot run there: no such unit" in told
        assert told.count("Refresh job") == 1

    at_night(tmp_path, stopped, play)


def test_a_successful_job_reports_where_services_run(tmp_path: Path) -> None:
    async def play(here: House, person: Person) -> None:
        await person.opens("/act?action=resource.start&name=job")
        told = await person.agrees("Start job")
        assert told.startswith("Done: Start job")
        assert "job runs on n2" in told

    at_night(tmp_path, STOPPED, play)


@pytest.mark.slow
def test_an_impossible_move_is_neither_offered_nor_accepted(tmp_path: Path) -> None:
    three = WELL.replace("</nodes>", '<node id="3" uname="n3"/></nodes>').replace("</status>", f"{node(3)}</status>")
    ban = '<rsc_location id="l" rsc="web" node="n3" score="-INFINITY"/></constraints>'

    async def play(here: House, person: Person) -> None:
        assert "Or move it to n2 Command line" in await person.opens("/act?action=resource.move&name=web")
        assert "would not run on n3" in await person.opens("/act?action=resource.move&name=web&node=n3")

    at_night(tmp_path, three.replace("</constraints>", ban), play)


@pytest.mark.slow
def test_a_failed_move_leaves_no_request_in_effect(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(deeds, "settle", lambda controller: None)

    async def play(here: House, person: Person) -> None:
        await person.opens("/act?action=resource.move&name=web&node=n2")
        told = await person.agrees("Move web to n2")
        assert told.startswith("Failed: Move web to n2"), told
        assert "remains in effect" not in told
        assert "cli-prefer" not in here.controller.document

    at_night(tmp_path, WELL, play)


def test_a_restart_preview_names_the_new_node(tmp_path: Path) -> None:
    liking = '<rsc_location id="l" rsc="job" node="n1" score="50"/></constraints>'

    async def play(here: House, person: Person) -> None:
        told = await person.opens("/act?action=resource.restart&name=job")
        assert "job is stopped on n2 The cluster will also start job on n1" in told

    at_night(tmp_path, WELL.replace("</constraints>", liking), play)


def test_power_on_shows_why_the_node_was_fenced(tmp_path: Path) -> None:
    now = int(time.time())
    fenced = FenceRecord("n2", "off", FencingState.SUCCESS, "n1", "n1", "power", "crmd", now, why="stop of job failed")

    async def play(here: House, person: Person) -> None:
        assert "Power on" not in await person.opens("/nodes/n1")
        assert "Power on" in await person.opens("/nodes/n2")
        assert "ago: stop of job failed" in await person.opens("/act?action=node.switch-on&name=n2")
        assert (await person.agrees("Power on n2")).startswith("Done")
        assert [(each.target, each.action) for each in here.controller.orders] == [("n2", "on")]

    at_night(tmp_path, cluster(node(1, POWER) + OFF), play, fenced)
