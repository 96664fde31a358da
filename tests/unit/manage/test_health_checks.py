"""Health reports the actual state of the nodes, and never reports an unknown state as healthy."""

from __future__ import annotations

import msgspec
import pytest
from msgspec.structs import replace

from cib.document import Document
from crmd.messages import Divergence
from heartbeat.file_changes import Stall, WatchdogNow
from ipc.status_notices import OTHER, Topic
from manage.fencing.devices.fence_device_checks import FencingTest
from manage.fencing.sbd.inspection.watchdog_fencing import check_fencing_watchdogs
from manage.health.assessment import A_FILE, about_divergences
from manage.health.findings.health import findings
from manage.health.findings.health_check_results import check_results
from manage.health.findings.health_finding import REMEMBERED_S, UNSEEN, WRONG, Finding
from manage.health.findings_for_clients import finding_for_clients
from manage.health.node_checks.fence_test_findings import about_last_test
from manage.health.node_checks.node_consistency import about_stalls, compare
from manage.state.status.controller_status import ControllerStatus
from manage.state.status.service_status import read_status_with_services
from stonith.messages import DeviceAnswer
from tests.unit.console.clusters import WELL
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.manage.test_member_consistency import ONE, TWO, changed, now


def fenced_by(*devices: str, option: str = 'name="stonith-enabled" value="true"', more: str = "") -> Document:
    primitives = "".join(f'<primitive id="{name}" class="stonith" type="fence_x"/>' for name in devices)
    text = TWO_NODES.replace('name="stonith-enabled" value="false"', option)
    return Document.from_bytes(text.replace("</resources>", f"{primitives}{more}</resources>").encode())


def codes(found: list[Finding]) -> list[str]:
    return [each.code for each in found]


def test_a_fencing_test_is_evidence_only_for_the_devices_that_it_covered() -> None:
    answer = DeviceAnswer(device="old", target="", ok=True, text="", took_ms=1)
    test = FencingTest({"alpha": (answer,)}, {}, ["beta"], [], [], checked_at=77)
    (finding,) = about_last_test(fenced_by("old"), test)
    assert (finding.code, finding.node, finding.checked_at) == ("fencing.unreachable", "beta", 77)
    assert codes(about_last_test(fenced_by("old"), replace(test, out_of_reach=[]))) == ["fencing.tested"]
    assert codes(about_last_test(fenced_by("old", "new"), test)) == ["fencing.not-tested"]
    assert codes(about_last_test(fenced_by("old"), None)) == ["fencing.not-tested"]


@pytest.mark.parametrize(
    ("watchdog", "result"),
    [
        (WatchdogNow(9000, 8000, 0, True, True), "pass"),
        (WatchdogNow(7000, 8000, 0, True, False), "warn"),
        (None, "not-run"),
    ],
)
def test_fencing_passes_only_with_armed_watchdogs(watchdog: WatchdogNow | None, result: str) -> None:
    document = fenced_by(option='name="stonith-watchdog-timeout" value="30s"')
    live = list(check_fencing_watchdogs(document, [now(ONE, watchdog=watchdog)]))
    found = findings(read_status_with_services(document), [], [], live=live)
    assert {each.name: each.result for each in check_results(found)}["fencing"] == result
    assert ("fencing.ok" in codes(found)) == (result == "pass")


def test_checks_without_evidence_do_not_pass() -> None:
    found = findings(read_status_with_services(fenced_by("ipmi")), [], [], live=[A_FILE])
    results = {each.name: each.result for each in check_results(found)}
    assert [results[name] for name in ("fencing", "machines", "surroundings", "quorum")] == [*["not-run"] * 3, "pass"]


def test_no_observation_time_is_claimed_while_a_resource_is_unmonitored() -> None:
    status = read_status_with_services(WELL.encode())
    status.services = [replace(each, well_at=100) for each in status.services]
    assert any(each.well_at for each in findings(status, [], []))
    status.services = [*status.services, replace(status.services[0], name="unmonitored", well_at=0)]
    assert not any(each.well_at for each in findings(status, [], []))


def test_a_stall_is_reported_for_a_day_or_until_the_deadtime_is_raised() -> None:
    def reported(age_s: int, deadtime_ms: int) -> list[Finding]:
        node = now(TWO, stalls=(Stall(1000 - age_s, 14_000),), lost_after_ms=deadtime_ms)
        return list(about_stalls([ONE, node]))

    (finding,) = reported(60, 20_000)
    assert (finding.code, finding.node) == ("machines.stalled", "n2")
    assert finding.remedy.command == "crm cluster timing set 42"
    assert reported(60, 42_000) == reported(REMEMBERED_S, 20_000) == []


def test_published_findings_do_not_quote_protected_files() -> None:
    node = changed(TWO, problems=("ha.cf:3: error: hunter2",), changes=("hunter2",), later=("respawn: hunter2",))
    found = [each for aspect in compare([ONE, changed(node, now=None)], (), 0) for each in aspect.findings]
    assert sum("hunter2" in each.text for each in found) == 4
    assert b"hunter2" not in msgspec.json.encode([finding_for_clients(each, 1) for each in found])


@pytest.mark.parametrize(("maintenance", "level"), [("true", UNSEEN), ("false", WRONG)])
def test_a_remote_node_waits_for_the_end_of_maintenance_after_a_restore(maintenance: str, level: str) -> None:
    remote = '<primitive id="r1" class="ocf" provider="pacemaker" type="remote"/>'
    document = fenced_by("ipmi", option=f'name="maintenance-mode" value="{maintenance}"', more=remote)
    (finding,) = (each for each in findings(read_status_with_services(document), [], []) if each.node == "r1")
    assert finding.level == level
    assert level == WRONG or (finding.remedy.command, finding.is_mending) == ("crm maintenance off", False)


@pytest.mark.parametrize(
    ("text", "topics", "is_shown"),
    [
        ("Any wording.", (Topic("fencing-disabled"),), False),
        ("Fencing is off for another reason.", (OTHER,), True),
    ],
    ids=["same condition", "similar text"],
)
def test_a_note_is_merged_with_a_finding_by_its_topic(text: str, topics: tuple[Topic, ...], is_shown: bool) -> None:
    status = read_status_with_services(TWO_NODES.encode())
    ControllerStatus([text], [], topics=topics).merge_into(status)
    assert (text in [each.text for each in findings(status, [], [])]) == is_shown


def test_an_empty_configuration_that_was_set_aside_is_no_risk() -> None:
    kept = Divergence("kept-1.xml", (0, 1, 0), "", "it was replaced", 100)
    assert codes(list(about_divergences([kept, replace(kept, is_empty=True)], 100))) == ["configuration.diverged"]
    assert not list(about_divergences([replace(kept, edit="pending"), replace(kept, edit="closed")], 100))


def test_a_crash_loop_without_a_threshold_gets_a_failover_command() -> None:
    count = 'name="fail-count-vip#monitor_10000" value='
    looping = f'{count}"7"/><nvpair id="last" name="last-failure-vip#monitor_10000" value="1000"'
    status = read_status_with_services(TWO_NODES.replace(f'{count}"1"', looping).encode(), 1000)
    (finding,) = (each for each in findings(status, [], []) if each.code == "failures.flapping")
    assert "'crm resource meta vip set migration-threshold 3'" in finding.line(1000)

    limit = '<meta_attributes id="d"><nvpair id="d-t" name="migration-threshold" value="3"/></meta_attributes>'
    limited = TWO_NODES.replace("</configuration>", f"<rsc_defaults>{limit}</rsc_defaults></configuration>")
    status = read_status_with_services(limited.replace(f'{count}"1"', looping).encode(), 1000)
    assert "failures.flapping" not in codes(findings(status, [], []))
