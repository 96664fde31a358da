"""Sending and receiving the crash announcements for a dead heartbeat daemon."""

import os
import socket
from itertools import pairwise
from pathlib import Path

import msgspec
import pytest

from heartbeat import crash_announcement_plan
from heartbeat.crash_announcement_plan import DISMISSAL, DRAIN_ANNOUNCEMENTS, HOLDS_MS, pauses_ms
from heartbeat.crypto.datagram_auth import DatagramOpener, DatagramRefused, DatagramSealer
from heartbeat.daemon.crash_announcer_process import CrashAnnouncerProcess
from heartbeat.daemon.log import Log
from heartbeat.events import (
    Booted,
    ControllerSaid,
    Persist,
    Persisted,
)
from heartbeat.last_words import await_end
from heartbeat.messages import Member, NodesEmptying, StillHere, View, ViewInstalled, Welcome
from heartbeat.packets import LastWord, Remains
from heartbeat.supervision.child_processes import CRASH_ANNOUNCER_LOCK
from heartbeat.supervision.events import ChildAttached, ProcessStarted
from heartbeat.views.draining_peers import DrainingPeers
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.system import syscalls
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from tests.unit.heartbeat.cluster import SETTINGS
from tests.unit.heartbeat.test_message_auth import ALICE, SALT, keys
from tests.unit.heartbeat.test_node import A, B, Bench, heartbeats, of, told

AGAIN = Member("b", 2)
NOW = Milliseconds(5000)


def word(remains: Remains, sender: Member = B) -> LastWord:
    return LastWord(sender, remains, HOLDS_MS if remains == "emptying" else 0)


# those who listen


def test_draining_is_reported_before_the_view_change_and_until_it_completes() -> None:
    bench = Bench()
    bench.in_view()
    assert told(bench.receive(word("emptying"))) == [NodesEmptying(("b",))]
    assert told(bench.receive(word("emptying"), after_ms=50)) == []
    (installed,) = told(bench.give(TimerFired("detector.b"), after_ms=SETTINGS.deadtime_ms))
    assert isinstance(installed, ViewInstalled)
    assert installed.lost == ("b",)
    assert installed.quorum.basis == "two_node"
    assert told(bench.receive(word("empty"), after_ms=700)) == [NodesEmptying((), drained=("b",))]


def test_welcome_message_includes_draining_nodes() -> None:
    bench = Bench()
    bench.in_view()
    bench.receive(word("emptying"))
    (welcome,) = told(bench.give(ChildAttached("crmd", 12)))
    assert isinstance(welcome, Welcome)
    assert welcome.emptying == ("b",)


@pytest.mark.parametrize("fencing", [True, False])
def test_drained_node_is_lost_immediately_without_fencing(fencing: bool) -> None:
    bench = Bench()
    bench.in_view()
    bench.give(ControllerSaid(StillHere(fencing)))
    views = [message.lost for message in told(bench.receive(word("empty"))) if isinstance(message, ViewInstalled)]
    assert views == ([] if fencing else [("b",)])


def test_announcement_for_a_superseded_incarnation_is_ignored() -> None:
    bench = Bench()
    bench.in_view()
    bench.beat(AGAIN)
    assert told(bench.receive(word("emptying"))) == []


def test_a_node_that_falls_silent_is_waited_for_no_longer() -> None:
    emptying = DrainingPeers()
    assert SetTimer("emptying.b", Milliseconds(NOW + HOLDS_MS)) in emptying.on_announcement(word("emptying"), NOW)
    (note,) = emptying.expire("b")
    assert isinstance(note, Note)
    assert note.event == "peer.emptying_silent"
    assert emptying.nodes == ()


@pytest.mark.parametrize("last", ["empty", "failed"])
def test_announcement_reordered_after_the_final_one_is_ignored(last: Remains) -> None:
    emptying = DrainingPeers()
    emptying.on_announcement(word("emptying"), NOW)
    assert CancelTimer("emptying.b") in emptying.on_announcement(word(last), NOW)
    assert emptying.on_announcement(word("emptying"), NOW) == []
    assert emptying.nodes == ()


def test_rejoined_node_is_no_longer_draining() -> None:
    emptying = DrainingPeers()
    emptying.on_announcement(word("emptying"), NOW)
    emptying.installed(View(2, "a", (A, B)))
    assert emptying.nodes == ("b",)
    emptying.installed(View(3, "a", (A, AGAIN)))
    assert not emptying.nodes


def test_a_failed_stop_is_reported_to_the_controller_and_to_its_successor() -> None:
    bench = Bench()
    bench.in_view()
    assert told(bench.receive(word("failed"))) == [NodesEmptying((), ("b",))]
    (welcome,) = told(bench.give(ChildAttached("crmd", 12)))
    assert isinstance(welcome, Welcome)
    assert welcome.stop_failed == ("b",)


def test_a_failed_stop_is_remembered_until_the_node_is_down_or_back() -> None:
    emptying = DrainingPeers()
    emptying.on_announcement(word("failed"), NOW)
    emptying.installed(View(2, "a", (A, B)))
    assert (emptying.stop_failed(()), emptying.stop_failed(("b",))) == (("b",), ())
    emptying.installed(View(3, "a", (A, AGAIN)))
    assert emptying.stop_failed(()) == ()


# the life that follows


def test_new_incarnation_is_silent_while_announcements_continue() -> None:
    bench = Bench()
    effects = bench.sync(bench.give(Booted(predecessor_alive=True)))
    assert heartbeats(effects) == []
    assert bench.node.me is None
    effects = bench.give(ProcessStarted("lrmd", 10), after_ms=4000)
    assert bench.node.me == A
    assert len(heartbeats(effects)) == 1


def test_new_incarnation_also_waits_for_its_generation_to_be_persisted() -> None:
    bench = Bench()
    (persist,) = of(Persist, bench.give(Booted(predecessor_alive=True)))
    assert heartbeats(bench.give(ProcessStarted("lrmd", 10))) == []
    assert isinstance(persist, Persist)
    assert len(heartbeats(bench.give(Persisted(persist.token)))) == 1


# sealed words


def test_announcements_are_accepted_once_after_all_regular_packets() -> None:
    sealer, opener = DatagramSealer(keys("aes256-gcm"), ALICE, SALT), DatagramOpener(keys("aes256-gcm"))
    words = sealer.seal_last([b"one", b"two"])
    opener.open(sealer.seal(b"alive"), "eth0")
    assert [opener.open(data, "eth0").payload for data in words] == [b"one", b"two"]
    with pytest.raises(DatagramRefused, match="duplicate or outdated packet"):
        opener.open(words[0], "eth0")


def test_regenerated_announcements_use_new_sequence_numbers() -> None:
    sealer, opener = DatagramSealer(keys(), ALICE, SALT), DatagramOpener(keys())
    words = [*sealer.seal_last([b"one"]), *sealer.seal_last([b"another"])]
    assert [opener.open(data, "eth0").payload for data in words] == [b"one", b"another"]


def test_announcements_are_prepared_once_a_peer_was_seen() -> None:
    bench = Bench()
    bench.live()
    assert not bench.node.has_seen_peer
    (beat,) = heartbeats(bench.give(TimerFired("heartbeat.next")))
    assert beat.understands >= 5, "release 1.2 requires this level for all of its packet types"
    bench.receive(msgspec.structs.replace(beat, sender=B, sequence=9))
    assert bench.node.has_seen_peer


def test_announcement_stays_valid_for_two_intervals() -> None:
    pauses = list(pauses_ms())
    assert len(pauses) == DRAIN_ANNOUNCEMENTS
    assert all(one + other + 500 < HOLDS_MS for one, other in pairwise(pauses))


# the one who speaks


def leave(connection: socket.socket, will: crash_announcement_plan.CrashAnnouncementPlan) -> None:
    descriptor = syscalls.memfd_create("testament")
    os.write(descriptor, msgspec.msgpack.encode(will))
    socket.send_fds(connection, [b"testament"], [descriptor])
    os.close(descriptor)


@pytest.mark.parametrize("dismissed", [True, False])
def test_newest_plan_is_used_unless_the_daemon_exited_cleanly(dismissed: bool) -> None:
    mine, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with its:
        with mine:
            for name in ("first", "second"):
                leave(mine, crash_announcement_plan.CrashAnnouncementPlan(name, (), (), (), (), None))
            if dismissed:
                mine.send(DISMISSAL)
        left = await_end(its, lambda _: None)
    assert (None if left is None else left.node) == (None if dismissed else "second")


def test_crash_before_the_first_plan_sends_no_announcement() -> None:
    mine, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    mine.close()
    with its:
        assert await_end(its, lambda _: None) is None


def test_announcer_is_not_started_after_a_clean_exit(tmp_path: Path) -> None:
    will = CrashAnnouncerProcess(
        NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path),
        None,
        Log("a", tmp_path / "log", None, None, tmp_path),
        "",
    )
    will.seal(DatagramSealer(keys(), ALICE, SALT), ALICE, msgspec.msgpack.encode)
    will.dismiss()
    will.refresh("a", (), NOW, has_peers=True)
    assert not (tmp_path / CRASH_ANNOUNCER_LOCK).exists()
