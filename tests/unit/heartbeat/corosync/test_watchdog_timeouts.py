"""The watchdog follows Corosync's timeouts, and never has a longer timeout than the peers know of."""

import asyncio
import fcntl
from itertools import pairwise
from types import SimpleNamespace

import pytest

from heartbeat.corosync.events import RingSettings
from heartbeat.corosync.timeouts import Timeouts
from heartbeat.corosync.watchdog_lease import MinorityLease
from heartbeat.daemon import watchdog_feeder
from heartbeat.events import ControllerSaid
from heartbeat.messages import Quorum, SelfResets, StillHere
from ipc.system.reboot import WATCHDOG_VARIABLE
from tests.unit.heartbeat.corosync.group import STEP_MS, Group
from tests.unit.heartbeat.test_watchdog import Driver


class Fed(Group):
    """Three nodes, of which n1 has a watchdog device and the real feeder."""

    def __init__(self, directory, monkeypatch, driver, device_ms=0):
        super().__init__(device_ms=device_ms)
        self.driver, self.notes, self.fed_at, self.core = driver, [], [], self["n1"].core
        monkeypatch.setattr(fcntl, "ioctl", driver.ioctl)
        monkeypatch.setattr(watchdog_feeder, "boot_clock", lambda: self.now)
        monkeypatch.setattr(asyncio, "get_running_loop", lambda: self)
        monkeypatch.setenv(WATCHDOG_VARIABLE, "")
        (directory / "device").touch()
        self.feeder = watchdog_feeder.WatchdogFeeder(directory, self.core, self.notes.append, pytest.fail)
        self.feeder.arm(SimpleNamespace(watchdog=str(directory / "device")), is_machine=True)
        self.core.watchdog_set(self.feeder.resets_after_ms)
        self.feed(4)

    def call_later(self, delay_s, callback, device):
        self._feed, self._feed_at = lambda: callback(device), self.now + delay_s * 1000

    def run_with_feeder(self, duration_ms):
        """Let the time pass, and record in `fed_at` when the feeder feeds the watchdog."""
        for _ in range(duration_ms // STEP_MS):
            self.run(STEP_MS)
            if self.now >= self._feed_at:
                self.fed_at += [self.now] if self.core.may_feed_watchdog(self.now) else []
                self._feed()

    def feed(self, times):
        for _ in range(times):
            for node in self:
                node.give(ControllerSaid(StillHere(self_resets=True)))
            self.run(500)
            self._feed()
            assert self.core.may_feed_watchdog(self.now)
            assert all(known >= self.driver.timeout for known in self.known)

    def reload(self, token_ms, device_ms=0):
        for node in self:
            node.give(RingSettings(node.process.node, self.listed, token_ms, token_ms * 6 // 5, device_ms))

    @property
    def known(self):
        """The timeouts of n1 that the controllers of its peers count on, in seconds."""
        told = [each for name in ("n2", "n3") for each in self[name].told(SelfResets)[-1:]]
        return [promise.after_ms // 1000 for each in told for promise in each.nodes]


@pytest.fixture
def fed(tmp_path, monkeypatch):
    made = []

    def make(device_ms=0, **driver):
        made.append(Fed(tmp_path, monkeypatch, Driver(**driver), device_ms))
        return made[-1]

    yield make
    made[-1].feeder.close()


def test_the_timeout_covers_the_wait_for_a_quorum_device(fed):
    assert fed(device_ms=30_000).known == [33, 33]


@pytest.mark.parametrize(("token_ms", "device_ms", "seconds"), [(1650, 0, 4), (1000, 30_000, 33), (60_000, 0, 132)])
def test_the_timeout_follows_a_reload_in_both_directions(fed, tmp_path, token_ms, device_ms, seconds):
    group = fed()
    view = group.core.view
    group.reload(token_ms, device_ms)
    group.feed(20)
    assert (group.driver.timeout, *group.known, watchdog_feeder.load_reset_promise(tmp_path) // 1000) == (seconds,) * 4
    group.reload(1000)
    group.feed(10)
    assert (group.driver.timeout, group.known, group.core.view) == (3, [3, 3], view)


def test_a_longer_timeout_waits_for_a_peer_that_was_lost(fed):
    group = fed()
    group.ring(3, quorate=False)
    group.ring(1, 2)
    assert group.feeder.now().longest_ms == 3000
    group.reload(1650)
    group.feed(4)
    assert (group.driver.timeout, group.known) == (3, [4, 3])
    group.ring(1, 2, 3)
    group.feed(4)
    assert group.driver.timeout == 4


def test_a_timeout_that_the_driver_rounds_up_is_announced_first(fed):
    group = fed(step=10)
    group.reload(5000)
    group.feed(8)
    assert (group.driver.timeout, group.known) == (20, [20, 20])


def test_device_that_rejects_the_timeout_ends_the_self_fencing_guarantee(fed):
    group = fed(longest=10)
    group.reload(1000, 30_000)
    group.feed(4)
    assert (group.known, group.feeder.now().is_promised, group.notes[-1].event) == ([], False, "watchdog.outdated")


@pytest.mark.parametrize(("gap_ms", "holds"), [(36_000, True), (38_000, False)])
def test_a_vote_that_comes_too_late_does_not_renew_the_lease(gap_ms, holds):
    lease, timeouts = MinorityLease(), Timeouts(3000, 3600, 30_000)
    lease.renew(Quorum(True, "majority", 3, 3, config_writes=True), 0, timeouts, 0)
    lease.renew(Quorum(True, "votequorum", 1, 3, config_writes=False, by_device=True), gap_ms, timeouts, gap_ms)
    assert lease.holds(timeouts, gap_ms) == holds


@pytest.mark.parametrize("was_inquorate", [False, True])
def test_a_minority_that_has_lost_quorum_does_not_resume_feeding(fed, was_inquorate):
    group = fed(device_ms=3000)
    group["n1"].give(RingSettings(1, group.listed, 1000, 1200, 3000, device_arbitrates=True))
    group.ring(2, 3, quorate=False)
    group.votequorum(group.ring(1, quorate=not was_inquorate), quorate=True)
    group.run(4000)
    assert group.core.may_feed_watchdog(group.now) != was_inquorate


@pytest.mark.parametrize("token_ms", [900, 1350, 1800, 2250, 4950])
@pytest.mark.parametrize("lost_at_ms", range(0, 1000, 250))
def test_the_loss_of_one_node_does_not_come_close_to_resetting_the_others(fed, token_ms, lost_at_ms):
    """With these tokens, rounding the watchdog timeout up to whole seconds adds almost nothing."""
    group = fed()
    group.reload(token_ms)
    group.feed(8)
    assert group.known == [group.driver.timeout] * 2
    group.run_with_feeder(5000 + lost_at_ms)

    group["n3"].hangs, group["n3"].in_group, group.stands_still = True, False, True
    group.run_with_feeder(group.core.silence_ms)
    group.stands_still = False
    group.ring(1, 2)
    group.run_with_feeder(token_ms)

    longest_ms = max(later - earlier for earlier, later in pairwise([*group.fed_at, group.now]))
    assert longest_ms <= 0.85 * group.driver.timeout * 1000
