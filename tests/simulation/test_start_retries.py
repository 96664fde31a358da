"""The meta attribute start-retry-delay in a simulated cluster."""

from itertools import pairwise

import pytest

from crmd.messages import CleanupResource, UpdateAttribute
from lab.simulator.checks.resources import ResourceWatch
from lrmd.messages import OcfExit
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation import test_bundles
from tests.unit.options.carried_out import AGENT, FENCED, NODES, TRUE, UNFENCED, A, Watched

pytestmark = pytest.mark.simulation

RETRY = "defaults rsc start-retry-delay=5s"
META = '<meta_attributes id="retry"><nvpair id="retry-delay" name="start-retry-delay" value="5s"/></meta_attributes>'
B = f"primitive b {AGENT} op monitor interval=10s"
CODES = [OcfExit.GENERIC, OcfExit.NOT_INSTALLED, OcfExit.NOT_CONFIGURED]


@pytest.fixture
def clones(monkeypatch):
    """Allow several copies of a resource. The simulator's checks recognise only its own clone."""
    monkeypatch.setattr(ResourceWatch, "activated", lambda *_: None)
    monkeypatch.setattr(Stage, "_record_violations", lambda _: None)


def failing(configuration, code=OcfExit.GENERIC, on=NODES, lasts_ms=20):
    cluster = Watched(f"{FENCED}; {RETRY}; {configuration}")
    cluster.results.update({(node, "a", "start"): (code, lasts_ms) for node in on})
    return cluster.up()


def repair(cluster, for_s=45):
    cluster.results.clear()
    cluster.run(for_s * 1000)
    assert cluster.violations == []


def gaps(times):
    return pytest.approx([later - earlier for earlier, later in pairwise(times)], abs=1)


def test_the_delay_doubles_up_to_a_minute_and_survives_a_dc_change():
    cluster = failing(A)
    cluster.run(50_000)
    cluster.crash_and_view("n1")
    cluster.run(210_000)

    assert gaps(cluster.times("start a n2")) == [5, 10, 20, 40, 60, 60, 60]


@pytest.mark.parametrize("code", CODES)
def test_a_new_dc_does_not_revive_the_failure_of_a_recovered_resource(code):
    cluster = failing(f"{A} meta resource-stickiness=1; location l a -INFINITY n1", code)
    repair(cluster)
    (node,), since = cluster.where("a"), cluster.now

    cluster.crash_and_view("n1")
    cluster.run(20_000)

    assert (cluster.where("a"), cluster.times("stop a", since)) == ([node], [])


@pytest.mark.parametrize("node", NODES)
@pytest.mark.parametrize("lasts_ms", [20, 15_000])
def test_every_node_gets_its_turn(node, lasts_ms):
    cluster = failing(f"{A}; location l a 100 n1", lasts_ms=lasts_ms)
    cluster.run(3 * lasts_ms)
    del cluster.results[node, "a", "start"]
    cluster.run(70_000)

    assert cluster.where("a") == [node]


@pytest.mark.parametrize("by_cleanup", [False, True])
def test_a_stable_run_or_a_cleanup_resets_the_backoff(by_cleanup):
    cluster = failing(f"{A}; location l a -INFINITY n1; location m a -INFINITY n2")
    cluster.run(20_000)
    if by_cleanup:
        cluster.ask("n1", CleanupResource(1, "a", ""))
    else:
        repair(cluster, for_s=330)
        cluster.results["n3", "a", "start"] = (1, 20)
        cluster.process_dies("n3", "a")
    since = cluster.now
    cluster.run(30_000)

    assert gaps(cluster.times("start a", since)) == [5, 10]


def test_a_running_resource_returns_to_a_banned_node_only_when_it_has_no_other():
    cluster = failing(f"{A}; location l a 100 n1; location m a -INFINITY n3", on=["n1"])
    repair(cluster)
    assert (cluster.where("a"), cluster.times("stop a n2")) == (["n2"], [])

    cluster.crash_and_view("n2")
    cluster.run(4000)

    assert (cluster.where("a"), cluster.violations) == (["n1"], [])


@pytest.mark.parametrize("code", CODES)
@pytest.mark.parametrize("link", ["group g b a", "colocation c INFINITY a b", "colocation c 500 a b", "clone k b"])
@pytest.mark.usefixtures("clones")
def test_retries_leave_the_running_resources_alone(link, code):
    cluster = failing(f"{B}; {A}; {link}", code)
    since = cluster.now
    cluster.run(20_000)
    repair(cluster)

    assert (len(cluster.where("a")), cluster.times("stop b", since)) == (1, [])


@pytest.mark.parametrize("code", CODES)
@pytest.mark.parametrize(
    ("link", "copies"),
    [
        ("group g a b", (1, 1)),
        ("colocation c INFINITY b a", (1, 1)),
        ("clone k a; order o Mandatory k b", (3, 1)),
        ("group g b a; clone k g", (3, 3)),
    ],
)
@pytest.mark.usefixtures("clones")
def test_the_whole_service_returns(link, copies, code):
    cluster = failing(f"{A}; {B} meta resource-stickiness=1; {link}", code)
    cluster.run(10_000)
    repair(cluster)

    assert (len(cluster.where("a")), len(cluster.where("b"))) == copies
    assert len(cluster.times("start a")) <= 9


@pytest.mark.usefixtures("clones")
def test_a_clone_that_is_not_configured_on_several_nodes_at_different_times_returns():
    cluster = Watched(f"{FENCED}; {RETRY}; {A}; clone k a")
    cluster.results.update({(node, "a", "start"): (6, 2000 * int(node[1])) for node in NODES})
    repair(cluster.up(for_s=7))

    assert cluster.where("a") == list(NODES)


@pytest.mark.parametrize(("preference", "copies"), [(0, 3), (100, 2)])
@pytest.mark.usefixtures("clones")
def test_a_clone_instance_is_retried_unless_a_dependent_would_fail_back(preference, copies):
    links = f"clone k a; colocation c INFINITY b k; order o Mandatory k b; location l b {preference} n1"
    cluster = failing(f"{A}; {B} meta resource-stickiness=1; {links}", on=["n1"])
    since = cluster.now
    cluster.run(20_000)
    repair(cluster)

    assert (len(cluster.where("a")), len(cluster.where("b")), cluster.times("stop b", since)) == (copies, 1, [])


@pytest.mark.parametrize(("preference", "copies"), [(0, 3), (100, 2)])
@pytest.mark.usefixtures("clones")
def test_a_replica_is_retried_unless_the_promoted_role_would_fail_back(preference, copies):
    cluster = failing(f"{A}; clone k a meta promotable=true; location l k {preference} n1 role=Promoted")
    del cluster.results["n2", "a", "start"], cluster.results["n3", "a", "start"]
    cluster.run_until(lambda: cluster.where("a") == ["n2", "n3"])
    cluster.ask("n1", UpdateAttribute(1, "n2", "master-a", "10", "reboot"))
    cluster.run(2000)
    repair(cluster)

    assert (len(cluster.where("a")), test_bundles.promoted(cluster), cluster.times("demote")) == (copies, ["n2"], [])


def test_a_retry_does_not_displace_an_unrelated_resource():
    only_n1 = "location l a -INFINITY n2; location m a -INFINITY n3"
    cluster = Watched(f"{UNFENCED}; {RETRY}; {A}; {B}; {only_n1}; location n b -INFINITY n3")
    cluster.results["n1", "a", "start"] = (1, 20)
    cluster.up()
    for value in ("on", "off"):
        cluster.ask("n1", UpdateAttribute(1, "n2", "standby", value, "reboot"))
        cluster.run(500)
    repair(cluster)

    assert (cluster.where("a"), cluster.where("b")) == ([], ["n1"])


def test_a_failed_stop_is_never_retried():
    cluster = Watched(f"{UNFENCED}; {RETRY}; {A}")
    cluster.results.update({(node, "a", "start"): (1, 20) for node in NODES} | {("n3", "a", "stop"): (1, 20)})
    since = cluster.up().now
    repair(cluster)

    assert cluster.times("st", since) == []


def test_a_retry_waits_for_a_slow_stop():
    cluster = Watched(f"{UNFENCED}; {RETRY}; {A}", ("n1",))
    cluster.results.update({("n1", "a", "start"): (1, 20), ("n1", "a", "stop"): (TRUE, 12_000)})
    repair(cluster.up())

    assert 12 <= cluster.times("start a")[1] <= 18


@pytest.mark.parametrize("policy", ["stop", "block", "standby"])
def test_an_explicit_failure_policy_takes_precedence(policy):
    cluster = failing(f"{A} op start on-fail={policy}")
    since = cluster.now
    repair(cluster)

    assert cluster.times("start a", since) == []


@pytest.mark.parametrize("code", CODES)
@pytest.mark.parametrize("part", [test_bundles.CONTAINER, test_bundles.INSIDE])
def test_a_bundle_returns(part, code):
    cib = (test_bundles.CIB % "a").replace("</constraints>", f"</constraints><rsc_defaults>{META}</rsc_defaults>")
    stage = Stage(*test_bundles.MEMBERS, cib=cib, remotes=("r1",))
    stage.results.update({(host, part, "start"): (code, 20) for host in stage.all_machines})
    stage.boot(*stage.all_machines)
    stage.run(10)
    stage.install(*test_bundles.MEMBERS)
    stage.run(20_000)
    assert test_bundles.promoted(stage) == []

    repair(stage)

    assert len(test_bundles.promoted(stage)) == 1
