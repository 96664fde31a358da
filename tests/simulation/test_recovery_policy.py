"""Crash loops and missing dependencies, with the defaults of a new cluster and without any."""

import pytest

from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS
from lrmd.events import TargetLost
from lrmd.messages import OcfExit
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation import test_bundles
from tests.simulation.test_start_retries import B, repair
from tests.unit.options.carried_out import AGENT, FENCED, NODES, A, Watched

pytestmark = pytest.mark.simulation

NEW = "defaults rsc " + " ".join(map("=".join, INITIAL_RESOURCE_DEFAULTS.items()))
PAIR = "location never a -INFINITY n3; location home a 100 n1"
GROUP = f"{B}; {A}; group g b a; location never g -INFINITY n3; location home g 100 n1"


def keep_crashing(cluster, for_s, on=NODES):
    """Crash `a` within a second of each start, and notify the executor as its process watcher would."""
    for _ in range(for_s):
        for node in cluster.where("a"):
            if node in on:
                cluster.process_dies(node, "a")
                cluster.machines[node].executor.post(TargetLost("a", "the process has exited"))
        cluster.run(1000)


def fail(cluster, action, resource="a", code=OcfExit.GENERIC):
    cluster.results.update({(node, resource, action): (code, 20) for node in NODES})


def test_a_crashing_service_moves_and_does_not_return_to_its_preferred_node():
    cluster = Watched(f"{FENCED}; {NEW}; {GROUP}").up()
    keep_crashing(cluster, 25, ["n1"])
    assert cluster.where("a") == ["n2"]

    repair(cluster, 1000)

    assert (cluster.times("stop a n2"), len(cluster.times("start a n1"))) == ([], 3)


def test_an_outdated_ban_does_not_prevent_the_next_failover_of_a_group():
    cluster = Watched(f"{FENCED}; {NEW}; {GROUP}").up()
    keep_crashing(cluster, 330, ["n1"])
    keep_crashing(cluster, 30, ["n2"])

    assert (cluster.where("a"), cluster.where("b")) == (["n1"], ["n1"])


@pytest.mark.parametrize(
    ("healthy", "away_s", "within_s"),
    [("n1", 10, 45), ("n2", 10, 45), ("n1", 60, 330), ("n2", 60, 330), ("n1", 600, 690), ("n2", 600, 690)],
)
def test_a_group_that_failed_everywhere_returns_on_the_node_that_was_repaired(healthy, away_s, within_s):
    cluster = Watched(f"{FENCED}; {NEW}; {GROUP}").up()
    fail(cluster, "start")
    keep_crashing(cluster, away_s)
    del cluster.results[healthy, "a", "start"]
    cluster.run(within_s * 1000)

    assert (cluster.where("a"), cluster.where("b")) == ([healthy], [healthy])


def test_a_member_that_crashes_everywhere_moves_its_group_only_rarely():
    cluster = Watched(f"{FENCED}; {NEW}; {GROUP}").up()
    keep_crashing(cluster, 900)
    assert len(cluster.times("stop b")) <= 10, "the first failover and four more, each with a failback"
    since = cluster.now
    keep_crashing(cluster, 700)
    repair(cluster, 90)

    assert len(cluster.where("a")) == 1
    assert len(cluster.times("stop b", since)) <= 4
    assert len(cluster.times("start a", since)) < 60


@pytest.mark.parametrize("code", [OcfExit.GENERIC, OcfExit.NOT_INSTALLED, OcfExit.NOT_CONFIGURED])
def test_a_resource_whose_monitor_failed_everywhere_returns(code):
    cluster = Watched(f"{FENCED}; {NEW}; {A}").up()
    fail(cluster, "monitor", code=code)
    cluster.run(30_000)
    repair(cluster)

    assert (len(cluster.where("a")), cluster.fenced()) == (1, [])


@pytest.mark.parametrize("policy", ["stop", "block"])
def test_the_defaults_do_not_end_an_explicit_failure_policy(policy):
    cluster = Watched(f"{FENCED}; {NEW}; {A} on-fail={policy} meta migration-threshold=1").up()
    since = cluster.now
    keep_crashing(cluster, 1)
    repair(cluster, 400)

    assert cluster.times("start a", since) == []


@pytest.mark.parametrize("away_s", [1, 6, 24])
@pytest.mark.parametrize("threshold", ["INFINITY", "1", "2", "3"])
@pytest.mark.parametrize("refusing", [None, ("start", "a"), ("monitor", "a"), ("start", "b")])
def test_without_defaults_a_service_survives_an_outage_between_two_monitors(away_s, threshold, refusing):
    service = f"primitive a {AGENT} op monitor interval=30s; {B}; group g a b; location never g -INFINITY n3"
    cluster = Watched(f"{FENCED}; defaults rsc migration-threshold={threshold}; {service}").up()
    if refusing:
        fail(cluster, *refusing)
    keep_crashing(cluster, away_s)
    repair(cluster, 60)

    assert (len(cluster.where("a")), len(cluster.where("b")), cluster.fenced()) == (1, 1, [])


def test_without_defaults_the_retries_end_after_one_monitor_interval():
    cluster = Watched(f"{FENCED}; {A}; {PAIR}").up()
    fail(cluster, "start")
    keep_crashing(cluster, 30)
    repair(cluster, 100)

    assert cluster.where("a") == []


def test_without_defaults_the_first_crash_still_counts_towards_the_threshold():
    cluster = Watched(f"{FENCED}; {A} meta migration-threshold=1", ("n1",)).up()
    keep_crashing(cluster, 1)
    repair(cluster)

    assert (cluster.where("a"), len(cluster.times("start a"))) == ([], 1)


def test_a_start_that_must_not_fail_waits_for_the_scheduled_monitor():
    cluster = Watched(f"{FENCED}; {A} op start on-fail=fence").up()
    fail(cluster, "start")
    keep_crashing(cluster, 4)
    repair(cluster)

    assert (len(cluster.where("a")), cluster.fenced()) == (1, [])


@pytest.mark.parametrize(
    ("part", "action"),
    [(test_bundles.CONTAINER, "monitor"), (test_bundles.INSIDE, "monitor"), (test_bundles.INSIDE, "promote")],
)
def test_a_promotable_bundle_that_failed_everywhere_returns(part, action):
    pairs = "".join(f'<nvpair id="d-{k}" name="{k}" value="{v}"/>' for k, v in INITIAL_RESOURCE_DEFAULTS.items())
    defaults = f'</constraints><rsc_defaults><meta_attributes id="d">{pairs}</meta_attributes></rsc_defaults>'
    cib = (test_bundles.CIB % "a").replace("</constraints>", defaults)
    stage = Stage(*test_bundles.MEMBERS, cib=cib, remotes=("r1",))
    stage.boot(*stage.all_machines)
    stage.run(10)
    stage.install(*test_bundles.MEMBERS)
    stage.run(0 if action == "promote" else 10_000)
    stage.results.update({(host, part, action): (OcfExit.GENERIC, 20) for host in stage.all_machines})
    stage.run(70_000)
    repair(stage, 120)

    assert len(test_bundles.promoted(stage)) == 1
