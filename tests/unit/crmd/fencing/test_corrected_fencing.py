"""After failed fencing, correcting the device or cleaning up the history takes effect immediately."""

from cib.requests import Request
from crmd.messages import ApplyCib, Fence, FenceHistory, FenceRecords
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import three

CORRECTED = (
    b'<primitive id="fence"><instance_attributes id="fence-p"><nvpair id="fence-x" name="ip" value="10.0.0.2"/>'
    b"</instance_attributes></primitive>"
)


def failing() -> tuple[Stage, list[str]]:
    """A node is lost, and its device has failed so often that the next attempt is half a minute away."""
    cluster = three(stonith=True)
    cluster.fence_ok = False
    victim = next(name for name in cluster.machines if name != cluster.acting_dc())
    cluster.power_cut(victim)
    others = [name for name in cluster.machines if name != victim]
    cluster.install(*others, lost=(victim,))
    cluster.run(40_000)
    return cluster, others


def test_a_corrected_device_is_tried_at_once() -> None:
    cluster, others = failing()
    attempts, at = len(cluster.fence_log), cluster.now
    cluster.fence_ok = True
    cluster.ask(others[0], ApplyCib(5, (Request("modify", section="resources", xml=CORRECTED),)))
    cluster.run_until(lambda: len(cluster.fence_log) > attempts)
    assert cluster.now - at < 2_000


def test_history_cleanup_applies_to_all_nodes() -> None:
    cluster, others = failing()
    cluster.ask(others[1], FenceHistory(1, cleanup=True), client=8)
    cluster.run(100)
    for name in others:
        cluster.ask(name, FenceHistory(2), client=9)
    shown = [reply for _, client, reply in cluster.answers if client == 9]
    assert [reply.records for reply in shown if isinstance(reply, FenceRecords)] == [(), ()]


def test_restarted_controller_gets_the_fencing_history_from_its_peers() -> None:
    cluster = three(stonith=True)
    victim = next(name for name in cluster.names if name != cluster.acting_dc())
    cluster.ask("n1", Fence(1, victim, "reboot"))
    cluster.run(8000)
    cluster.settle()
    (other,) = [name for name in cluster.names if name not in (victim, cluster.acting_dc())]
    cluster.kill_controller(other)
    cluster.run(3000)
    cluster.settle()
    cluster.ask(other, FenceHistory(2), client=9)
    (shown,) = [reply for _, client, reply in cluster.answers if client == 9]
    assert isinstance(shown, FenceRecords)
    assert [(record.target, record.state) for record in shown.records] == [(victim, "success")]
