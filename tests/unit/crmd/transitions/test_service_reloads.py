"""Service reloads in a simulated cluster, combined with other requests and with failures."""

import pytest

from cib.property_requests import set_property
from crmd.events import ClientAsked
from crmd.messages import Failed, ReloadResource
from ipc import exit_codes
from tests.unit.options.carried_out import FENCED, ON_N3, TRUE, A, Watched

pytestmark = pytest.mark.slow

CLIENT = 7
RELOAD = ReloadResource(1, "a", "n3", 200_000)


@pytest.fixture
def stage():
    stage = Watched(f"{FENCED}; option enable-acl=true; {A}; {ON_N3}").up()
    stage.asked.clear()
    return stage


def begin(stage, request=RELOAD, code=TRUE, lasts_ms=10):
    stage.results["n3", "a", "reload-service"] = (code, lasts_ms)
    stage.ask("n2", request, CLIENT)
    stage.run(1000)


def codes(stage):
    return [reply.rc if isinstance(reply, Failed) else 0 for _, client, reply in stage.answers if client == CLIENT]


def actions(stage):
    return [what.split()[0] for _, what in stage.asked]


@pytest.mark.parametrize(("code", "expected"), [(TRUE, 0), (1, 1), (3, 3), (6, 1), (7, 1)])
def test_reload_keeps_the_history_and_the_monitor(stage, code, expected):
    history = stage.history("n3", "a")
    begin(stage, code=code)
    stage.run(10_000)
    assert actions(stage) == ["probe", "reload-service", *(["probe"] if code == TRUE else []), "monitor"]
    assert (codes(stage), stage.history("n3", "a"), stage.state("n1").idle) == ([expected], history, True)


def test_dead_service_is_not_reloaded(stage):
    stage.process_dies("n3", "a")
    begin(stage)
    assert (codes(stage), actions(stage)) == ([1], ["probe"])


def test_invalid_requests_run_no_agent(stage):
    for target in (
        ("a", "n1", 9),
        ("b", "n3", 9),
        ("fence", "n1", 9),
        ("a", "n9", 9),
        ("a@x", "n3", 9),
        ("a", "n3", 0),
    ):
        begin(stage, ReloadResource(1, *target))
    stage.give("n2", ClientAsked(CLIENT, RELOAD, user="alice"))
    assert (codes(stage), actions(stage)) == ([1, 1, 1, 68, 64, 64, exit_codes.INSUFFICIENT_PRIVILEGES], [])


def test_stop_waits_for_a_slow_reload_without_missing_its_deadline(stage):
    begin(stage, lasts_ms=150_000)
    begin(stage)
    stage.change(set_property("stop-all-resources", "true"))
    stage.run(140_000)
    assert (codes(stage), stage.times("stop a")) == ([exit_codes.TRY_AGAIN], [])
    stage.run(15_000)
    assert (codes(stage)[1:], stage.where("a"), stage.fenced()) == ([0], [], [])


@pytest.mark.parametrize(("daemon", "node"), [("crmd", "n1"), ("crmd", "n3"), ("lrmd", "n3")])
def test_daemon_failure_neither_repeats_the_reload_nor_restarts_the_service(stage, daemon, node):
    begin(stage, lasts_ms=5000)
    if daemon == "crmd":
        stage.kill_controller(node)
    else:
        stage.machines[node].executor.die("SIGKILL")
        stage.run(0)
        stage.return_executor(node)
    stage.run(45_000)
    assert (codes(stage), actions(stage).count("reload-service"), stage.times("stop a")) == ([1], 1, [])
    assert stage.state("n2").idle
    assert stage.times("monitor a", stage.now - 11_000)


def test_reload_does_not_delay_the_failover_of_its_node(stage):
    begin(stage, lasts_ms=150_000)
    stage.crash_and_view("n3")
    stage.run(15_000)
    assert (codes(stage), len(stage.times("start a"))) == ([1], 1)
