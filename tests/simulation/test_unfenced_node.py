"""While a lost node cannot be fenced, its partition restarts the resources that it holds and moves nothing.

The lost node stays powered on. In a pair it has quorum too, so the simulator's checks would report a double start.
"""

import pytest

from cib.requests import Request
from crmd.messages import ApplyCib, CleanupResource, UpdateAttribute
from lab.simulator.checks.resources import ResourceWatch
from lab.simulator.scenario import primitive
from lrmd.messages import OcfExit
from manage.state.simulation.placement_explanation import explain
from pengine.explain.service_availability import services
from pengine.scheduler import finish, schedule
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack_element
from tests.drivers.simulator.scripted_cluster import Stage
from tests.simulation import remote_stage, test_bundle_primary
from tests.unit.options.carried_out import AGENT, FENCED, NODES, TRUE, Watched

pytestmark = pytest.mark.simulation

PAIR = ("n1", "n2")
POLICY = "defaults rsc resource-stickiness=1 migration-threshold=3 start-retry-delay=5s"
LONG_MS = 200_000
"""The duration of a fencing attempt that outlasts a test."""


def primitives(*names):
    return "; ".join(f"primitive {name} {AGENT} op monitor interval=2s" for name in names)


def service(node="n1"):
    return f"{primitives('fs', 'db', 'vip')}; group g fs db vip; location home g 50 {node}"


def start(configuration, nodes=PAIR, *, fence_ms=LONG_MS, policy=POLICY):
    members = "; ".join(f"node {name} offline" for name in nodes)
    cluster = Watched(f"{FENCED}; option stonith-timeout=300s; {policy}; {members}; {configuration}", nodes).up()
    cluster.fence_ok = False
    cluster.fence_ms = fence_ms
    return cluster


def isolate(cluster, lost, for_ms=8000):
    others = [name for name in cluster.names if name != lost]
    cluster.install(*others, lost=(lost,))
    cluster.install(lost, lost=tuple(others))
    cluster.run(for_ms)
    cluster.asked = []


def crash(cluster, node, resource, for_ms=4000):
    cluster.process_dies(node, resource)
    cluster.run(for_ms)


def changes(cluster):
    tasks = ("start", "stop", "promote", "demote")
    return [call for _, call in cluster.asked if call.split()[0] in tasks and call.split()[1] != "fence"]


def places(cluster, *names):
    return [cluster.where(name) for name in names or ("fs", "db", "vip")]


def repair_device(cluster):
    cluster.fence_ok = True
    cluster.run(70_000)


def constrain(cluster, resource, node, score, role=""):
    xml = f'<rsc_location id="c-{resource}-{node}" rsc="{resource}" node="{node}" score="{score}" {role}/>'
    cluster.ask("n1", ApplyCib(1, (Request("create", section="constraints", xml=xml.encode()),)))
    cluster.run(3000)


def outcome(cluster, node="n1"):
    root = cluster.controller(node).document.copy().root
    return schedule(unpack_element(root, as_run=True), cluster.now // 1000, complete=True)


def status_texts(cluster, node="n1"):
    model = read_cluster(outcome(cluster, node).cluster.state, cluster.now // 1000)
    return {each.name: each.text for each in services(model, lambda: (model, finish(model).graph))}


@pytest.mark.parametrize("fence_ms", [300, LONG_MS], ids=["failing", "running"])
@pytest.mark.parametrize(("survivor", "lost"), [PAIR, PAIR[::-1]], ids=["dc", "new dc"])
def test_a_crashed_resource_restarts_in_place_with_its_dependents(survivor, lost, fence_ms):
    dependent = f"{primitives('app')}; order o Mandatory g app; colocation c INFINITY app g"
    cluster = start(f"{service(survivor)}; {dependent}", fence_ms=fence_ms)
    isolate(cluster, lost)
    crash(cluster, survivor, "db")

    steps = ["stop app", "stop vip", "stop db", "start db", "start vip", "start app"]
    assert changes(cluster) == [f"{step} {survivor}" for step in steps]
    assert cluster.machines[lost].powered


def test_a_scheduler_run_neither_repeats_nor_loses_the_running_fencing():
    cluster = start(f"{service()}; {primitives('far')}; location there far 50 n3", NODES, fence_ms=30_000)
    cluster.fence_ok = True
    isolate(cluster, "n3")
    crash(cluster, "n1", "db")
    assert (places(cluster), cluster.where("far")) == ([["n1"]] * 3, [])

    cluster.run(25_000)
    assert cluster.told("fence.ordered") == ["n1: fencing n3 (reboot)"]
    assert cluster.where("far") == ["n2"]


def test_restarts_continue_after_the_last_regular_fencing_attempt():
    cluster = start(f"{service()}; option stonith-max-attempts=2", fence_ms=300)
    isolate(cluster, "n2", 30_000)
    crash(cluster, "n1", "db")
    assert places(cluster) == [["n1"]] * 3


def test_each_side_of_a_pair_restarts_only_its_own_resources():
    cluster = start(f"{service()}; {primitives('far')}; location there far 50 n2")
    isolate(cluster, "n2")
    cluster.process_dies("n2", "far")
    crash(cluster, "n1", "db", 20_000)

    assert places(cluster, "db", "far") == [["n1"], ["n2"]]
    assert cluster.violations == []


def test_thirty_resources_restart_together():
    names = [f"r{number}" for number in range(30)]
    cluster = start(primitives(*names))
    own = [name for name in names if cluster.where(name) == ["n1"]]
    isolate(cluster, "n2")
    for name in own:
        cluster.process_dies("n1", name)
    cluster.run(4000)

    assert sorted(changes(cluster)) == sorted(f"{task} {name} n1" for name in own for task in ("stop", "start"))
    assert len(own) >= 14


@pytest.mark.parametrize("nodes", [PAIR, NODES])
def test_a_failed_start_is_retried_in_place(nodes):
    cluster = start(service(), nodes)
    isolate(cluster, nodes[-1])
    cluster.results["n1", "db", "start"] = (OcfExit.GENERIC, 20)
    crash(cluster, "n1", "db")
    assert places(cluster) == [["n1"], [], []]

    cluster.results.clear()
    cluster.run(15_000)
    assert places(cluster) == [["n1"]] * 3


def test_a_resource_at_its_threshold_waits_for_the_fencing_or_a_cleanup():
    cluster = start(service(), NODES, fence_ms=300, policy="defaults rsc migration-threshold=1")
    isolate(cluster, "n3")
    crash(cluster, "n1", "db")
    assert places(cluster) == [["n1"], [], []]
    assert status_texts(cluster)["g"] == "is down and is waiting for the fencing of n3"
    assert "only after the lost node has been fenced" in " ".join(explain(outcome(cluster).cluster, "db", ""))

    cluster.ask("n1", CleanupResource(1, "db"))
    cluster.run(3000)
    assert places(cluster) == [["n1"]] * 3

    crash(cluster, "n1", "db")
    repair_device(cluster)
    assert places(cluster) == [["n2"]] * 3


@pytest.mark.parametrize(("nodes", "holder"), [(PAIR, "n1"), (NODES, "n2")])
def test_a_hold_survives_the_loss_of_the_dcs_controller(nodes, holder):
    cluster = start(service(holder), nodes, fence_ms=300)
    isolate(cluster, nodes[-1])
    cluster.results[holder, "db", "start"] = (TRUE, 6000)
    crash(cluster, holder, "db")
    assert cluster.where("vip") == []

    cluster.kill_controller("n1")
    cluster.run(15_000)
    assert places(cluster) == [[holder]] * 3


def test_a_restart_that_began_before_the_loss_was_detected_is_completed():
    cluster = start(service())
    cluster.results["n1", "db", "start"] = (TRUE, 6000)
    crash(cluster, "n1", "db")
    assert cluster.where("vip") == []

    isolate(cluster, "n2")
    assert places(cluster) == [["n1"]] * 3


def test_a_crash_that_the_lost_dc_never_heard_of_is_recovered():
    cluster = start(service("n2"))
    cluster.cut_messages = lambda sender, to: sender != to
    crash(cluster, "n2", "db")
    isolate(cluster, "n1")
    assert places(cluster) == [["n2"]] * 3


@pytest.mark.parametrize("was_dc", [False, True])
def test_a_resource_that_the_lost_dc_has_moved_unnoticed_is_not_held(was_dc):
    other, dc = PAIR if was_dc else PAIR[::-1]
    cluster = start(f"{primitives('db')}; location home db 50 {other}", NODES, fence_ms=300)
    if was_dc:
        cluster.stall_controller(other)
        cluster.run_until(lambda: bool(cluster.fence_log))
        cluster.resume_controller(other)
        cluster.run(10_000)
    assert (cluster.acting_dc(), cluster.where("db")) == (dc, [other])
    cluster.results[other, "db", "stop"] = (TRUE, 4000)
    xml = f'<rsc_location id="away" rsc="db" node="{dc}" score="INFINITY"/>'
    cluster.ask(dc, ApplyCib(1, (Request("create", section="constraints", xml=xml.encode()),)))
    cluster.run(500)
    cluster.cut_messages = lambda sender, to: sender == dc != to
    cluster.run_until(lambda: cluster.where("db") == [dc])

    isolate(cluster, dc, 20_000)
    assert (cluster.where("db"), cluster.started("db"), cluster.violations) == ([], 2, [])


def test_the_holds_end_when_the_lost_node_returns():
    cluster = start(service(), fence_ms=300)
    isolate(cluster, "n2")
    assert cluster.controller("n1").document.root.find("status//hold") is not None
    cluster.install(*PAIR)
    cluster.run(10_000)
    assert all(cluster.controller(name).document.root.find("status//holds") is None for name in PAIR)


def test_a_holder_that_has_rebooted_holds_nothing():
    cluster = start(service("n2"), NODES, fence_ms=300)
    isolate(cluster, "n3")
    cluster.power_cut("n2")
    cluster.boot("n2")
    cluster.run(20)
    cluster.install("n1", "n2")
    cluster.run(20_000)
    assert places(cluster) == [[]] * 3


@pytest.mark.parametrize(("node", "score"), [("n2", "INFINITY"), ("n1", "-INFINITY")])
def test_a_move_between_survivors_does_not_stop_the_service_before_the_fencing(node, score):
    cluster = start(service(), NODES, fence_ms=300)
    isolate(cluster, "n3")
    constrain(cluster, "g", node, score)
    cluster.run(10_000)
    assert changes(cluster) == []
    assert "could not be started again before" in " ".join(explain(outcome(cluster).cluster, "vip", ""))

    repair_device(cluster)
    assert places(cluster) == [["n2"]] * 3


def test_a_ban_that_leaves_only_the_lost_node_does_not_stop_the_service():
    cluster = start(f"{service()}; location never g -INFINITY n2", NODES)
    isolate(cluster, "n3")
    constrain(cluster, "g", "n1", "-INFINITY")
    assert changes(cluster) == []

    constrain(cluster, "g", "n3", "-INFINITY")
    assert places(cluster) == [[]] * 3


def test_a_resource_that_depends_on_the_lost_node_keeps_running():
    cluster = start(f"{service()}; {primitives('far')}; location there far 50 n2; order o Mandatory far g")
    isolate(cluster, "n2")
    assert places(cluster) == [["n1"]] * 3

    crash(cluster, "n1", "db")
    assert [call for call in changes(cluster) if call.endswith("n1")] == []


def test_standby_stops_the_service_and_its_end_restarts_it():
    cluster = start(service())
    isolate(cluster, "n2")
    for value, expected in (("on", []), ("off", ["n1"])):
        cluster.ask("n1", UpdateAttribute(1, "n1", "standby", value, "reboot"))
        cluster.run(3000)
        assert places(cluster) == [expected] * 3


def test_a_requested_stop_includes_the_colocated_dependents():
    cluster = start(f"{service()}; {primitives('app')}; colocation c INFINITY app g", NODES)
    isolate(cluster, "n3")
    role = '<nvpair id="r" name="target-role" value="Stopped"/>'
    xml = f'<group id="g"><meta_attributes id="m">{role}</meta_attributes></group>'
    cluster.ask("n1", ApplyCib(1, (Request("modify", section="resources", xml=xml.encode()),)))
    cluster.run(3000)
    assert places(cluster, "fs", "app") == [[], []]


def test_a_resource_that_requires_only_quorum_moves_at_once():
    cluster = start(f"{primitives('db')} meta requires=quorum; location home db 50 n1", NODES)
    isolate(cluster, "n3")
    constrain(cluster, "db", "n2", "INFINITY")
    assert changes(cluster) == ["stop db n1", "start db n2"]


def test_a_cluster_with_dlm_restarts_nothing_before_the_fencing():
    cluster = start(f"{service()}; primitive dlm ocf:pacemaker:controld meta target-role=Stopped")
    isolate(cluster, "n2")
    crash(cluster, "n1", "db")
    assert changes(cluster) == []


def test_the_status_reports_a_restart_instead_of_a_wait():
    cluster = start(f"{service()}; {primitives('far')}; location there far 50 n2")
    isolate(cluster, "n2")
    cluster.results["n1", "db", "stop"] = (TRUE, 10_000)
    crash(cluster, "n1", "db")
    assert status_texts(cluster) == {
        "g": "is down and is being restarted on n1",
        "far": "is considered down and is waiting for the fencing of n2",
    }


@pytest.fixture
def clones(monkeypatch):
    """Allow several instances of `db`, but only one primary. The simulator recognises only its own clone."""
    activated = ResourceWatch.activated
    monkeypatch.setattr(
        ResourceWatch, "activated", lambda watch, node, name, *rest: name == "db" or activated(watch, node, name, *rest)
    )
    monkeypatch.setattr(Stage, "_record_violations", lambda _: None)


def replicated(nodes, primary, *, notify="true", on_fail="restart", fence_ms=LONG_MS):
    monitors = f"op monitor interval=2s op monitor interval=1s role=Promoted on-fail={on_fail}"
    cluster = start(
        f"primitive db {AGENT} {monitors}; clone dbs db meta promotable=true notify={notify}; {primitives('vip')}; "
        "order o Mandatory dbs vip promote start; "
        "colocation c INFINITY vip dbs Started Promoted",
        nodes,
        fence_ms=fence_ms,
    )
    for node in (primary, *(each for each in nodes if each != primary)):
        score(cluster, node, "100" if node == primary else "10")
    assert primaries(cluster) == [primary]
    return cluster


def score(cluster, node, value):
    cluster.ask(node, UpdateAttribute(1, node, "master-db", value, "reboot"))
    cluster.run(2000)


def primaries(cluster):
    return [name for name, machine in cluster.machines.items() if machine.resources.promoted]


@pytest.mark.parametrize("notify", ["true", "false"])
@pytest.mark.parametrize("nodes", [PAIR, NODES])
def test_a_crashed_primary_is_promoted_again_in_place(clones, nodes, notify):
    cluster = replicated(nodes, "n1", notify=notify)
    isolate(cluster, nodes[-1])
    crash(cluster, "n1", "db")

    assert (primaries(cluster), cluster.where("vip")) == (["n1"], ["n1"])
    assert all(call.endswith("n1") for call in changes(cluster))


def test_a_failed_primary_is_demoted_and_promoted_in_place(clones):
    cluster = replicated(PAIR, "n1", on_fail="demote")
    isolate(cluster, "n2")
    cluster.results["n1", "db", "monitor"] = (OcfExit.FAILED_PROMOTED, 20)
    cluster.run_until(lambda: "demote db n1" in changes(cluster))
    cluster.results.clear()
    cluster.run(3000)
    assert [call for call in changes(cluster) if " db " in call] == ["demote db n1", "promote db n1"]


def test_a_replica_restarts_but_is_promoted_only_after_the_primary_is_fenced(clones):
    cluster = replicated(NODES, "n3", fence_ms=300)
    isolate(cluster, "n3")
    crash(cluster, "n1", "db", 10_000)
    assert changes(cluster) == ["stop db n1", "start db n1"]

    repair_device(cluster)
    assert len(primaries(cluster)) == 1
    assert cluster.where("vip") == primaries(cluster)


def test_a_better_replica_does_not_replace_the_primary_before_the_fencing(clones):
    cluster = replicated(NODES, "n1", fence_ms=300)
    isolate(cluster, "n3")
    score(cluster, "n2", "1000")
    assert changes(cluster) == []

    crash(cluster, "n1", "db", 10_000)
    assert (primaries(cluster), cluster.where("vip")) == (["n1"], ["n1"])

    repair_device(cluster)
    assert (primaries(cluster), cluster.where("vip")) == (["n2"], ["n2"])


def test_a_crashed_primary_without_dependents_is_promoted_in_place_despite_a_lower_score(clones):
    cluster = start(
        f"{primitives('db')} op monitor interval=1s role=Promoted; clone dbs db meta promotable=true", NODES
    )
    score(cluster, "n1", "100")
    isolate(cluster, "n3")
    score(cluster, "n2", "1000")
    crash(cluster, "n1", "db")
    assert primaries(cluster) == ["n1"]


def test_a_primary_whose_agent_withdraws_its_score_is_demoted_at_once(clones):
    cluster = replicated(NODES, "n1")
    isolate(cluster, "n3")
    score(cluster, "n1", "-INFINITY")
    assert changes(cluster) == ["stop vip n1", "demote db n1"]


@pytest.mark.parametrize("part", ["db@base-0", "base-podman-0"])
def test_a_bundles_primary_restarts_while_another_replica_is_lost(part):
    site = test_bundle_primary.Site(test_bundle_primary.bundle())
    site.make_primary("base-0")
    host, lost, _ = site.hosts()
    site.fence_ok = False
    isolate(site, lost)
    crash(site, host, part, 40_000)

    assert (site.primaries(), site.promotions()) == ([host], [host])
    assert {node for _, _, node in site.operations} - {lost} == {host}


@pytest.mark.parametrize("lost", ["a", "b", "c"], ids=["dc", "connecting member", "other member"])
def test_a_resource_on_a_remote_node_restarts_while_a_member_is_lost(lost):
    stage = remote_stage.cluster()
    stage.fence_ok = False
    isolate(stage, lost)
    crash(stage, "r1", "db", 15_000)
    assert (stage.where("db"), stage.started("db")) == (["r1"], 2)


@pytest.mark.parametrize("fence_ms", [300, 50_000], ids=["failing", "running"])
def test_a_resource_on_a_member_restarts_while_a_remote_node_is_lost(fence_ms):
    stage = remote_stage.cluster(remote_stage.location("app", "c", 100), resources=primitive("app"))
    stage.fence_ok = False
    stage.fence_ms = fence_ms
    stage.cut_links("r1")
    stage.run_until(lambda: bool(stage.told("fence.ordered")))
    crash(stage, "c", "app", 15_000)
    assert (stage.where("app"), stage.started("app")) == (["c"], 2)
