"""`preempt=false` also holds in incremental scheduler runs, which skip resources that were idle."""

import pytest

from tests.unit.pengine.test_successive import Cluster

IDLE = """
option stonith-enabled=false
option enable-startup-probes=false
defaults rsc resource-stickiness=100
node n1
node n2
node n3
primitive db ocf:heartbeat:Dummy meta preempt=false
primitive web ocf:heartbeat:Dummy
colocation apart -INFINITY web db
location db-wants db 1000 n2
location web-wants web 1000 n1
history n1 db start 0
history n2 web start 0
"""


def starts(outcome):
    actions = (action for synapse in outcome.graph.synapses for action in synapse.actions)
    return [(action.resource.id, action.node_name) for action in actions if action.task == "start"]


def lost(node):
    return f"state {node} in_ccm=false crmd=offline join=down expected=down"


@pytest.mark.parametrize(("node", "resource"), [("n1", "db"), ("n2", "web")])
def test_failover_avoids_the_node_of_the_idle_resource(node, resource):
    assert starts(Cluster(IDLE).after_adding(lost(node))) == [(resource, "n3")]
    assert starts(Cluster(IDLE).after_adding(lost(node), lost("n3"))) == []


def test_vacated_node_is_used_in_the_next_run():
    cluster, stopping = Cluster(IDLE), IDLE.replace("preempt=false", "preempt=false target-role=Stopped")
    first = cluster.after(stopping)
    assert starts(first) == []
    assert first.graph.recheck_at is not None
    assert starts(cluster.after(f"{stopping}history n1 db stop 0\n")) == [("web", "n1")]
