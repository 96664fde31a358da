"""Nodes with incompatible protocol versions never form a second cluster."""

from msgspec.structs import replace

from heartbeat.packets import Heartbeat, ViewId
from heartbeat.supervision.events import EndHeartbeat
from heartbeat.views import protocol_versions
from ipc.log.record import Note
from tests.unit.heartbeat.test_node import A, B, Bench, of


def beat(oldest: int, newest: int, view: ViewId | None = None) -> Heartbeat:
    size, number = (1, view.number) if view else (0, 0)
    return Heartbeat(B, 1, "active", view, size, number, number, (A,), True, "up", oldest=oldest, newest=newest)


def test_a_version_in_common_is_enough() -> None:
    assert protocol_versions.is_understood(beat(1, 9))
    assert protocol_versions.is_understood(beat(protocol_versions.NEWEST, protocol_versions.NEWEST + 3))


def test_member_excludes_an_incompatible_node_and_logs_it_once() -> None:
    bench = Bench()
    bench.in_view()
    stranger = replace(beat(7, 8), sender=replace(B, name="c", generation=5))
    effects = bench.receive(stranger)
    assert [note.event for note in of(Note, effects)] == ["peer.version"]
    assert of(Note, bench.receive(replace(stranger, sequence=2))) == []
    assert stranger.sender not in bench.node.hears
    assert of(EndHeartbeat, effects) == []


def test_node_too_old_for_the_cluster_exits_with_upgrade_advice() -> None:
    bench = Bench()
    bench.live()
    (end,) = of(EndHeartbeat, bench.receive(beat(7, 8, ViewId(3, "b"))))
    assert "an incompatible newer version (protocol 7 to 8; this node supports 1 to 1)" in end.reason


def test_older_of_two_incompatible_starting_nodes_exits(monkeypatch) -> None:
    older = Bench()
    older.live()
    assert of(EndHeartbeat, older.receive(beat(7, 8)))
    monkeypatch.setattr(protocol_versions, "OLDEST", 5)
    monkeypatch.setattr(protocol_versions, "NEWEST", 6)
    newer = Bench()
    newer.live()
    assert of(EndHeartbeat, newer.receive(beat(1, 1))) == []
