"""Whole controllers where a collector counts, and limits for others that do not go by the clock."""

from crmd.messages import FenceHistory
from crmd.timers import Timers
from ipc.timers import SetTimer
from tests.unit.crmd.stack import STACK, cib, everything_runs_once, running_cluster

NAMES = tuple(f"n{number}" for number in range(1, 9))


def eight():
    return running_cluster(*NAMES, cib=cib(*STACK, stonith=True))


def test_a_dc_that_hangs_and_was_the_collector_is_followed_by_one_other():
    cluster = eight()
    cluster.stall_controller("n1")
    cluster.run(7000)

    assert [note.split(": ")[0] for note in cluster.told("dc.elected")] == ["n1", "n2"]


def test_a_controller_that_starts_within_a_view_joins_without_an_election():
    cluster = eight()
    cluster.kill_controller("n5")
    cluster.run(500)

    assert cluster.is_settled()
    assert len(cluster.told("dc.elected")) == 1
    everything_runs_once(cluster)


def test_a_member_that_comes_later_gets_the_history_of_fencing():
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


def test_a_limit_whose_timer_came_late_is_put_off_and_not_for_ever():
    timers, now = Timers(), 1000
    timers.record(SetTimer("limit", now))
    assert timers.postpone("limit", now + 50) is None

    for _ in range(4):
        again = timers.postpone("limit", now + 500)
        assert again == SetTimer("limit", now + 1000)
        now = again.at
    assert timers.postpone("limit", now + 500) is None
