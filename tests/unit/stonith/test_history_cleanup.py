"""Completed entries can be permanently removed from the fencing history on all members."""

from __future__ import annotations

import msgspec

from stonith.events import AgentRan, FenceConfirmed, FencerMembers, HistoryCleaned, PeerSaid
from stonith.messages import FenceRecord, FencerMessage, ShareRecords
from tests.unit.stonith.bench import WALL, Bench, static


class OldShareRecords(msgspec.Struct, frozen=True, tag="ShareRecords"):
    """As members of the first release know it."""

    records: tuple[FenceRecord, ...]


def shared(bench: Bench) -> list[ShareRecords]:
    return [send.message for send in bench.sent() if isinstance(send.message, ShareRecords)]


def history() -> Bench:
    """n3 was confirmed to be down, n2 is being fenced."""
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.confirm("n3")
    bench.give(FencerMembers(("n1", "n2", "n3")))
    bench.ask("off", "n2")
    return bench


def test_cleanup_removes_completed_entries_everywhere_and_keeps_pending_ones() -> None:
    one, other = history(), Bench()
    other.give(PeerSaid("n1", ShareRecords(one.fencer.records())))
    run = one.run().run
    one.give(HistoryCleaned(""))
    assert [record.target for record in one.fencer.records()] == ["n2"]
    for message in shared(one):
        other.give(PeerSaid("n1", message))
    assert [record.target for record in other.fencer.records()] == ["n2"]
    one.give(AgentRan(run, 0, "", "", WALL))
    assert [record.state for record in one.fencer.records()] == ["success"]


def test_cleanup_of_one_node_is_case_insensitive() -> None:
    bench = history()
    bench.give(FenceConfirmed(8, "n4", "admin", WALL))
    bench.give(HistoryCleaned("N3"))
    assert [record.target for record in bench.fencer.records()] == ["n4", "n2"]


def test_rejoining_member_applies_the_cleanup_instead_of_restoring_entries() -> None:
    bench = history()
    old = bench.fencer.records()
    bench.give(HistoryCleaned(""))
    bench.give(PeerSaid("n5", ShareRecords(old)))
    assert [record.target for record in bench.fencer.records()] == ["n2"]
    bench.give(FencerMembers(("a", "n1", "n2", "n3")))
    (message,) = shared(bench)
    assert message.cleaned, "though another of the old members tells the records"


def test_history_message_is_compatible_with_the_first_release() -> None:
    new = msgspec.msgpack.encode(ShareRecords((), ("k",)))
    assert msgspec.msgpack.decode(new, type=OldShareRecords) == OldShareRecords(())
    old = msgspec.msgpack.encode(OldShareRecords(()))
    assert msgspec.msgpack.decode(old, type=FencerMessage) == ShareRecords(())
