"""Overload slows a DC down, but does not keep it from catching up."""

from unittest.mock import patch

from msgspec.structs import replace

from cib.document import Document
from crmd.dc.coordinator import BEAT_TIMER, PENDING_TIMER
from crmd.recorded.node_ids import NodeNumbers
from ipc.timers import TimerFired
from tests.unit.crmd.stack import cib, two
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
