"""Without quorum and with no-quorum-policy=freeze a guest may be restarted where it is: not if it was sent away."""

import pytest

from pengine.graph import RSC_OP
from pengine.scheduler import schedule
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import NOW, read

CLUSTER = """
option no-quorum-policy=freeze
quorum no
node n1
node n2 lost
node n3 offline
primitive power stonith:fence_sim
primitive vm ocf:heartbeat:VirtualDomain meta allow-migrate=true
history n1 vm start 0
history n1 vm migrate_to {code} id=vm_migrate_to_0 migrate_source=n1 migrate_target=n2
{target}
"""
TARGETS = {
    "announced": "history n2 vm monitor 7 migrate_source=n1 migrate_target=n2",
    "not announced": "history n2 vm monitor 7",
    "known only to a controller that has died": "",
}


@pytest.mark.parametrize("target", TARGETS)
@pytest.mark.parametrize("code", [0, 1])
def test_a_guest_is_not_started_before_the_lost_target_of_its_migration_is_fenced(code: int, target: str) -> None:
    root = read(CLUSTER.format(code=code, target=TARGETS[target])).root
    graph = schedule(unpack_element(root, as_run=True), NOW).graph

    possible, done = [], set[int]()
    for _ in graph.synapses:
        possible = [each.actions[0] for each in graph.synapses if done.issuperset(each.inputs)]
        done = {action.id for action in possible}
    operations = [each.task_key for each in possible if each.kind == RSC_OP]
    assert "vm_stop_0" in operations
    assert "vm_start_0" not in operations
