"""Controllers in clusters large enough to use a vote collector, and timeouts that allow for local stalls."""

from crmd.messages import FenceHistory
from crmd.timers import Timers
from ipc.timers import SetTimer
from tests.unit.crmd.stack import STACK, cib, everything_runs_once, running_cluster

NAMES = tuple(f"n{number}" for number in range(1, 9))


def eight():
    return running_cluster(*NAMES, cib=cib(*STACK, stonith=True))


def test_hung_dc_that_collected_votes_gets_exactly_one_successor():
    cluster = eight()
    cluster.stall_controller("n1")
    cluster.run(24_000)

    assert [note.split(": ")[0] for note in cluster.told("dc.elected")] == ["n1", "n2"]


def test_a_controller_that_starts_within_a_view_joins_without_an_election():
    cluster = eight()
    cluster.kill_controller("n5")
    cluster.run(500)

    assert cluster.is_settled()
    assert len(cluster.told("dc.elected")) == 1
    everything_runs_once(cluster)


def test_late_member_receives_the_fencing_history():
    cluster = eight()
    cluster.crash_and_view("n4")
    cluster.run(1100)
    cluster.settle()
    cluster.boot("n4")
    cluster.run(20)
    cluster.install(*NAMES)
    cluster.settle()
    cluster.ask("n4", FenceHistory(1))
    cluster.run(10)

    assert [record.target for record in cluster.answers[-1][-1].records] == ["n4"]


def test_late_timer_extends_the_timeout_up_to_a_limit():
    timers, now = Timers(), 1000
    timers.record(SetTimer("limit", now))
    assert timers.postpone("limit", now + 50) is None

    for _ in range(4):
        again = timers.postpone("limit", now + 500)
        assert again == SetTimer("limit", now + 1000)
        now = again.at
    assert timers.postpone("limit", now + 500) is None
