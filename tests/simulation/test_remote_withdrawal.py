"""A lost remote node that answers again is not fenced, and one loss causes at most one reset."""

import pytest

from crmd.messages import Fence
from remoted.machine import RemoteMachine
from tests.drivers.sweep.outage_case import OutageCase
from tests.drivers.sweep.outage_setups import OutageSetup
from tests.simulation.remote_stage import assert_undisturbed, cluster, constrain, location
from tests.simulation.test_remote_nodes import MEMBERS, fenced

pytestmark = pytest.mark.simulation


def lose(stage):
    """Disconnect r1, and run until its fencing is requested."""
    requests = len(stage.told("fence.asked"))
    stage.cut_links("r1")
    stage.run_until(lambda: len(stage.told("fence.asked")) > requests)


def restore(stage):
    stage.network.heal()
    stage.run(20_000)


def await_agent(stage):
    stage.run_until(lambda: any("fence agent reboot r1" in line for line in stage.trace))


def outcome(case):
    """Return how often r1 was reset and the service was started."""
    assert not case.failures, "\n".join(case.trace)
    assert case.cluster.remotes["r1"].holder
    return case.cluster.remotes["r1"].boots - 1, sum("start of app" in line for line in case.trace)


@pytest.mark.parametrize("layout", ["remote", "remote@corosync"])
def test_a_switch_outage_causes_no_fencing_request(layout):
    case = OutageCase(OutageSetup.parse(layout, "fast"))
    case.begin("switch")
    case.run_to(30_000)
    case.finish()

    assert outcome(case) == (0, 0)
    assert not any("Fencing of r1" in line for line in case.trace)


@pytest.mark.parametrize("seconds", [8.4, 11.4, 60, 150])
def test_an_outage_of_the_node_and_its_bmc_causes_no_reset(seconds):
    case = OutageCase(OutageSetup.parse("remote", "fast"))
    lab = case.cluster
    lab.network.cut_for(lab.power.paths(*lab.all_machines), int(seconds * 1000))
    case.begin("link")
    case.run_to(int(seconds * 1000) + 1000)  # The BMC returns first.
    case.finish()

    assert outcome(case) == (0, 0)


def test_a_command_that_was_already_sent_resets_the_node_once():
    case = OutageCase(OutageSetup.parse("remote", "fast"))
    case.cluster.power.delay_ms = (100, 100)
    case.cluster.power.latency_ms = (3000, 3000)
    case.begin("link")
    case.run_to(9800)
    case.finish()

    trace = "\n".join(case.trace)
    assert (outcome(case)[0], trace.count("fence.asked")) == (1, 1)
    assert trace.index("r1 was fenced") < trace.index("now controls")


def test_each_return_withdraws_the_fencing_and_leaves_no_failure():
    stage = cluster()
    for _ in range(2):
        lose(stage)
        restore(stage)
    stage.install(*MEMBERS)
    stage.run(10_000)

    assert_undisturbed(stage)
    assert (stage.remotes["r1"].owner, stage.told("fence.failed")) == ("b", [])


def test_the_fencing_of_an_earlier_term_is_withdrawn():
    stage = cluster()
    lose(stage)
    stage.install(*MEMBERS)
    restore(stage)

    assert_undisturbed(stage)
    assert stage.remotes["r1"].owner


def test_the_node_reconnects_after_the_dc_has_given_up_fencing_it():
    stage = cluster()
    stage.fence_ok = False
    lose(stage)
    stage.run_until(lambda: stage.told("fence.given_up"), 600_000)
    restore(stage)
    assert (stage.remotes["r1"].owner, stage.where("db"), stage.started("db")) == ("b", ["r1"], 1)

    lose(stage)
    stage.run(30_000)
    assert len(stage.told("fence.given_up")) == 1


def test_a_requested_fencing_is_not_withdrawn():
    stage = cluster()
    lose(stage)
    stage.ask("a", Fence(1, "r1", "reboot"))
    stage.run(50)
    restore(stage)

    assert (fenced(stage), stage.where("db"), stage.violations) == (["r1"], ["r2"], [])


def test_a_stop_that_failed_during_the_outage_still_causes_fencing():
    stage = cluster()
    stage.results["r1", "db", "stop"] = (1, 1000)
    constrain(stage, location("db", "r2", 1000))
    stage.run(500)
    lose(stage)
    restore(stage)

    assert stage.told("remote.answered")
    assert (fenced(stage), stage.where("db"), stage.violations) == (["r1"], ["r2"], [])


def test_a_node_that_answers_pings_but_never_joins_is_fenced(monkeypatch):
    stage = cluster()
    lose(stage)
    monkeypatch.setattr(RemoteMachine, "_claimed", lambda *_: None)
    stage.network.heal()
    stage.cut_links("r1", "b", "c")
    stage.run_until(lambda: stage.where("db") == ["r2"])

    assert (fenced(stage), stage.violations) == (["r1"], [])


def test_a_node_that_may_not_be_reconnected_is_fenced():
    stage = cluster()
    lose(stage)
    constrain(stage, *(location("r1", member, "-INFINITY") for member in MEMBERS))
    restore(stage)

    assert (fenced(stage), stage.where("db"), stage.violations) == (["r1"], ["r2"], [])


@pytest.mark.parametrize("without_dc_ms", [0, 1000])
def test_a_fencing_that_outlasts_its_term_counts_for_exactly_one_loss(without_dc_ms):
    stage = cluster()
    lose(stage)
    await_agent(stage)
    for member in MEMBERS:
        stage.lose_view(member)
    stage.run(without_dc_ms)
    stage.install(*MEMBERS)
    restore(stage)
    assert (fenced(stage), stage.where("db")) == (["r1"], ["r2"])

    stage.boot("r1")
    stage.run_until(lambda: stage.where("db") == ["r1"])
    lose(stage)
    stage.run_until(lambda: stage.where("db") == ["r2"])
    assert (fenced(stage), stage.violations) == (["r1", "r1"], [])


def test_a_new_dc_uses_the_result_of_a_forwarded_fencing():
    stage = cluster()
    stage.fence_ok = False
    lose(stage)
    stage.run_until(lambda: any(each.startswith("b:") for each in stage.told("fence.asked")))
    stage.fence_ok = True
    stage.fence_log.clear()
    stage.crash_and_view("a")
    stage.run(20_000)

    assert (sorted(fenced(stage)), stage.where("db"), stage.violations) == (["a", "r1"], ["r2"], [])
