"""Per-user quotas and fair queuing for the controller's clients."""

import asyncio

import pytest

from crmd.serving.client_quotas import (
    CONNECTIONS_MAX,
    OPEN_OF_ONE_MAX,
    SILENT_S,
    UNREAD_OF_ONE_MAX,
    WATCHES_OF_ONE_MAX,
    ConnectionSlot,
    QuotaExceeded,
    UserQuotas,
)
from crmd.serving.fair_semaphore import FairSemaphore

OF_ONE, OF_LIMITED = CONNECTIONS_MAX // 8, CONNECTIONS_MAX * 3 // 4


def seat(
    who: str, *, since: float = 0.0, trusted: bool = False, silent: bool = False, unread: int = 0
) -> ConnectionSlot:
    return ConnectionSlot(who, trusted, since, lambda: unread, lambda: None, silent)


def fill(shares: UserQuotas, who: str, count: int, *, silent: bool = False) -> list[ConnectionSlot]:
    seats = [seat(who, silent=silent) for _ in range(count)]
    assert [shares.enter(one, 0) for one in seats] == [None] * count
    return seats


def test_users_have_a_quota_and_cannot_use_the_root_reserve() -> None:
    shares = UserQuotas()
    for number in range(OF_LIMITED // OF_ONE):
        fill(shares, f"user{number}", OF_ONE)
        with pytest.raises(QuotaExceeded, match=f"this user has reached the limit of {OF_ONE} connections"):
            shares.enter(seat(f"user{number}"), 0)
    with pytest.raises(QuotaExceeded, match="reserved for root"):
        shares.enter(seat("another"), 0)
    held = [seat("root", trusted=True) for _ in range(CONNECTIONS_MAX - OF_LIMITED)]
    assert [shares.enter(one, 0) for one in held] == [None] * len(held)
    with pytest.raises(QuotaExceeded, match=f"reached its limit of {CONNECTIONS_MAX} connections"):
        shares.enter(seat("root", trusted=True), 0)
    shares.leave(held[0])
    shares.enter(seat("root", trusted=True), 0)


def test_silent_connection_is_evicted_on_demand() -> None:
    shares = UserQuotas()
    silent = fill(shares, "alice", OF_ONE, silent=True)
    with pytest.raises(QuotaExceeded):
        shares.enter(seat("alice"), SILENT_S / 2)
    assert shares.enter(seat("bob"), SILENT_S) is None, "there is room for him"
    assert shares.enter(seat("alice"), SILENT_S) is silent[0]
    assert (silent[0].is_taken, silent[1].is_taken) == (False, True)


def test_eviction_picks_the_user_with_most_connections() -> None:
    shares = UserQuotas()
    few = fill(shares, "few", 1, silent=True)
    for number in range(OF_LIMITED // OF_ONE - 1):
        fill(shares, f"user{number}", OF_ONE)
    many = fill(shares, "many", OF_ONE - 1, silent=True)
    assert shares.enter(seat("new"), SILENT_S) is many[0]
    assert few[0].is_taken


def test_a_connection_that_is_handed_over_counts_for_the_new_user() -> None:
    shares = UserQuotas()
    fill(shares, "remote alice", OF_ONE)
    gate = seat("uid 0", trusted=True)
    shares.enter(gate, 0)
    with pytest.raises(QuotaExceeded):
        shares.hand_over(gate, "remote alice", trusted=False, now=0)
    assert not gate.is_taken


def test_pending_requests_count_until_answered_even_after_disconnect() -> None:
    shares = UserQuotas()
    tool, root = seat("alice"), seat("uid 0", trusted=True)
    shares.enter(tool, 0)
    counted = [shares.ask(tool) for _ in range(OPEN_OF_ONE_MAX)]
    shares.leave(tool)
    with pytest.raises(QuotaExceeded, match="this user has 256 unanswered requests"):
        shares.ask(seat("alice"))
    for _ in range(2 * OPEN_OF_ONE_MAX):
        shares.ask(root)
    shares.ask(seat("bob"))
    shares.answered(counted[0])
    shares.ask(seat("alice"))


def test_watches_and_unread_answers_are_counted_by_user() -> None:
    shares = UserQuotas()
    one, two = seat("alice", unread=UNREAD_OF_ONE_MAX), seat("alice", unread=1)
    shares.enter(one, 0)
    assert not shares.crowded(one)
    shares.enter(two, 0)
    assert shares.crowded(one)
    assert not shares.crowded(seat("bob"))
    for number in range(WATCHES_OF_ONE_MAX):
        shares.watch((one, two)[number % 2])
    with pytest.raises(QuotaExceeded, match="has 64 status subscriptions"):
        shares.watch(two)


async def _order(turns: FairSemaphore, wanted: list[str], *, trusted: str = "") -> list[str]:
    """In which order users have their turn who all came at the same time, while the first one is at it."""
    seen: list[str] = []
    release = asyncio.Event()

    async def take(who: str) -> None:
        async with turns.turn(who, trusted=who == trusted):
            seen.append(who)
            await release.wait()

    tasks = [asyncio.create_task(take(who)) for who in wanted]
    for _ in wanted:
        await asyncio.sleep(0)
    release.set()
    await asyncio.gather(*tasks)
    return seen


def test_requests_are_queued_per_user() -> None:
    assert asyncio.run(_order(FairSemaphore(1), list("aaaaab"))) == list("abaaaa")
    assert asyncio.run(_order(FairSemaphore(2, of_one=1), list("aaabbc"))) == list("abcaba")


def test_reserve_is_only_for_trusted_users() -> None:
    async def scenario() -> None:
        turns = FairSemaphore(1, kept=1)
        async with turns.turn("alice"):
            other = asyncio.create_task(turns.turn("bob").__aenter__())
            async with asyncio.timeout(1), turns.turn("root", trusted=True):
                assert not other.done()
        await other

    asyncio.run(scenario())


def test_cancelled_waiter_does_not_leak_a_slot() -> None:
    async def scenario() -> None:
        turns = FairSemaphore(1)
        async with turns.turn("alice"):
            tasks = [asyncio.create_task(turns.turn("bob").__aenter__()) for _ in range(3)]
            await asyncio.sleep(0)
            tasks[0].cancel()
        tasks[1].cancel()  # in the moment in which it was given one
        async with asyncio.timeout(1):
            await asyncio.gather(*tasks, return_exceptions=True)
        assert [task.cancelled() for task in tasks] == [True, True, False]

    asyncio.run(scenario())
