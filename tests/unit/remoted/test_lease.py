"""The lease's state table, its file, and its enforcement by a restarted or delayed daemon."""

import pytest

from crmd.peer_messages import Leased, WasFenced
from crmd.remote_messages import Ordered, Release
from ipc.timers import SetTimer, TimerFired
from remoted import lease_file
from remoted.events import EmptyExecutor, LeaseChanged, LifeBegan, MemberGone, SelfStopFinished, StopAsked, ToMember
from remoted.lease import NO_LEASE, REVOKED_LEASE, Lease, LeaseState
from remoted.lease_file import LeaseFile
from remoted.machine import BACKLOG_MS, LEASE_TIMER, RemoteMachine
from tests.unit.remoted.test_ownership import Played, beat

HELD, RENEWED = Lease(LeaseState.HELD, 10_000), Lease(LeaseState.HELD, 10_500)
SUSPENDED = Lease(LeaseState.SUSPENDED)
STATES = (NO_LEASE, HELD, SUSPENDED, REVOKED_LEASE)


def on_beat(message, *, is_fresh=True):
    return lambda lease: lease.after_beat(message, 500, is_fresh=is_fresh)


@pytest.mark.parametrize(
    ("step", "expected"),
    [
        (on_beat(beat(10_000)), (RENEWED, RENEWED, RENEWED, REVOKED_LEASE)),
        (on_beat(beat(10_000, renews=False)), (RENEWED, HELD, RENEWED, REVOKED_LEASE)),
        (on_beat(beat(10_000), is_fresh=False), (RENEWED, HELD, RENEWED, REVOKED_LEASE)),
        (on_beat(beat()), (NO_LEASE, NO_LEASE, NO_LEASE, REVOKED_LEASE)),
        (on_beat(beat(in_maintenance=True)), (SUSPENDED, SUSPENDED, SUSPENDED, REVOKED_LEASE)),
        (Lease.after_release, (NO_LEASE, NO_LEASE, SUSPENDED, REVOKED_LEASE)),
        (Lease.after_self_stop, (NO_LEASE, HELD, SUSPENDED, NO_LEASE)),
    ],
)
def test_state_table(step, expected):
    assert tuple(map(step, STATES)) == expected


def leased():
    machine = Played()
    machine.say(1, beat(10_000))
    return machine


def test_lease_is_saved_before_it_is_reported():
    effects = leased().effects
    assert effects.index(LeaseChanged(HELD)) < effects.index(ToMember(1, Leased()))


def test_a_restart_does_not_extend_the_lease():
    assert RemoteMachine(HELD).handle(LifeBegan(8), 9000) == [LeaseChanged(HELD), SetTimer(LEASE_TIMER, 10_000)]


@pytest.mark.parametrize(("lease", "stops"), list(zip(STATES, (False, True, False, True), strict=True)))
def test_a_restarted_daemon_stops_resources_only_if_the_lease_is_over(lease, stops):
    effects = RemoteMachine(lease).handle(LifeBegan(8), 10_000)
    assert any(isinstance(each, EmptyExecutor) for each in effects) == stops


def test_a_self_stop_stays_on_record_until_it_has_finished():
    fenced, stopped = Played(), Played()
    fenced.say(1, Ordered((0, 0), WasFenced()))
    stopped.give(MemberGone(1))
    stopped.give(StopAsked())

    for machine in (fenced, stopped):
        assert machine.of(LeaseChanged) == [LeaseChanged(REVOKED_LEASE)]
        machine.give(SelfStopFinished())
        assert machine.of(LeaseChanged) == [LeaseChanged(NO_LEASE)]


def test_heartbeat_does_not_revive_an_expired_lease():
    machine = leased()
    machine.now = 10_000
    machine.say(1, beat(10_000))
    assert machine.of(EmptyExecutor)


def test_buffered_heartbeats_do_not_extend_the_lease():
    machine = leased()
    machine.now = 9000
    for _ in range(4):
        machine.say(1, beat(10_000))
        assert machine.of(LeaseChanged) == []

    machine.now += BACKLOG_MS
    machine.say(1, beat(10_000))
    assert machine.of(SetTimer) == [SetTimer(LEASE_TIMER, machine.now + 10_000)]


def test_a_timer_that_fires_early_is_set_again():
    machine = leased()
    machine.now = 9999
    machine.give(TimerFired(LEASE_TIMER))
    assert machine.of(SetTimer) == [SetTimer(LEASE_TIMER, 10_000)]


def test_a_released_node_has_no_lease():
    machine = leased()
    machine.say(1, Release())
    assert machine.of(LeaseChanged) == [LeaseChanged(NO_LEASE)]


@pytest.mark.parametrize("lease", STATES)
def test_the_file_lasts_until_the_next_boot(tmp_path, monkeypatch, lease):
    assert LeaseFile(tmp_path).load() == NO_LEASE
    LeaseFile(tmp_path).save(lease)
    assert LeaseFile(tmp_path).load() == lease

    monkeypatch.setattr(lease_file, "boot_identity", lambda: "another boot")
    assert LeaseFile(tmp_path).load() == NO_LEASE


@pytest.mark.parametrize("content", [b"{", b"{}", b'{"boot":"\xff"}', b"x" * 300])
def test_a_damaged_file_counts_as_a_revoked_lease(tmp_path, content):
    (tmp_path / lease_file.NAME).write_bytes(content)
    assert LeaseFile(tmp_path).load() == REVOKED_LEASE

    LeaseFile(tmp_path).save(HELD)
    assert LeaseFile(tmp_path).load() == HELD
