"""Recovery of guest and remote nodes when the members that host or connect them are in an unusual state."""

from pengine.scheduler import schedule
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import NOW, build
from tests.unit.pengine.test_remote_nodes import FAILED, GUEST, REMOTE, RUNS_THERE, done


def test_guest_on_two_hosts_is_down_only_after_both_stops():
    text = GUEST.replace("history n2 vm monitor 7", "history n2 vm start 0") + FAILED + RUNS_THERE
    synapses = schedule(unpack_element(build(text)[0], as_run=True), NOW).graph.synapses

    (fencing,) = (each for each in synapses if each.actions[0].task == "stonith")
    awaited = [each.actions[0] for each in synapses if each.actions[0].id in fencing.inputs]
    assert {action.node_name for action in awaited if action.task_key == "vm_stop_0"} == {"n1", "n2"}


def test_stopping_remote_node_is_reconnected_when_its_owner_is_lost():
    text = REMOTE.replace("node n1", "node n1 lost") + "history n1 far start 0\n" + RUNS_THERE

    actions = done(text + f"attribute far shutdown={NOW}\n")

    assert "far start" in actions
    assert "stonith far" not in actions
