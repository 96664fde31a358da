"""A resource that may be active in a guest node starts only after a probe there, or after the guest has ended."""

import pytest
from lxml import etree

from pengine.graph import RSC_OP
from pengine.scheduler import schedule
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import NOW, read

CLUSTER = """
option stonith-enabled=false
node n1
node n2
primitive vm ocf:heartbeat:VirtualDomain meta allow-migrate=true remote-node=g1 target-role={role}
primitive db ocf:heartbeat:Dummy
history n1 db monitor 7
history n2 db monitor 7
history n2 vm monitor 7
{history}
"""
RUNNING = "history n1 vm start 0"


def plan(history, *, role="Started", joined=False):
    """Return the planned operations, and those that the start of db on n2 waits for."""
    root = read(CLUSTER.format(role=role, history=history)).root
    for name in ("db", "vm"):
        etree.SubElement(root.find(".//constraints"), "rsc_location", id=f"at-{name}", rsc=name, node="n2", score="100")
    if joined:
        root.find(".//lrm_resource[@id='g1']").attrib.update({"provider": "pacemaker", "type": "remote"})
        etree.SubElement(root.find("status"), "node_state", id="g1", uname="g1", remote_node="true", in_ccm="1")
    graph = schedule(unpack_element(root, as_run=True), NOW).graph
    inputs = {action.id: synapse.inputs for synapse in graph.synapses for action in synapse.actions}
    actions = (action for synapse in graph.synapses for action in synapse.actions)
    ids = {f"{each.task_key} {each.node_name}": each.id for each in actions if each.kind == RSC_OP}

    def before(action):
        return {each for direct in inputs[action] for each in (direct, *before(direct))}

    return set(ids), {name for name, each in ids.items() if each in before(ids["db_start_0 n2"])}


def test_a_connected_guest_is_probed_and_migrates_live():
    planned, awaited = plan(f"{RUNNING}\nhistory n1 g1 start 0", joined=True)

    assert "vm_migrate_to_0 n1" in planned
    assert awaited == {"db_monitor_0 g1"}


@pytest.mark.parametrize("role", ["Started", "Stopped"])
def test_an_unconnected_guest_is_stopped_first(role):
    planned, awaited = plan(RUNNING, role=role)

    assert "vm_migrate_to_0 n1" not in planned
    assert "vm_stop_0 n1" in awaited


@pytest.mark.parametrize("role", ["Started", "Stopped"])
def test_the_launcher_of_an_unseen_guest_is_probed_first(role):
    _, awaited = plan("", role=role)

    assert "vm_monitor_0 n1" in awaited
