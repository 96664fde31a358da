"""The conditions under which a node guarantees self-fencing, and under which it stops feeding its watchdog."""

from __future__ import annotations

from pathlib import Path

import pytest

from heartbeat.daemon.watchdog_feeder import FAILED, clear_reset_promise, load_reset_promise, save_reset_promise
from heartbeat.messages import Member, SelfReset, View
from heartbeat.packets import Heartbeat, ViewId
from heartbeat.quorum.watchdog_fencing import PeerPromises, ResetPromise
from ipc.time_units import Milliseconds

A, B, C = (Member(name, 1) for name in "abc")
VIEW = View(5, "a", (A, B, C))
VOTERS = ("a", "b", "c")
WATCHDOG_MS = 10_000
LEASE_MS = WATCHDOG_MS // 2


def beat(sender: Member, answer: int | None, *, promises_ms: int = 0) -> Heartbeat:
    """A heartbeat of a peer that hears A alone; None: of a release that answers nothing."""
    return Heartbeat(
        sender, 1, "active", ViewId(5, "a"), 3, 5, 5, (A,), ready=True, controller="up",
        resets_after_ms=promises_ms, answers=() if answer is None else (answer,),
    )  # fmt: skip


def promised() -> ResetPromise:
    """Node a, at 1000 ms: all have answered its heartbeat of that time."""
    promise = ResetPromise("a", keepalive_ms=1000, deadtime_ms=10_000)
    promise.armed(WATCHDOG_MS)
    promise.wanted = True
    promise.sent(1, Milliseconds(1000))
    for peer in (B, C):
        promise.record_acknowledgement(beat(peer, 1), A)
    assert promise.settle(VIEW, VOTERS, (), Milliseconds(1100)) is True
    assert promise.advertised_ms == WATCHDOG_MS
    return promise


def test_node_without_a_majority_feeds_the_watchdog_for_half_its_timeout() -> None:
    promise = promised()
    assert promise.may_feed(VOTERS, (), Milliseconds(1000 + LEASE_MS))
    assert not promise.may_feed(VOTERS, (), Milliseconds(1001 + LEASE_MS))


def test_lease_runs_from_the_acknowledged_heartbeat() -> None:
    promise = promised()
    promise.sent(2, Milliseconds(2000))
    promise.record_acknowledgement(beat(B, 1), A)
    assert not promise.may_feed(VOTERS, (), Milliseconds(1001 + LEASE_MS)), "an old answer came again"
    promise.record_acknowledgement(beat(B, 2), A)
    assert promise.may_feed(VOTERS, (), Milliseconds(2000 + LEASE_MS)), "two of three are a majority"
    assert not promise.may_feed(VOTERS, (), Milliseconds(2001 + LEASE_MS))


def test_peer_that_may_exclude_this_node_does_not_renew_its_lease() -> None:
    promise = promised()
    promise.sent(2, Milliseconds(4000))
    for peer in (B, C):
        promise.record_acknowledgement(beat(peer, 0), A)
    assert not promise.may_feed(VOTERS, (), Milliseconds(1001 + LEASE_MS))


def test_last_node_continues_if_all_others_left_cleanly() -> None:
    promise = promised()
    assert promise.may_feed(VOTERS, ("b", "c"), Milliseconds(60_000))
    assert not promise.may_feed(VOTERS, ("c",), Milliseconds(60_000))


@pytest.mark.parametrize(
    ("know", "down", "may"),
    [("ab", "", True), ("a", "", False), ("a", "b", False), ("a", "bc", True)],
    ids=["a majority knows", "cut off", "one is unaccounted for", "all others stopped before"],
)
def test_services_are_left_running_only_if_no_peer_can_assume_them_stopped(know: str, down: str, may: bool) -> None:
    assert promised().may_disarm(know, VOTERS, down) == may


def test_incarnation_after_a_pause_needs_new_acknowledgements() -> None:
    promise = promised()
    promise.start_incarnation()
    assert not promise.may_feed(VOTERS, (), Milliseconds(1200))


def test_suspend_that_also_stops_the_watchdog_violates_the_guarantee() -> None:
    promise = promised()
    assert promise.broken_by(WATCHDOG_MS)
    assert not promise.broken_by(WATCHDOG_MS - 1)


@pytest.mark.parametrize(
    ("watchdog_ms", "voters", "answers", "wanted"),
    [
        (0, VOTERS, (1, 1), True),
        (9_000, VOTERS, (1, 1), True),
        (WATCHDOG_MS, ("a", "b"), (1, 1), True),
        (WATCHDOG_MS, VOTERS, (1, None), True),
        (WATCHDOG_MS, VOTERS, (1, 1), False),
    ],
    ids=["no watchdog", "one faster than deadtime", "two nodes", "a member that has not acknowledged", "not wanted"],
)
def test_unreliable_self_fencing_is_not_advertised(
    watchdog_ms: int, voters: tuple[str, ...], answers: tuple[int | None, ...], wanted: bool
) -> None:
    promise = ResetPromise("a", keepalive_ms=1000, deadtime_ms=10_000)
    promise.armed(watchdog_ms)
    promise.wanted = wanted
    promise.sent(1, Milliseconds(1000))
    for peer, answer in zip((B, C), answers, strict=True):
        promise.record_acknowledgement(beat(peer, answer), A)
    assert promise.settle(VIEW, voters, (), Milliseconds(1100)) is None
    assert promise.advertised_ms == 0
    assert promise.may_feed(voters, (), Milliseconds(900_000)), "a watchdog for hangs alone is fed as ever"


def test_guarantee_lasts_until_all_peers_received_its_withdrawal() -> None:
    promise = promised()
    promise.wanted = False
    assert promise.settle(VIEW, VOTERS, (), Milliseconds(2000)) is None
    assert promise.advertised_ms == 0
    promise.sent(2, Milliseconds(2001))
    promise.record_acknowledgement(beat(B, 2), A)
    assert promise.settle(VIEW, VOTERS, (), Milliseconds(2100)) is None, "c may still rely on it"
    assert not promise.may_feed(VOTERS, (), Milliseconds(9000))
    promise.record_acknowledgement(beat(C, 2), A)
    assert promise.settle(VIEW, VOTERS, (), Milliseconds(2200)) is False
    assert promise.may_feed(VOTERS, (), Milliseconds(900_000))


def test_guarantee_of_a_former_member_applies_until_it_leaves_cleanly() -> None:
    peers = PeerPromises()
    peers.record_heartbeat(beat(B, 1, promises_ms=5000), None)
    assert peers.given == ()
    peers.record_heartbeat(beat(B, 1, promises_ms=5000), VIEW)
    assert peers.given == (SelfReset("b", 1, 5000),)
    peers.left(("b",))
    assert peers.given == ()


def test_guarantee_survives_a_daemon_restart_within_one_boot(tmp_path: Path) -> None:
    assert load_reset_promise(tmp_path) is None
    save_reset_promise(tmp_path, 10_000)
    assert load_reset_promise(tmp_path) == 10_000
    save_reset_promise(tmp_path, FAILED)
    assert load_reset_promise(tmp_path) == FAILED
    (tmp_path / "resets-itself").write_text("another-boot 10000\n")
    assert load_reset_promise(tmp_path) is None
    clear_reset_promise(tmp_path)
    assert load_reset_promise(tmp_path) is None


def test_exactly_half_of_the_voters_is_no_majority() -> None:
    promise, now = promised(), Milliseconds(1100)
    assert promise.may_feed(tuple("abcde"), (), now)
    assert not promise.may_feed(tuple("abcdef"), (), now)
