"""A probe that lacks a secret restarts nothing, and permits no second instance."""
# ruff: noqa: SLF001 - the simulated agents have no secret files

import re
from unittest.mock import patch

import pytest

from crmd.daemon.secret_replication import SecretReplication
from crmd.messages import CleanupResource, UpdateAttribute
from ipc.files.node_directories import NodeDirectories
from lab.simulator.checks.resources import ResourceWatch
from lab.simulator.nodes.agents import SimulatedResources
from lrmd.events import AgentNotRun
from lrmd.messages import OcfExit, OperationStatus
from tests.unit.crmd.stack import cib, dummy, group, running_cluster
from tests.unit.crmd.transitions.test_claim_ledger import NODES, ask, claimed

PROMOTABLE = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
KINDS = {
    "primitive": dummy("db"),
    "group": group("g", dummy("db"), dummy("web")),
    "promotable": f'<clone id="c">{PROMOTABLE}{dummy("db")}</clone>',
}


@pytest.fixture
def lacking(monkeypatch, kind):
    """The nodes that lack the secret of db."""
    nodes, finish = set(), SimulatedResources._exit

    def refuse(agents, run, code, **more):
        if agents._machine.name in nodes and (run.operation.resource, run.operation.action) == ("db", "monitor"):
            report = run.report
            run.report = lambda exited: report(
                AgentNotRun(run.run_id, OcfExit.NOT_CONFIGURED, OperationStatus.NO_SECRETS, "", exited.started_at)
            )
        finish(agents, run, code, **more)

    monkeypatch.setattr(SimulatedResources, "_exit", refuse)
    if kind == "promotable":  # The simulator must not report the clone's instances as double starts.
        activated = ResourceWatch.activated
        monkeypatch.setattr(ResourceWatch, "activated", lambda *given: given[2] == "db" or activated(*given))
    return nodes


def standby(cluster, node, value):
    ask(cluster, UpdateAttribute(id=1, node=node, name="standby", value=value, lifetime="forever"))
    cluster.settle()


def orders(cluster, since):
    return [re.sub(r"^n\d: |:\d", "", text) for text in cluster.told("order")[since:] if "_monitor_" not in text]


def without_secret_on_n3(lacking, kind):
    home = '<constraints><rsc_location id="home" rsc="db" node="n1" score="10"/></constraints>'
    cluster = running_cluster(*NODES, cib=cib(KINDS[kind], stonith=True, nodes=NODES).replace("<constraints/>", home))
    for node, score in (("n1", "20"), ("n2", "10")):
        ask(cluster, UpdateAttribute(id=1, node=node, name="master-db", value=score, lifetime="forever"))
    standby(cluster, "n3", "on")
    assert "n1" in cluster.where("db")
    since = len(cluster.told("order"))
    lacking.add("n3")
    ask(cluster, CleanupResource(1, "db", "n3", refresh=True))
    standby(cluster, "n3", "off")
    return cluster, since


@pytest.mark.parametrize("kind", KINDS)
def test_healthy_service_is_untouched_before_and_after_the_secret_arrives(lacking, kind):
    cluster, since = without_secret_on_n3(lacking, kind)
    assert orders(cluster, since) == []
    assert ("n3", "db") in claimed(cluster)
    lacking.clear()
    ask(cluster, CleanupResource(1, "db", "n3", "monitor"))
    assert orders(cluster, since) == (["db_start_0 on n3"] if kind == "promotable" else [])


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("restarted", ["", "n1", "n3"])
def test_unprobed_instance_is_stopped_before_the_service_moves(lacking, kind, restarted):
    cluster, since = without_secret_on_n3(lacking, kind)
    if restarted:
        cluster.kill_controller(restarted)
        cluster.run(3000)
    assert orders(cluster, since) == []
    standby(cluster, "n1", "on")
    sent = orders(cluster, since)
    takeover = "db_promote_0 on n2" if kind == "promotable" else "db_start_0 on n2"
    assert "db_stop_0 on n3" in sent[: sent.index(takeover)]
    assert "db_stop_0 on n2" not in sent
    assert (cluster.where("db"), cluster.fence_log) == (["n2"], [])


@pytest.mark.parametrize("kind", ["primitive"])
def test_probe_that_fails_again_between_two_checks_starts_another_exchange(lacking, kind, tmp_path):
    cluster, _ = without_secret_on_n3(lacking, kind)

    def now():
        return cluster.machines["n3"].controller_state(), cluster.controller("n3").document

    with patch("crmd.daemon.secret_replication.WorkerThread"):
        replication = SecretReplication(NodeDirectories(*[tmp_path] * 4), now, pytest.fail, pytest.fail, pytest.fail)

    def starts_exchange():
        replication._due = None
        replication._find_failures()
        return replication._due is not None

    assert starts_exchange()
    ask(cluster, UpdateAttribute(id=1, node="n2", name="rack", value="7", lifetime="forever"))
    assert not starts_exchange()
    ask(cluster, CleanupResource(1, "db", "n3", refresh=True))
    assert starts_exchange()
    assert not starts_exchange()
