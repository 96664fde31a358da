"""A primitive without operations gets the advised timeouts, and a monitor in each role."""

import pytest

from crmd.messages import CleanupResource, UpdateAttribute
from lab.simulator.checks.resources import ResourceWatch
from lrmd.messages import AgentTraits
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.options.carried_out import AGENT, FENCED, ON_N3, TRUE, Watched

pytestmark = pytest.mark.simulation

BARE = f"primitive a {AGENT}"
ADVICE = "start=60 stop=90 monitor=40 interval=30"


class Advised(Watched):
    """A cluster whose agents give advice, except on the nodes in `silent`, which act like those of release 1.2."""

    def __init__(self, configuration, advice=ADVICE, silent=()):
        self.advice, self.silent, self.operations = advice, silent, []
        super().__init__(f"{FENCED}; {configuration}")

    def fault_of(self, node, operation):
        if operation.resource == "a":
            self.machines[node].resources.traits = None if node in self.silent else AgentTraits(advice=self.advice)
            self.operations.append(operation)
        return super().fault_of(node, operation)

    def timeouts(self, action):
        """Return the intervals and timeouts, in seconds, with which an action has run."""
        found = (each for each in self.operations if each.action == action)
        return {(each.interval_ms // 1000, each.timeout_ms // 1000) for each in found}


@pytest.mark.parametrize("silent", [(), ("n3",)])
def test_the_first_start_and_a_slow_stop_have_the_advised_timeouts(silent):
    cluster = Advised(f"{BARE}; {ON_N3}", silent=silent)
    cluster.results.update({("n3", "a", "start"): (TRUE, 30_000), ("n3", "a", "stop"): (TRUE, 70_000)})
    cluster.up(for_s=40).stop_node("n3")
    cluster.run(80_000)

    assert (cluster.timeouts("start"), cluster.timeouts("stop")) == ({(0, 60)}, {(0, 90)})
    assert {each for each in cluster.timeouts("monitor") if each[0]} == {(30, 40)}
    assert (cluster.where("a"), cluster.fenced(), cluster.violations) == (["n2"], [], [])


@pytest.mark.parametrize(
    ("configuration", "seconds"),
    [(f"{BARE} op start interval=0 timeout=5s", 5), (f"defaults op timeout=25s; {BARE}", 25)],
)
def test_a_configured_timeout_overrides_the_advice(configuration, seconds):
    assert Advised(configuration).up().timeouts("start") == {(0, seconds)}


def test_a_new_dc_and_a_refresh_keep_the_advice_and_restart_nothing():
    cluster = Advised(f"{BARE}; {ON_N3}").up()
    cluster.crash_and_view("n1")
    cluster.run(20_000)
    cluster.ask("n2", CleanupResource(1, "a", refresh=True))
    cluster.run(20_000)

    assert {each for each in cluster.timeouts("monitor") if each[0]} == {(30, 40)}
    assert (len(cluster.times("start a")), cluster.times("stop a")) == (1, [])


def test_a_monitor_reports_an_edited_unit():
    cluster = Advised(f"{BARE}; {ON_N3}").up()
    cluster.advice = ADVICE.replace("stop=90", "stop=900")
    cluster.run(100_000)
    assert len(cluster.times("start a")) == 1
    cluster.stop_node("n3")
    cluster.run(1000)
    assert cluster.timeouts("stop") == {(0, 900)}


@pytest.mark.parametrize("lose", [Stage.heartbeat_dies, Stage.lose_view])
def test_a_node_that_stops_its_resources_itself_uses_the_advice(lose):
    cluster = Advised(f"{BARE}; {ON_N3}").up()
    lose(cluster, "n3")
    cluster.run(60_000)
    assert cluster.timeouts("stop") == {(0, 90)}


@pytest.mark.parametrize(
    ("operations", "is_recovered"),
    [("", True), ("op monitor interval=0", True), ("op monitor interval=0 enabled=false", False)],
)
def test_a_crash_is_recovered_unless_monitors_are_disabled(operations, is_recovered):
    cluster = Watched(f"{FENCED}; {BARE} {operations}; {ON_N3}").up()
    cluster.process_dies("n3", "a")
    cluster.run(11_000)
    assert bool(cluster.where("a")) == is_recovered


@pytest.mark.parametrize(
    ("operations", "promoted", "unpromoted"),
    [
        ("", {9}, {10}),
        ("op monitor interval=5s", {4}, {5}),
        ("op monitor interval=1s", {2}, {1}),
        ("op monitor interval=10s role=Promoted", {10}, {9}),
        ("op monitor interval=7s role=Unpromoted", {10}, {7}),
        ("op monitor interval=7s role=Promoted enabled=false", set(), {10}),
        ("op monitor interval=7s enabled=false", set(), set()),
    ],
)
def test_each_role_is_monitored(operations, promoted, unpromoted, monkeypatch):
    monkeypatch.setattr(ResourceWatch, "activated", lambda *_: None)  # The checks recognise only their own clone.
    monkeypatch.setattr(Stage, "_record_violations", lambda _: None)
    cluster = Watched(f"{FENCED}; {BARE} {operations}; clone c a meta promotable=true").up()
    cluster.ask("n1", UpdateAttribute(1, "n3", "master-a", "5", "reboot"))
    cluster.run(2000)

    def intervals(node):
        return {each.interval_ms // 1000 for each in cluster.history(node, "a") if each.interval_ms}

    assert (intervals("n3"), intervals("n2")) == (promoted, unpromoted)
