"""Overload slows a DC down, but does not keep it from catching up."""

from unittest.mock import patch

import pytest
from msgspec.structs import replace

from cib.document import Document
from crmd.dc.coordinator import BEAT_TIMER, PENDING_TIMER
from crmd.events import Paused
from crmd.recorded.node_ids import NodeNumbers
from ipc.timers import TimerFired
from tests.unit.crmd.stack import cib, everything_runs_once, three, two
from tests.unit.crmd.transitions.test_pending_operations import starting, under_way


def test_operations_are_recorded_as_pending_only_after_the_queued_events():
    cluster = starting()
    dc, later = cluster.controller(cluster.acting_dc()), cluster.now + 2000

    assert PENDING_TIMER.at(later) in dc.handle(TimerFired(BEAT_TIMER.name), later)
    assert under_way(cluster) == []

    dc.handle(TimerFired(PENDING_TIMER.name), later)
    assert [operation for _, operation in under_way(cluster)] == ["start"]


def test_queued_status_messages_are_not_mistaken_for_clock_skew():
    cluster = two()
    member = cluster.controller("n2")._member  # noqa: SLF001
    status = member.follower.status
    for age_s in range(12, 0, -1):
        member.follower.dc_status("n1", replace(status, wall=member.cib.wall - age_s), cluster.now)
    cluster.run(5000)

    assert cluster.told("clock.apart") == []


def test_a_node_id_is_searched_for_only_when_the_node_list_changes():
    names = tuple(f"n{number}" for number in range(100))
    numbers, text = NodeNumbers(), cib(nodes=names)
    document = Document.from_bytes(text.encode())
    assert numbers.id_of(document, "n99") == "n99"

    with patch("crmd.recorded.node_ids.known_node_id") as search:
        assert numbers.id_of(document, "n99") == "n99"
    search.assert_not_called()

    renamed = text.replace('uname="n99"', 'uname="other"').replace('uname="n5"', 'uname="n99"')
    assert numbers.id_of(Document.from_bytes(renamed.encode()), "n99") == "n5"


def assert_undisturbed(cluster, terms=1):
    cluster.run(60_000)
    assert len(cluster.told("dc.elected")) == terms
    assert cluster.fence_log == []
    assert [cluster.started(resource) for resource in "abc"] == [1, 1, 1]
    everything_runs_once(cluster)


@pytest.mark.parametrize("make", [two, three])
@pytest.mark.parametrize("node", ["n1", "n2"])
def test_a_busy_controller_causes_no_election(make, node):
    cluster = make(stonith=True)
    for busy_ms in (1500, 6000, 18_000):
        cluster.stall_controller(node)
        cluster.run(busy_ms)
        cluster.resume_controller(node)
        cluster.run(100)
    assert_undisturbed(cluster)


def test_a_member_that_joins_slowly_is_not_fenced():
    cluster = three(stonith=True)
    cluster.stall_controller("n3")
    cluster.give("n1", Paused(1500))
    cluster.run(18_000)
    cluster.resume_controller("n3")
    assert_undisturbed(cluster, terms=2)


@pytest.mark.parametrize("pause", [Paused(1500, view=0), Paused(1500, view=2), Paused(21_000, view=1)])
def test_a_stalled_dc_resigns_if_the_members_may_have_continued_without_it(pause):
    cluster = three(stonith=True)
    dc = cluster.controller(cluster.acting_dc())
    dc.handle(pause, cluster.now)
    assert not dc.is_dc
