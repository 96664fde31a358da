"""The inviting member's side of a join, including rollback when the new node disconnects."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress

import pytest

from ipc.tool_error import Failure
from manage.nodes.joining.inviting_node_session import JoinSession
from manage.nodes.joining.messages import (
    Admitted,
    Busy,
    FromInviting,
    FromNew,
    Joined,
    Knock,
    LetIn,
    LinkOffer,
    Machine,
    Running,
    TryPaths,
    Welcome,
)

NEW = Machine("n2", "1", 0, ())
LINK = LinkOffer("ucast", "eth0", "10.0.0.1", 24, 1500, 694, 694)
ADDRESSES = ("10.0.0.2",)


class Cluster:
    """Notes what is done to it."""

    def __init__(self, *, knows: bool = False, comes: bool = True) -> None:
        self.done: list[str] = []
        self.is_unsafe = False
        self._knows, self._comes = knows, comes

    def welcome(self, new: Machine, marker: bytes) -> Welcome:
        return Welcome(NEW, "shop", (), (LINK,), marker, replaceable=self._knows)

    def __getattr__(self, name: str) -> Callable[..., None]:
        return lambda *arguments: self.done.append(f"{name} {arguments[0]}")

    def enlist(self, name, links, *, force, trial=False) -> None:
        if self.is_unsafe and not force:
            raise Failure(1, "no quorum")
        if not trial:
            self.done.append(f"enlist {name}")

    def settled_members(self) -> dict:
        return {}

    def files(self) -> tuple[()]:
        return ()

    def is_member(self, name: str) -> bool:
        return self._comes


class Stranger:
    """Says these things, whatever is answered, and leaves."""

    def __init__(self, *messages: FromNew) -> None:
        self._messages: Iterator[FromNew] = iter(messages)
        self.heard: list[FromInviting] = []

    def receive(self, timeout_s: float) -> FromNew:
        message = next(self._messages, None)
        if message is None:
            raise ConnectionError("it left")
        return message

    def answer(self, message: FromInviting) -> None:
        self.heard.append(message)

    def has_left(self, wait_s: float) -> bool:
        return True


class Lock:
    """Is held by each of `holders` for one attempt."""

    def __init__(self, cluster: Cluster, *holders: str) -> None:
        self._cluster, self._holders = cluster, iter(holders)
        self.released_after: list[str] | None = None

    def try_acquire(self) -> str:
        return next(self._holders, "")

    def verify(self) -> None:
        assert self.released_after is None

    def release(self) -> None:
        self.released_after = list(self._cluster.done)


def visited(cluster: Cluster, *messages: FromNew, holders=(), machine=NEW) -> tuple[JoinSession, Stranger]:
    stranger = Stranger(*messages)
    lock = Lock(cluster, *holders)
    visit = JoinSession(cluster, stranger, machine, lambda: cluster.done.append("admit"), lock)  # type: ignore[arg-type]
    with suppress(ConnectionError):
        visit.run()
    visit.end()
    assert lock.released_after == cluster.done
    return visit, stranger


def test_new_node_becomes_a_voter_once_it_is_online() -> None:
    cluster = Cluster()
    visit, stranger = visited(cluster, LetIn(ADDRESSES), Running())
    assert visit.is_member
    assert cluster.done == ["admit", "enlist n2", "give_vote n2"]
    assert [type(message) for message in stranger.heard] == [Welcome, Admitted, Joined]


@pytest.mark.parametrize("messages", [(LetIn(ADDRESSES),), (LetIn(ADDRESSES), Running())])
def test_disconnected_node_is_removed(messages: tuple[FromNew, ...]) -> None:
    cluster = Cluster(comes=False)
    visit, _ = visited(cluster, *messages)
    assert not visit.is_member
    assert cluster.done == ["admit", "enlist n2", "strike n2"]


def test_check_without_a_join_changes_nothing() -> None:
    cluster = Cluster()
    visited(cluster)
    assert cluster.done == []


def test_replacing_a_dead_node_requires_confirmation() -> None:
    cluster = Cluster(knows=True, comes=False)
    with pytest.raises(Failure, match="replacement was not confirmed"):
        visited(cluster, LetIn(ADDRESSES))
    assert cluster.done == []
    visited(cluster, LetIn(ADDRESSES, replaces=True))
    assert cluster.done == ["bury n2", "admit", "enlist n2"]  # it stays a node that is off, as before


def test_out_of_order_requests_are_rejected() -> None:
    cluster = Cluster()
    with pytest.raises(Failure, match="has not been admitted"):
        visited(cluster, Running())
    with pytest.raises(ValueError, match="zip"):
        visited(cluster, TryPaths(()))
    with pytest.raises(ValueError, match="zip"):
        visited(cluster, LetIn(()))
    assert "give_vote n2" not in cluster.done


def test_concurrent_joins_are_serialised(monkeypatch) -> None:
    monkeypatch.setattr("manage.nodes.joining.inviting_node_session.sleep_before_retry", lambda: None)
    machine = Machine("n2", "1", 0, (), can_wait=True)
    messages = (Knock(1, b"", machine), LetIn(ADDRESSES), Running())
    _, stranger = visited(Cluster(), *messages, holders=["the join of n3"], machine=machine)
    assert [type(message) for message in stranger.heard] == [Busy, Welcome, Admitted, Joined]


def test_an_unsafe_join_is_refused_before_anything_is_written() -> None:
    cluster = Cluster(knows=True)
    cluster.is_unsafe = True
    with pytest.raises(Failure, match="no quorum"):
        visited(cluster, LetIn(ADDRESSES, replaces=True))
    assert cluster.done == []
    assert visited(cluster, LetIn(ADDRESSES, replaces=True, force=True), Running())[0].is_member
