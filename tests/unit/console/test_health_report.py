"""The console shows the DC's background findings, but only to users who may read the whole configuration."""

from datetime import UTC
from pathlib import Path

import pytest
from msgspec.structs import replace

from cib.document import Document
from manage.common.suggested_fix import advise
from manage.frontend.cib_source import LoadedCib
from manage.frontend.cluster_snapshot import Snapshot
from manage.health import assessment
from manage.health.findings.background_health_results import not_run
from manage.health.findings.health_finding import NEVER_RESET, UNSEEN, WRONG, Finding
from manage.state.status.failover_readiness import FailoverReason, ServiceFailover
from manage.state.status.replication_status import ReplicaStatus, WalStatus
from tests.unit.console.clusters import AT, HEALTHY
from tests.unit.console.living import House
from tests.unit.console.test_emergencies import Person, at_night
from tests.unit.console.test_partial_access import NODES, STATUS, WEB, as_alice
from tests.unit.console.test_status_page import says_soon
from tests.unit.manage.test_merged_findings import file_problem
from tests.unit.manage.test_replication import cib

ADVICE = advise("Remove the address", "ip address flush", "eth1", on="n2", risk="Connections break.")
DUPLICATE = Finding.of(WRONG, "surroundings.duplicate-address", "web's address is in use", remedy=ADVICE, node="n2")


def test_pages_api_and_metrics_follow_the_background_check(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.frontend.cluster_subscription.TICK_S", 0.05)

    async def play(here: House, person: Person) -> None:
        await says_soon(person, "Cluster is healthy")
        reason = FailoverReason("blocks", "program", "nginx is not installed", nodes=("n2",))
        moved = ServiceFailover("job", "ready", ("n1",), ("n2",))
        here.controller.failover = [ServiceFailover("web", "blocked", ("n1",), (), (), ("n2",), (reason,)), moved]
        assert "web blocked n2 nginx is not installed" in await says_soon(person, reason.text)
        assert [each["service"] for each in (await person.browser.get("/api/v1/health")).json()["failover"]] == ["web"]
        assert 'service_failover{service="web",state="blocked"} 1' in (await person.browser.get("/metrics")).text

        here.controller.checked = [replace(DUPLICATE, checked_at=AT)]
        page = await says_soon(person, "address is in use")
        assert "Warning: Connections break. Remove the address. Run this command on n2." in page
        assert "Checked at" in page
        health = (await person.browser.get("/api/v1/health")).json()
        assert (health["level"], health["findings"][0]["code"]) == ("wrong", DUPLICATE.code)
        assert {"name": "surroundings", "result": "fail", "checked_at": AT} in health["checks"]
        assert '{check="surroundings",result="fail"} 1' in (await person.browser.get("/metrics")).text

        here.controller.checked = [not_run("the process failed"), Finding.of(UNSEEN, NEVER_RESET, "never reset")]
        assert "Cluster is healthy" not in await says_soon(person, "some checks were not run")
        metrics = (await person.browser.get("/metrics")).text
        assert '{check="surroundings",result="not-run"} 1' in metrics
        assert NEVER_RESET in metrics
        assert 'check="fence-targets"' not in metrics

    at_night(tmp_path, HEALTHY, play)


def test_equal_warnings_are_merged_only_for_people(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.frontend.cluster_subscription.TICK_S", 0.05)

    async def play(here: House, person: Person) -> None:
        here.controller.checked = [file_problem("n1"), file_problem("n2")]
        assert "1 warning" in await says_soon(person, "on n1 and n2 has a problem")
        assert "on n2 has a problem" in (await person.browser.get("/nodes/n2")).text
        findings = (await person.browser.get("/api/v1/health")).json()["findings"]
        assert [each["node"] for each in findings if each["code"] == "machines.file-problem"] == ["n1", "n2"]
        assert 'code="machines.file-problem",result="warn",node="n2"' in (await person.browser.get("/metrics")).text

    at_night(tmp_path, HEALTHY, play)


def test_replication_is_shown_until_the_roles_change(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.frontend.cluster_subscription.TICK_S", 0.05)
    primary = ReplicaStatus("db", "n1", True, "primary", "well", "", AT, WalStatus("primary", 2))
    standby = ReplicaStatus("db", "n2", False, "behind", "risk", "paused", AT, WalStatus("standby", 2, 0, 2048, True))

    async def play(here: House, person: Person) -> None:
        here.controller.replication = [primary, standby]
        page = await says_soon(person, "replay lag")
        assert "db on n2 behind timeline 2, receive lag 0 B, replay lag 2.0 KiB paused" in page
        assert (await person.browser.get("/api/v1/health")).json()["replication"][1]["wal"]["is_replay_paused"]
        metrics = (await person.browser.get("/metrics")).text
        assert 'pacekeeper_replication_state{resource="db",node="n2",state="behind"} 1' in metrics
        assert 'pacekeeper_postgresql_replay_lag_bytes{resource="db",node="n2"} 2048' in metrics

        here.controller.replication = [replace(primary, node="n3"), standby]
        here.controller.checked = [DUPLICATE]
        assert "replay lag" not in await says_soon(person, "address is in use")

    at_night(tmp_path, cib("pgsql", {}).decode(), play)


def test_a_restricted_user_sees_the_background_checks_as_not_run(tmp_path: Path) -> None:
    async def play(person: Person) -> None:
        health = (await person.browser.get("/api/v1/health")).json()
        assert {"name": "machines", "result": "not-run", "checked_at": 0} in health["checks"]
        assert health["tone"] != "well"

    as_alice(tmp_path, HEALTHY, dict.fromkeys((WEB, NODES, STATUS), "read"), play)


def test_findings_reuse_the_model_of_the_status(monkeypatch: pytest.MonkeyPatch) -> None:
    document = Document.from_bytes(cib("pgsql", {}))
    snapshot = Snapshot(
        LoadedCib(document, "cib.xml", AT, UTC, checked=(not_run("there is no result yet"),)), assessment
    )
    assert snapshot.brief_status.resources
    monkeypatch.delattr("pengine.status.cluster.read_status")  # Any further model would need this function.
    assert any(each.code.startswith("replication.") for each in snapshot.findings)


def test_failover_readiness_is_shown_only_for_the_current_configuration(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("manage.frontend.cluster_subscription.TICK_S", 0.05)

    async def play(here: House, person: Person) -> None:
        version = Document.from_bytes(HEALTHY.encode()).version
        here.controller.failover = [ServiceFailover("web", "ready", ("n1",), ("n2",))]
        here.controller.checked_configuration = (version.admin_epoch, version.epoch)
        assert "job running n2 not checked" in await says_soon(person, "ready: n2")
        here.controller.change(HEALTHY.replace(f' epoch="{version.epoch}"', f' epoch="{version.epoch + 1}"'))
        assert "web running n1 checking" in await says_soon(person, ">checking<")
        here.controller.checked_configuration = (version.admin_epoch, version.epoch + 1)
        assert "web running n1 ready: n2" in await says_soon(person, "ready: n2")

    at_night(tmp_path, HEALTHY, play)
