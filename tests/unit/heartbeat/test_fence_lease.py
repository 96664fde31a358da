"""The fencing lease of a pair: its windows, its renewal and its handover."""

from itertools import pairwise

import pytest

from heartbeat.lease_terms import STALL_MS, Lease, LeaseRequest, TurnNeeds, Window, lease_terms
from heartbeat.messages import Member, View
from heartbeat.quorum.fence_lease import FenceLease

VOTERS = ("a", "b")
NEEDS = TurnNeeds(delay_ms=0, longest_delay_ms=0, window_ms=4000, gap_ms=10_500, detection_ms=13_000)
SLOW = TurnNeeds(delay_ms=0, longest_delay_ms=0, window_ms=4000, gap_ms=78_500, detection_ms=13_000)
ORIGINS = {"a": 5000, "b": 7_130_000}
HOUR_MS = 3_600_000


class Link:
    """Two leases whose clocks have different origins. The test delivers each message, and times are true times."""

    def __init__(self, holder="a"):
        self.now = 0
        self.origins = dict(ORIGINS)
        self.members = {name: Member(name, 1) for name in VOTERS}
        self.cores = {name: FenceLease(name) for name in VOTERS}
        self.views = {}
        for name in VOTERS:
            self.cores[name].start_incarnation(self.members[name])
            self.request(name, holder)
        self.join(1)
        self.exchange(3)

    def request(self, name, holder, needs=NEEDS):
        self.cores[name].request(LeaseRequest(holder, needs), 12_000, 1000)

    def join(self, number):
        for name in VOTERS:
            self.views[name] = View(number, "a", tuple(self.members.values()))
            assert self.cores[name].hand_out(self.views[name], VOTERS) is None

    def reboot(self, name):
        self.origins[name] = 1000 - self.now
        self.members[name] = Member(name, 2)
        self.cores[name] = FenceLease(name)
        self.cores[name].start_incarnation(self.members[name])
        self.request(name, "a")
        self.join(2)

    def release(self, name, number):
        self.cores[name].release(number, self.views[name], VOTERS)

    def message(self, name):
        return self.cores[name].message(VOTERS, self.origins[name] + self.now)

    def deliver(self, sender, message):
        name = VOTERS[sender == "a"]
        self.cores[name].receive(self.members[sender], message, self.views[name], VOTERS, self.origins[name] + self.now)

    def send(self, *senders):
        for sender in senders:
            self.deliver(sender, self.message(sender))

    def exchange(self, seconds):
        for _ in range(seconds):
            self.now += 1000
            self.send("a", "b", "a")

    def lose_peer(self, name):
        self.views[name] = View(self.views[name].number + 1, name, (self.members[name],))
        return self.cores[name].hand_out(self.views[name], VOTERS)

    def windows(self, name):
        """Make a node lose its peer, and return its windows of the next hour."""
        lease = self.lose_peer(name)
        origin = self.origins[name]
        found = [lease.window_after(origin + self.now)]
        while found[-1].closes < origin + self.now + HOUR_MS:
            found.append(lease.window_after(found[-1].closes))
        return [Window(opens - origin, closes - origin) for opens, closes in found]

    def least_gap_ms(self):
        """Split the pair, and return the shortest time between windows of different nodes."""
        others = self.windows("b")
        return min(max(b.opens - a.closes, a.opens - b.closes) for a in self.windows("a") for b in others)


def test_holder_has_the_first_window_and_its_peer_follows_after_the_gap():
    link = Link(holder="b")
    assert link.windows("b")[0] == Window(3000, 3000 + 13_000 + 4000)
    assert link.windows("a")[0] == Window(20_000 + 10_500, 30_500 + 4000 + 13_000)


def test_first_window_includes_the_delay_of_the_holder():
    delayed = TurnNeeds(5000, 5000, 4000, 10_500, 13_000)
    assert lease_terms("a", delayed, NEEDS).first_closes_ms == 22_000


def test_second_window_outlasts_a_long_configured_delay():
    delayed = TurnNeeds(0, 60_000, 4000, 10_500, 13_000)
    assert lease_terms("a", NEEDS, delayed).second_closes_ms >= 13_000 + 60_000 + 4000


@pytest.mark.parametrize("holder", VOTERS)
@pytest.mark.parametrize("talker", VOTERS)
@pytest.mark.parametrize("seconds", [1, 5, 11])
def test_windows_stay_apart_if_one_direction_fails_first(holder, talker, seconds):
    link = Link(holder)
    for _ in range(seconds):
        link.now += 1000
        link.send(talker)
    assert link.least_gap_ms() >= NEEDS.gap_ms


def test_second_window_opens_by_the_last_arrival_and_closes_by_the_last_acknowledgement():
    link = Link("a")
    link.now += 5000
    link.send("a")
    assert link.windows("b")[0] == Window(8000 + 27_500, 3000 + 44_500)


def test_gap_covers_a_stall_between_the_decision_and_the_command():
    link = Link()
    for name in VOTERS:
        link.request(name, "a", TurnNeeds(0, 0, 4000, gap_ms=STALL_MS + 2000))
    link.exchange(2)
    assert link.least_gap_ms() > 8000 + 2000


def test_slots_begin_one_gap_after_the_second_window():
    terms = lease_terms("a", NEEDS, NEEDS)
    for heard_at in range(0, 2 * terms.slot_ms, 5000):
        first = Lease("a", (terms,), heard_at, heard_at - 5000, is_leader=True)
        second = Lease("b", (terms,), heard_at, heard_at, is_leader=False).window_after(heard_at)
        assert first.window_after(second.opens).opens >= second.closes + NEEDS.gap_ms


@pytest.mark.parametrize("needs", [NEEDS, SLOW])
def test_slots_alternate_with_a_margin_for_drift_and_suffice_for_a_slow_agent(needs):
    link = Link()
    link.request("b", "a", needs)
    link.exchange(2)
    slots = sorted((each, name) for name in VOTERS for each in link.windows(name)[2:-1])
    assert len(slots) > 10
    for (one, owner), (other, next_owner) in pairwise(slots):
        assert owner != next_owner
        assert one.closes - one.opens >= 40_000
        assert other.opens - one.closes >= needs.gap_ms + 30_000


def test_message_that_waited_in_a_buffer_does_not_shift_the_slots():
    link = Link()
    buffered = link.message("a")
    link.now += 100_000
    link.deliver("a", buffered)
    assert link.least_gap_ms() >= NEEDS.gap_ms


def rejoined():
    """Return a pair that has met again in view 3, after b has used its lease."""
    link = Link()
    link.lose_peer("a")
    link.lose_peer("b")
    link.now = 32_000
    link.join(3)
    link.release("a", 3)
    return link


def test_brief_return_of_the_link_gives_no_window_while_the_peer_uses_its_lease():
    link = rejoined()
    link.exchange(3)
    assert link.windows("a")[0].opens >= link.now + NEEDS.gap_ms


def test_lease_in_use_acknowledges_nothing_and_keeps_its_terms():
    link = rejoined()
    before = link.message("b")
    link.request("a", "b")
    link.exchange(3)
    after = link.message("b")
    assert (after.acknowledges, after.terms) == (before.acknowledges, before.terms)


def test_release_for_an_earlier_view_is_ignored():
    link = rejoined()
    link.release("b", 1)
    link.exchange(3)
    assert not link.lose_peer("a").is_renewed


def test_release_for_a_view_without_the_peer_is_ignored():
    link = Link()
    link.lose_peer("b")
    link.release("b", 2)
    link.now = 32_000
    link.join(3)
    link.exchange(3)
    assert not link.lose_peer("a").is_renewed


def test_release_renews_the_lease():
    link = rejoined()
    link.release("b", 3)
    link.exchange(3)
    assert link.windows("a")[0] == Window(link.now, link.now + 17_000)


@pytest.mark.parametrize("name", VOTERS)
@pytest.mark.parametrize("seconds", [0, 2])
def test_unrenewed_lease_waits_for_a_command_that_the_peer_sent_with_the_vote(name, seconds):
    link = Link()
    link.lose_peer(VOTERS[name == "a"])
    link.now += 12_000
    link.join(3)
    link.exchange(seconds)
    assert link.windows(name)[0].opens >= link.now + NEEDS.gap_ms + 30_000


@pytest.mark.parametrize("was_paused", [False, True])
def test_lease_is_not_renewed_if_the_peer_has_used_its_own_in_a_view_that_this_node_missed(was_paused):
    link = Link()
    link.lose_peer("a")
    view = link.views["b"]
    link.views["b"] = None if was_paused else view
    link.send("a")
    link.views["b"] = view
    assert not link.lose_peer("b").is_renewed


def test_unrenewed_lease_counts_from_the_end_of_a_long_partition():
    for end in range(300_000, 540_000, 20_000):
        link = Link()
        link.lose_peer("a")
        link.lose_peer("b")
        link.now = end
        link.send("a", "b")
        link.join(3)
        assert link.windows("a")[0].opens >= end + NEEDS.gap_ms


def test_peer_outside_the_view_is_not_acknowledged():
    link = Link()
    link.views["b"] = None
    link.exchange(5)
    assert link.windows("a")[0].closes == 3000 + 17_000


@pytest.mark.parametrize("holder", VOTERS)
@pytest.mark.parametrize("messages", range(6))
def test_windows_stay_apart_at_every_step_of_a_handover(holder, messages):
    link = Link(holder)
    for name in VOTERS:
        link.request(name, VOTERS[holder == "a"])
    link.send(*"babab"[:messages])
    assert link.least_gap_ms() >= NEEDS.gap_ms


def test_handover_takes_effect_after_the_confirmation():
    link = Link("b")
    link.request("a", "a")
    link.send("b", "a", "b")
    assert link.lose_peer("a").is_held
    assert not link.lose_peer("b").is_held


def test_unconfirmed_terms_are_not_replaced():
    link = Link("b")
    link.request("a", "a")
    link.send("b")
    link.request("a", "a", SLOW)
    link.send("b", "b")
    assert link.least_gap_ms() >= NEEDS.gap_ms


def test_interrupted_change_of_the_slot_length_leaves_regular_slots():
    link = Link("b")
    link.request("a", "a", SLOW)
    link.send("b")
    long_enough = [each for each in link.windows("a") if each.closes - each.opens >= 40_000]
    assert len(long_enough) >= HOUR_MS // 480_000


def test_terms_do_not_change_after_the_peer_has_failed():
    link = Link("a")
    link.now += 10_000
    link.request("a", "b")
    link.send("b")
    assert link.lose_peer("a").is_held


def test_acknowledgement_for_an_earlier_process_is_ignored():
    link = Link()
    link.reboot("b")
    link.send("a")
    assert link.lose_peer("b") is None


def test_restart_of_the_peer_ends_the_lease():
    link = Link()
    link.reboot("b")
    link.send("b")
    assert link.lose_peer("a") is None


def test_nodes_agree_on_a_new_lease_after_a_restart():
    link = Link()
    link.reboot("a")
    link.exchange(3)
    assert link.least_gap_ms() == NEEDS.gap_ms


def test_pause_keeps_the_lease():
    link = Link()
    link.members["b"] = Member("b", 2)
    link.cores["b"].start_incarnation(link.members["b"])
    link.join(2)
    link.send("b")
    assert link.lose_peer("a") is not None


def test_peer_of_release_1_2_ends_the_lease():
    link = Link()
    link.deliver("b", None)
    assert link.lose_peer("a") is None


def test_three_voters_have_no_lease():
    link = Link()
    voters = ("a", "b", "c")
    assert link.cores["a"].message(voters, 0) is None
    assert link.cores["a"].hand_out(View(2, "a", (link.members["a"],)), voters) is None
