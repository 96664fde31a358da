"""A PostgreSQL primary keeps one special monitor in maintenance."""

import pytest

from pengine import scheduler
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import NOW, build

CLUSTER = """\
option stonith-enabled=false {option}
node n1
node n2
primitive db ocf:{provider}:postgresql meta default-monitor=false
clone dbs db meta promotable=true {meta}
attribute n1 master-db=1000 {attribute}
attribute n2 master-db=100
history n1 db promote 0
history n2 db start 0
"""


def actions(provider="pacekeeper", option="", meta="", attribute=""):
    text = CLUSTER.format(provider=provider, option=option, meta=meta, attribute=attribute)
    graph = scheduler.schedule(unpack_element(build(text)[0], as_run=True), NOW).graph
    found = (action for synapse in graph.synapses for action in synapse.actions)
    return [(each.node_name, each.task, each.attributes.get("CRM_meta_in_maintenance")) for each in found]


@pytest.mark.parametrize(
    "way", [{"option": "maintenance-mode=true"}, {"meta": "maintenance=true"}, {"attribute": "maintenance=true"}]
)
def test_only_the_primary_of_the_own_agent_is_monitored(way):
    assert actions(**way) == [("n1", "monitor", "true")]
    assert actions("other", **way) == []


def test_a_managed_primary_has_no_such_monitor():
    assert actions() == []
