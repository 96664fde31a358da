"""When the scheduler retries a failed start, and how the status reports it."""

import pytest
from lxml import etree

from manage.health.findings.health import findings
from manage.state.simulation.inactive_resources import explain_inactive
from manage.state.simulation.placement_explanation import explain
from manage.state.status.service_status import read_status_with_services
from pengine import scheduler
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import NOW, build

CLUSTER = "option stonith-enabled=false\ndefaults rsc start-retry-delay=10s\nnode n1\n"
RUNNING = "primitive b ocf:heartbeat:Dummy meta default-monitor=false\nhistory n1 b start 0\n"


def failed(name="a"):
    return (
        f"primitive {name} ocf:heartbeat:Dummy\nhistory n1 {name} start 5 at={NOW}\nhistory n1 {name} stop 0\n"
        f"attribute n1 fail-count-{name}#start_0=INFINITY last-failure-{name}#start_0={NOW}\n"
    )


def state_of(text):
    return unpack_element(build(CLUSTER + text)[0], as_run=True)


def tasks(outcome):
    return [each.actions[0].task for each in outcome.graph.synapses]


def test_an_incremental_run_retries_on_time():
    state, engine = state_of(failed() + RUNNING), IncrementalScheduler()

    early, due = engine.decide(state, NOW + 9), engine.decide(state, NOW + 10)

    assert (tasks(early), early.graph.recheck_at) == ([], NOW + 10)
    assert (tasks(due), list(due.placements)) == (["clear_failcount"], ["a"])


def test_a_clock_that_was_set_back_does_not_delay_the_retry():
    assert tasks(scheduler.schedule(state_of(failed()), NOW - 7200)) == ["clear_failcount"]


@pytest.mark.parametrize(
    "obstacle",
    [
        "attribute n1 fail-count-a#stop_0=INFINITY",
        "quorum no",
        "option maintenance-mode=true",
        "location l a -INFINITY n1",
    ],
    ids=["failed-stop", "quorum", "maintenance", "ban"],
)
def test_the_failure_stays_if_the_resource_must_not_start(obstacle):
    assert tasks(scheduler.schedule(state_of(failed() + obstacle), NOW + 10)) == []


def test_a_retry_that_would_stop_another_resource_is_reported():
    outcome = scheduler.schedule(state_of(f"{failed()}{RUNNING}colocation c -INFINITY b a"), NOW + 10)

    assert tasks(outcome) == []
    assert "The start of a on n1 is not retried, because that would interrupt b." in explain(outcome.cluster, "a", "")


def test_many_retries_share_one_trial(monkeypatch):
    runs, read = [], scheduler.read_cluster
    monkeypatch.setattr(scheduler, "read_cluster", lambda *args, **more: runs.append(1) or read(*args, **more))

    outcome = scheduler.schedule(state_of("".join(failed(f"r{n}") for n in range(50))), NOW + 10)

    assert (tasks(outcome), len(runs)) == (["clear_failcount"] * 50, 2)


def test_status_health_and_explain_give_the_time_of_the_next_attempt():
    text = f"{failed()}primitive c ocf:heartbeat:Dummy\nhistory n1 c monitor 7\norder o Mandatory a c"
    cluster = scheduler.schedule(state_of(text), NOW).cluster
    root = build(CLUSTER + text)[0]
    root.set("dc-uuid", root.find(".//node").get("id"))
    status = read_status_with_services(etree.tostring(root), NOW)
    attempt = "next attempt to start a on n1 is due at "

    assert [attempt in each.text for each in status.services] == [True, True]
    assert f"{attempt}13:46:50 UTC" in findings(status, [], [], explain_inactive(cluster, "ac"))[0].summary
    for node in ("", "n1"):
        assert f"The {attempt}13:46:50 UTC." in explain(cluster, "a", node)


def crashed(name):
    return (
        f"history n1 {name} stop 0\n"
        f"attribute n1 fail-count-{name}#monitor_10000=3 last-failure-{name}#monitor_10000={NOW}\n"
    )


def with_threshold(text):
    return unpack_element(build(CLUSTER.replace("rsc", "rsc migration-threshold=3") + text)[0], as_run=True)


def test_the_default_threshold_does_not_ban_a_remote_connection():
    state = with_threshold(f"primitive far ocf:pacemaker:remote\n{crashed('far')}")

    assert "start" in tasks(scheduler.schedule(state, NOW))


@pytest.mark.parametrize(
    ("definition", "name"),
    [("vm ocf:heartbeat:Dummy meta remote-node=guest\nhistory n1 vm stop 0", "guest"), ("f stonith:fence_sim", "f")],
)
def test_a_guest_or_fence_device_at_its_threshold_is_retried(definition, name):
    state = with_threshold(f"primitive {definition}\n{crashed(name)}")

    assert "clear_failcount" in tasks(scheduler.schedule(state, NOW + 10))


@pytest.mark.parametrize("policy", ["block", "stop", "standby"])
def test_a_threshold_is_not_retried_against_on_fail(policy):
    state = with_threshold(f"primitive a ocf:heartbeat:Dummy op monitor interval=10s on-fail={policy}\n{crashed('a')}")

    assert tasks(scheduler.schedule(state, NOW + 10)) == []
