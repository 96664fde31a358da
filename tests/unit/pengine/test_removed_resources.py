"""Resources that were removed while they ran stop in the reverse order of their starts."""

import pytest

from pengine.scheduler import schedule
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import NOW, read

CLUSTER = """
option stonith-enabled=false
node n1
node n2
primitive address ocf:heartbeat:Dummy
primitive server ocf:heartbeat:Dummy
primitive storage ocf:heartbeat:Dummy
primitive other ocf:heartbeat:Dummy
history n1 storage start 0
history n1 server start 0
history n1 address start 0
history n2 other start 0
"""


@pytest.mark.parametrize("as_run", [True, False])
def test_the_stops_on_one_node_reverse_the_starts(as_run):
    root = read(CLUSTER).root
    root.find("configuration/resources").clear()
    synapses = schedule(unpack_element(root, as_run=as_run), NOW).graph.synapses
    stops = {each.id: each.resource.id for synapse in synapses for each in synapse.actions if each.task == "stop"}
    awaited = {
        stops[action.id]: [stops[each] for each in synapse.inputs]
        for synapse in synapses
        for action in synapse.actions
        if action.id in stops
    }

    ordered = {"storage": ["server"], "server": ["address"]} if as_run else {"storage": [], "server": []}
    assert awaited == {"address": [], "other": [], **ordered}
