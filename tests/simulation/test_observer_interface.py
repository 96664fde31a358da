"""Observers receive a simulated cluster's events, and a user's configuration keeps the checks that always apply."""

import re
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

from lab.simulator.checks.invariant import Invariant, InvariantBroken
from lab.simulator.checks.suite import Invariants
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.observer import Observer
from lab.simulator.scenario import PRIMITIVES, WATCHDOGS, Scenario, names
from lab.simulator.world import World

SCENARIO = Scenario(1, names(3), True, (), marks_at_ms=(5_000,), devices=WATCHDOGS, services=PRIMITIVES[:3])


def trace_of_a_node_loss(*observers):
    cluster = SimulatedCluster(World(1), SCENARIO)
    cluster.observers += observers
    cluster.start()
    cluster.world.run(10_000)
    cluster.machines["n1"].power_off("test")
    cluster.world.run(25_000)
    return cluster.world.digest()


def test_an_observer_receives_every_kind_of_event_and_does_not_change_the_run():
    observer, calls = Observer(), Counter()
    methods = {name for name in vars(Observer) if name.startswith("on_")}
    for name in methods:
        setattr(observer, name, lambda *_, name=name: calls.update([name]))
    assert trace_of_a_node_loss(observer) == trace_of_a_node_loss()
    assert set(calls) == methods
    assert (calls["on_power"], calls["on_controller_start"], calls["on_reply"]) == (4, 3, 1)


def test_an_unverified_configuration_may_start_a_resource_twice_but_must_not_lose_a_change():
    invariants = Invariants(World(1), replace(SCENARIO, is_known_safe=False))
    invariants.resources.activated("n1", "ip")
    invariants.resources.activated("n2", "ip")
    with pytest.raises(InvariantBroken, match="invariant durability violated"):
        invariants.cib.acknowledged("mark-1", 2, 1, all_served=True)


def test_the_documented_invariants_have_the_names_and_numbers_of_the_code():
    page = (Path(__file__).parents[2] / "docs/design/simulator.md").read_text()
    rows = re.findall(r"(?m)^\| ([a-z-]+) \| (\d+) \|", page)
    assert rows == [(each.label, str(each.value)) for each in Invariant]
