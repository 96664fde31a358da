"""Scheduling of the background health check, and the alerts that it sends."""

from __future__ import annotations

import asyncio

import msgspec
import pytest
from msgspec.structs import replace

from cib.document import Document
from crmd.alerts.events import AlertEvent
from crmd.alerts.health_changes import EVENTS_MAX, HealthChanges
from crmd.daemon.health_monitor import BUSY_MAX_S, DEMAND_S, PAUSE_MIN_S, UNATTENDED_S, HealthMonitor
from crmd.health_report import EXPIRE_HEALTH, READ_HEALTH, HealthRun
from crmd.incidents.last_drill_result import LAST_DRILL
from crmd.messages import ClusterState
from manage.health.findings.background_health_results import decode_report, findings_in, not_run
from manage.health.findings.health_finding import RISK, WELL, WRONG, Finding
from manage.health.findings_for_clients import finding_for_clients, problem_of
from tests.unit.crmsh.samples import EMPTY
from tests.unit.pengine.test_successive import document as cib_of

PASSED = Finding.of(WELL, "machines.ok", "passed")
DISK = finding_for_clients(Finding.of(WRONG, "machines.disk", "n1 has a full disk", node="n1"), 5)


class Dc:
    """A monitor with a manual clock and a scripted check."""

    def __init__(self, document: Document | None = None) -> None:
        self.now, self.has_alert = 0.0, False
        self.runs: list[float] = []
        self.events: list[AlertEvent] = []
        self.state = ClusterState(0, "n1", "n1", "S_IDLE", 1, ("n1",), True, "votes", True, (0, 1, 0), idle=True)
        self.output = msgspec.json.encode(HealthRun(msgspec.json.encode([PASSED])))
        self.cib = document or Document.from_bytes(EMPTY.encode())
        self.monitor = HealthMonitor(
            lambda: (self.state, self.cib),
            lambda: self.has_alert,
            self.events.extend,
            print,
            lambda: self.now,
            self._check,
        )

    async def _check(self, with_problems: bool) -> tuple[bytes, str]:
        self.runs.append(self.now)
        return self.output, "out of memory"

    def at(self, *times: float) -> list[float]:
        for now in times:
            self.now = now
            asyncio.run(self.monitor.run_if_due())
        return self.runs

    def read(self) -> list[str]:
        return [each.code for each in findings_in(decode_report(self.monitor.answer(READ_HEALTH).out))]


def test_without_a_server_the_check_runs_only_while_its_result_is_used() -> None:
    dc = Dc()
    assert dc.at(0) == []
    assert dc.read() == ["live.not-run"]
    assert dc.at(1, 30, 61) == [1, 61]
    assert dc.read() == ["machines.ok"]
    assert dc.at(DEMAND_S + 100) == [1, 61]


SERVER = "node n1\nprimitive mail systemd:postfix\n"


@pytest.mark.parametrize(
    ("configuration", "runs"),
    [
        (SERVER, [0, UNATTENDED_S]),
        (f"{SERVER}group g mail", [0, UNATTENDED_S]),
        ("primitive web ocf:heartbeat:nginx", [0, UNATTENDED_S]),
        (f"{SERVER}option health-check-interval=1h", [0]),
        (f"{SERVER}option health-check-interval=0", []),
        (f"{SERVER}group g mail\nclone c g", []),
        ("primitive d ocf:heartbeat:Dummy\nprimitive ip ocf:heartbeat:IPaddr2\nprimitive f stonith:fence_sbd", []),
    ],
)
def test_the_check_runs_unattended_for_a_server_that_fails_over(configuration: str, runs: list[float]) -> None:
    assert Dc(cib_of(configuration, 1)).at(0, 100, UNATTENDED_S) == runs


def test_only_a_join_or_a_client_repeats_an_unattended_check_early() -> None:
    dc = Dc(cib_of(SERVER, 1))
    dc.at(0)
    dc.state = replace(dc.state, cib_version=(0, 2, 0))
    dc.monitor.expire()
    assert dc.at(20) == [0]
    dc.monitor.answer(EXPIRE_HEALTH)
    assert dc.at(40, 60) == [0, 40]
    dc.cib = cib_of(f"{SERVER}node n2", 2)
    assert dc.at(80, 100) == [0, 40, 80]
    dc.cib = cib_of(f"{SERVER}state remote1 in_ccm=5", 2)
    assert dc.at(120, 140) == [0, 40, 80, 120]


def test_a_client_does_not_get_an_unattended_result() -> None:
    dc = Dc(cib_of(SERVER, 1))
    dc.at(0)
    assert dc.read() == ["live.not-run"]
    assert (dc.at(1), dc.read()) == ([0, 1], ["machines.ok"])


def test_an_outdated_result_is_reported_as_not_run() -> None:
    dc = Dc()
    dc.read()
    dc.at(0)
    dc.now = 1000
    assert dc.read() == ["live.not-run"]


def test_a_failed_run_replaces_a_passed_one_and_alerts_once() -> None:
    dc = Dc()
    dc.has_alert = True
    dc.at(0)
    dc.output = b""
    dc.at(60, 120)
    assert dc.read() == ["live.not-run"]
    assert [each.values["desc"] for each in dc.events] == ["the background health check failed: out of memory"]


def test_clients_cannot_make_the_check_run_continuously() -> None:
    dc = Dc()
    dc.read()
    for second in range(15):
        dc.monitor.answer(EXPIRE_HEALTH)
        dc.at(second)
    assert dc.runs == [0, PAUSE_MIN_S]


def test_change_repeats_the_check_after_the_transition() -> None:
    dc = Dc()
    dc.read()
    dc.at(0)
    dc.state = replace(dc.state, view=2, idle=False)
    assert dc.at(20, 21, 20 + BUSY_MAX_S) == [0, 20 + BUSY_MAX_S]


def test_a_former_dc_discards_its_result() -> None:
    dc = Dc()
    dc.read()
    dc.at(0)
    dc.state = replace(dc.state, dc="n2")
    assert (dc.at(70), dc.read()) == ([0], ["live.not-run"])


def test_an_undecodable_answer_means_not_run() -> None:
    assert len({READ_HEALTH, EXPIRE_HEALTH, LAST_DRILL}) == 3
    assert [each.code for each in findings_in(decode_report(b"x\x9c\xab"))] == ["live.not-run"]


def alerts(changes: HealthChanges, *found: Finding) -> list[tuple[str, str]]:
    return [(each.values["code"], each.values["result"]) for each in changes.checked(list(map(problem_of, found)))]


def test_an_alert_is_sent_when_a_problem_begins_changes_its_level_or_ends() -> None:
    changes = HealthChanges()
    assert alerts(changes, DISK) == [("machines.disk", "fail")]
    assert alerts(changes, replace(DISK, text="other words", checked_at=9)) == []
    assert alerts(changes, replace(DISK, level=RISK)) == [("machines.disk", "warn")]
    assert alerts(changes) == [("machines.disk", "pass")]


def test_a_check_that_was_not_run_resolves_no_problem() -> None:
    changes = HealthChanges()
    alerts(changes, DISK)
    assert alerts(changes, not_run("no DC")) == [("live.not-run", "not-run")]
    assert alerts(changes, DISK) == [("live.not-run", "pass")]


def test_many_problems_are_spread_over_several_runs() -> None:
    changes, many = HealthChanges(), [replace(DISK, node=f"n{number}") for number in range(EVENTS_MAX + 3)]
    assert [len(alerts(changes, *many)) for _ in range(3)] == [EVENTS_MAX, 3, 0]
