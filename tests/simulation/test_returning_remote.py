"""Nothing starts on a remote node that a majority may still have recorded as down."""

import pytest

from lab.simulator.scenario import primitive
from tests.simulation.remote_stage import cluster, constrain, location
from tests.simulation.test_erased_histories import set_option

pytestmark = pytest.mark.simulation


def with_r1_released():
    """Return a cluster in which r1 is recorded as down, and `app` runs on the DC although it prefers r1."""
    stage = cluster(location("app", "a", 1), location("app", "r1", "INFINITY"), resources=primitive("app"))
    set_option(stage, "no-quorum-policy", "freeze")
    constrain(stage, *(location("r1", member, "-INFINITY") for member in "abc"))
    stage.run_until(lambda: stage.where("app") == ["a"])
    stage.settle()
    return stage


def reconnect_behind_partition(stage):
    """Let r1 join the DC, whose messages no longer reach the other members."""
    joins = len(stage.told("remote.joined"))
    constrain(stage, location("r1", "a", 50))
    stage.cut_messages = lambda sender, to: sender != to and len(stage.told("remote.joined")) > joins
    stage.run_until(lambda: len(stage.told("remote.joined")) > joins)
    stage.run(900)


def test_a_start_waits_until_all_members_know_that_the_node_is_back():
    stage = with_r1_released()
    reconnect_behind_partition(stage)
    assert stage.where("app") == ["a"]

    stage.cut_messages = lambda *_: False
    stage.install("a", "b", "c")
    stage.run_until(lambda: stage.where("app") == ["r1"])


def test_a_start_waits_until_all_members_know_of_a_new_generation():
    stage = cluster()
    stage.power_cut("r1")
    stage.cut_messages = lambda _sender, to: to == "c"
    joins = len(stage.told("remote.joined"))
    stage.boot("r1")
    stage.run_until(lambda: len(stage.told("remote.joined")) > joins)
    stage.run(900)
    assert stage.where("db") == []

    stage.cut_messages = lambda *_: False
    stage.install("a", "b", "c")
    stage.run_until(lambda: stage.where("db") == ["r1"])


def test_a_frozen_minority_moves_nothing_to_a_remote_node():
    stage = with_r1_released()
    reconnect_behind_partition(stage)
    stage.install("a", lost=("b", "c"))
    stage.run(3000)

    assert (stage.remotes["r1"].owner, stage.where("app")) == ("a", ["a"])
