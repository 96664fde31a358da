"""An inconclusive repeated probe is retried and reported before it stops a service or causes a fencing."""

import pytest

from cib.property_requests import set_property
from crmd.messages import CleanupResource
from lab.simulator.checks.resources import ResourceWatch
from manage.state.status.queries import active_nodes
from tests.unit.crmd.stack import cib, dummy, group, running_cluster
from tests.unit.crmd.transitions.test_claim_ledger import NODES, ask, change, claimed, delete, document, maintenance

HOME = '<rsc_location id="home" rsc="service" node="n3" score="10"/>'
NOT_ON_N2 = '<rsc_location id="away" rsc="service" node="n2" score="-INFINITY"/>'
GROUP = group("service", dummy("db"), dummy("web"))
CLONE = f'<clone id="service">{dummy("db")}</clone>'


@pytest.fixture
def clone(monkeypatch):
    """A cluster with a clone that is banned from n2. The simulator must not report its instances as double starts."""
    activated = ResourceWatch.activated
    monkeypatch.setattr(ResourceWatch, "activated", lambda *given: given[2] == "db" or activated(*given))
    return running(CLONE, NOT_ON_N2)


def running(service=GROUP, constraints=HOME, *, stonith=True):
    text = cib(service, stonith=stonith, nodes=NODES)
    cluster = running_cluster(*NODES, cib=text.replace("<constraints/>", f"<constraints>{constraints}</constraints>"))
    cluster.trace.clear()
    return cluster


def break_agent(cluster, node, code=1, lasts_ms=10):
    cluster.results[node, "db", "monitor"] = (code, lasts_ms)
    cluster.results[node, "db", "stop"] = (1, 10)


def break_during_maintenance(cluster, node, *fault):
    maintenance(cluster, "true")
    break_agent(cluster, node, *fault)
    maintenance(cluster, "false")
    return cluster


def is_reported(cluster):
    return any(each.code == "inconclusive-probe" for each in cluster.state("n3").topics)


def fenced(cluster):
    return [node for _, node in cluster.fence_log]


def assert_undisturbed(cluster):
    changes = [line for line in cluster.trace if any(f" agent stop {name}" in line for name in ("db", "web"))]
    assert (changes, cluster.started("db"), fenced(cluster)) == ([], 0, [])


def assert_recovers_by_itself(cluster):
    assert is_reported(cluster)
    cluster.results.clear()
    cluster.run(60_000)
    assert not is_reported(cluster)
    assert ("n2", "db") not in claimed(cluster)
    assert document(cluster).root.xpath("//node_state[@uname='n3']//*[@id='db_monitor_10000']")
    assert_undisturbed(cluster)


@pytest.mark.parametrize("fault", [(1, 10), (4, 10), (6, 10), (-1, 25_000)])
@pytest.mark.parametrize("seconds", [25, 150])
def test_a_passive_node_never_stops_the_healthy_instance(fault, seconds):
    cluster = break_during_maintenance(running(), "n2", *fault)
    for _ in range(seconds // 5):
        cluster.run(5000)
        assert active_nodes(document(cluster).root, "db") == ["n3"]
    assert len(cluster.told("probe.inconclusive")) == 1
    assert_recovers_by_itself(cluster)


@pytest.mark.parametrize("code", [1, 5, 6])
def test_the_active_node_survives_a_brief_fault(code):
    cluster = break_during_maintenance(running(), "n3", code)
    cluster.run(15_000)
    assert active_nodes(document(cluster).root, "db") == ["n3"]
    assert_recovers_by_itself(cluster)


def test_a_lasting_fault_on_the_active_node_is_recovered():
    cluster = break_during_maintenance(running(), "n3")
    cluster.run(40_000)
    assert (fenced(cluster), cluster.started("db"), cluster.violations) == (["n3"], 1, [])


@pytest.mark.parametrize(("node", "after_ms"), [("n2", 0), ("n2", 30_000), ("n3", 0), ("n3", 700)])
@pytest.mark.parametrize("victim", ["dc", "controller", "executor"])
def test_the_retries_survive_a_daemon_restart(node, after_ms, victim):
    cluster = break_during_maintenance(running(), node)
    cluster.run(after_ms)
    if victim == "executor":
        cluster.replace_executor(node)
    else:
        cluster.kill_controller("n1" if victim == "dc" else node)
    cluster.run(90_000 if node == "n2" else 8000)
    assert_recovers_by_itself(cluster)
    cluster.kill_controller(cluster.acting_dc())
    cluster.run(5000)
    assert_undisturbed(cluster)


def test_a_refresh_keeps_the_probe_deferred():
    cluster = break_during_maintenance(running(), "n2")
    cluster.run(30_000)
    ask(cluster, CleanupResource(2, "db", refresh=True))
    cluster.run(120_000)
    assert_recovers_by_itself(cluster)


def test_a_rejoining_node_does_not_stop_the_healthy_instance():
    cluster = running()
    cluster.stop_node("n2")
    cluster.run(2000)
    break_agent(cluster, "n2")
    cluster.boot("n2")
    cluster.run(20)
    cluster.install(*NODES)
    cluster.run(60_000)
    assert_recovers_by_itself(cluster)


@pytest.mark.parametrize("after_ms", [0, 30_000])
def test_no_start_precedes_the_answer_or_the_fencing(after_ms):
    cluster = break_during_maintenance(running(), "n2")
    cluster.run(after_ms)
    cluster.process_dies("n3", "db")
    cluster.run_until(lambda: cluster.started("db") > 0, 35_000)
    assert fenced(cluster) == ["n2"]


def test_a_deleted_resource_is_stopped_where_its_state_is_unknown():
    cluster = break_during_maintenance(running(), "n2")
    del cluster.results["n2", "db", "stop"]
    change(cluster, delete("//primitive[@id='db']"))
    cluster.run(30_000)
    assert (claimed(cluster), is_reported(cluster)) == ([("n3", "web")], False)


def test_a_clone_causes_no_fencing_where_it_should_not_run(clone):
    cluster = break_during_maintenance(clone, "n2")
    cluster.run(90_000)
    assert_recovers_by_itself(cluster)


def test_a_clone_is_recovered_where_it_should_run(clone):
    cluster = break_during_maintenance(clone, "n2")
    change(cluster, delete("//rsc_location"))
    cluster.run(60_000)
    assert fenced(cluster) == ["n2"]


def test_retries_do_not_delay_the_stop_after_a_loss_of_quorum():
    cluster = running(constraints=HOME.replace("n3", "n1"), stonith=False)
    break_during_maintenance(cluster, "n1")
    del cluster.results["n1", "db", "stop"]
    for name in ("n2", "n3"):
        cluster.power_cut(name)
    cluster.install("n1", lost=("n2", "n3"))
    cluster.run(3000)
    assert cluster.where("db") == []


@pytest.mark.parametrize("is_grouped", [False, True])
def test_many_resources_share_one_retry_period_and_delay_no_other_resource(is_grouped):
    names = [f"r{number}" for number in range(30)]
    many = "".join(map(dummy, names))
    away = '<rsc_location id="away" rsc-pattern="^r" node="n2" score="-10"/>'
    cluster = running(GROUP + (group("rs", many) if is_grouped else many), HOME.replace("n3", "n2") + away)
    change(cluster, set_property("node-action-limit", "4"))
    maintenance(cluster, "true")
    cluster.results.update({("n2", name, "monitor"): (1, 10) for name in names})
    cluster.process_dies("n2", "db")
    maintenance(cluster, "false")
    assert cluster.where("db") == ["n2"]
    cluster.run(25_000)
    assert cluster.state("n1").idle
    assert not [line for line in cluster.trace if " agent stop r" in line]
