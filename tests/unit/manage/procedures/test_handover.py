"""A planned failover to a node that is known not to be ready needs force."""

import pytest

from manage.health.failover_readiness import planned
from manage.resources.replication.redis import RedisState
from manage.resources.replication.replica_sync_state import Reading
from manage.state.status.failover_readiness import DIFFERENCE, FailoverReason, ServiceFailover

WEB = ("property stonith-enabled=false", "primitive web ocf:pacekeeper:Dummy", "location home web 100: n1")


def with_obstacle(make_nodes, monkeypatch, kind):
    reason = FailoverReason("blocks", kind, "nginx is not installed", "web", nodes=("n2",))
    found = ServiceFailover("web", "blocked", ("n1",), blocked=("n2",), reasons=(reason,))
    monkeypatch.setattr(planned, "current_failover", lambda *_: (found,))
    return make_nodes(*WEB)


def place(nodes):
    nodes.cluster.run(2000)
    return nodes.cluster.where("web")


@pytest.mark.parametrize("line", ["resource move web n2", "resource ban web n1", "node standby n1"])
def test_a_service_moves_to_a_node_that_cannot_start_it_only_by_force(make_nodes, monkeypatch, line):
    nodes = with_obstacle(make_nodes, monkeypatch, "program")
    assert "web is expected to fail on n2: nginx is not installed" in nodes.fails(line)
    assert place(nodes) == ["n1"]
    nodes.succeeds(line, force=True)
    assert place(nodes) == ["n2"]


def test_a_node_that_only_differs_takes_over(make_nodes, monkeypatch):
    nodes = with_obstacle(make_nodes, monkeypatch, DIFFERENCE)
    assert "web may fail on n2" in nodes.succeeds("node standby n1").err
    assert place(nodes) == ["n2"]


@pytest.mark.parametrize("line", ["node standby n1", "resource move dbs n2"])
def test_a_replica_is_promoted_only_when_it_is_in_sync(make_nodes, monkeypatch, line):
    database = ("primitive db ocf:heartbeat:redis", "clone dbs db meta promotable=true")
    nodes = make_nodes(WEB[0], *database, "location home dbs role=Promoted 1000: n1")
    nodes.succeeds("node status-attr n1 set master-db 10", "node status-attr n2 set master-db 10")
    nodes.cluster.run(2000)

    def replicate(offset):
        primary = RedisState("master", history="h", offset=100)
        replica = RedisState("slave", history="h", offset=offset, is_linked=True)
        readings = Reading("db", "n1", "n1", primary), Reading("db", "n2", "n2", replica)
        monkeypatch.setattr(planned, "query_instances", lambda _: readings)

    replicate(60)
    assert "db would be promoted on n2, where it is not in sync (40 bytes behind" in nodes.fails(line)
    replicate(100)
    nodes.succeeds(line)
