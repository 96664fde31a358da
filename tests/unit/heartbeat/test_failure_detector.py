"""The failure detector's timing, and its handling of late, duplicate and stale heartbeats."""

from heartbeat.messages import Member
from heartbeat.packets import Heartbeat, NodeStatus
from heartbeat.views.failure_detector import Detector
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer


def beat(
    sequence: int, generation: int = 1, status: NodeStatus = "active", hears: tuple[Member, ...] = ()
) -> Heartbeat:
    return Heartbeat(
        sender=Member("b", generation),
        sequence=sequence,
        status=status,
        view=None,
        view_size=0,
        installed=0,
        voted=0,
        hears=hears,
        ready=True,
        controller="up",
    )


def at(ms: int) -> Milliseconds:
    return Milliseconds(ms)


def detector() -> Detector:
    return Detector(deadtime_ms=1000, warntime_ms=500)


def notes(effects: object) -> list[str]:
    assert isinstance(effects, list)
    return [effect.event for effect in effects if isinstance(effect, Note)]


def test_a_peer_is_lost_exactly_deadtime_after_its_last_heartbeat() -> None:
    peers = detector()
    _, effects = peers.receive(beat(1), at(100))
    assert SetTimer("detector.b", at(1100)) in effects
    peers.receive(beat(2), at(300))

    died, effects = peers.expire("b", at(1100))
    assert not died
    assert effects == [SetTimer("detector.b", at(1300))]

    died, effects = peers.expire("b", at(1300))
    assert died
    assert peers.hears == ()
    assert peers.lost_at(Member("b", 1)) == 1300
    (note,) = effects
    assert isinstance(note, Note)
    assert note.level == "warning"
    assert note.fields["last_heard_at"] == 300


def test_heartbeat_does_not_reschedule_the_timer() -> None:
    peers = detector()
    peers.receive(beat(1), at(0))
    assert peers.receive(beat(2), at(200)) == (False, [])


def test_repeated_and_reordered_heartbeats_do_not_keep_a_peer_alive() -> None:
    peers = detector()
    peers.receive(beat(5), at(0))
    assert peers.receive(beat(5), at(900)) == (False, [])
    assert peers.receive(beat(4), at(950)) == (False, [])
    died, _ = peers.expire("b", at(1000))
    assert died


def test_old_incarnation_is_ignored_even_after_the_newer_one_dies() -> None:
    peers = detector()
    peers.receive(beat(1, generation=7), at(0))
    peers.expire("b", at(1000))
    assert peers.receive(beat(99, generation=6), at(1100)) == (False, [])
    assert peers.hears == ()


def test_new_incarnation_marks_the_old_one_lost_before_deadtime() -> None:
    peers = detector()
    peers.receive(beat(9, generation=1), at(0))
    changed, effects = peers.receive(beat(1, generation=2), at(400))
    assert changed
    assert peers.hears == (Member("b", 2),)
    assert peers.lost_at(Member("b", 1)) == 400
    assert peers.lost_at(Member("b", 2)) is None
    assert "peer.restarted" in notes(effects)


def test_clean_leave_is_remembered_across_the_next_incarnation() -> None:
    peers = detector()
    peers.receive(beat(1), at(0))
    peers.receive(beat(2, status="leaving"), at(100))
    _, effects = peers.receive(beat(1, generation=2), at(300))
    assert peers.announced_leave(Member("b", 1))
    assert not peers.announced_leave(Member("b", 2))
    assert "peer.restarted" not in notes(effects)


def test_a_late_heartbeat_is_warned_about_with_the_length_of_the_silence() -> None:
    peers = detector()
    peers.receive(beat(1), at(0))
    _, effects = peers.receive(beat(2), at(734))
    (note,) = effects
    assert isinstance(note, Note)
    assert (note.level, note.fields["silent_ms"]) == ("warning", 734)


def test_new_sequence_number_alone_is_not_a_change() -> None:
    peers = detector()
    peers.receive(beat(1), at(0))
    assert peers.receive(beat(2), at(200))[0] is False
    assert peers.receive(beat(3, hears=(Member("a", 1),)), at(400))[0] is True


def test_suspected_peer_is_excluded_for_deadtime() -> None:
    peers = detector()
    peers.receive(beat(1), at(0))
    effects = peers.suspect(Member("b", 1), "its stream broke", at(100))
    assert notes(effects) == ["peer.suspected"]
    assert peers.receive(beat(2), at(300)) == (False, [])
    assert list(peers.heard) == []
    changed, _ = peers.receive(beat(3), at(1100))
    assert changed
    assert list(peers.heard) == ["b"]


def test_suspecting_another_incarnation_has_no_effect() -> None:
    peers = detector()
    peers.receive(beat(1, generation=2), at(0))
    assert peers.suspect(Member("b", 1), "its stream broke", at(100)) == []
    assert peers.hears == (Member("b", 2),)
