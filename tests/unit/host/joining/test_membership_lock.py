"""The lock that serializes joins, on simulated controllers."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from crmd.client import ClientError
from crmd.messages import Failed, QueryPrivate, UpdateAttribute
from crmd.peer_messages import ABILITIES
from host.joining.membership_lock import STALE_S, WAIT_S_MAX, MembershipLock
from lab.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib


class Claimant:
    """A process on one node, with its own clock."""

    def __init__(self, stage, node):
        self.stage, self.node, self.now, self.before_write = stage, node, 0, []
        self.lock = MembershipLock("a join", lambda: nullcontext(self), lambda: self.now)

    def ask(self, request):
        self.stage.answers.clear()
        self.stage.ask(self.node, request)
        self.stage.run_until(lambda: bool(self.stage.answers))
        ((_, _, reply),) = self.stage.answers
        assert not isinstance(reply, Failed), reply
        return reply

    def state(self):
        return SimpleNamespace(all_know=ABILITIES)

    def attributes_in_memory(self, name=""):
        return self.ask(QueryPrivate(1, name=name))

    def update_attribute(self, name, value, *, lifetime, private, node=""):
        while self.before_write:
            self.before_write.pop()()
        self.ask(UpdateAttribute(1, node, name, value, lifetime, private=private))


@pytest.fixture
def pair(monkeypatch):
    monkeypatch.setattr(MembershipLock, "_keep_renewing", lambda _: None)
    stage = Stage("n1", "n2", "n3", cib=cib(nodes=("n1", "n2", "n3")))
    stage.boot(*stage.names)
    stage.run(20)
    stage.install(*stage.names)
    stage.settle()
    return [Claimant(stage, name) for name in stage.names if name != stage.acting_dc()]


def test_one_of_two_simultaneous_claims_wins(pair):
    first, second = pair
    results = []
    second.before_write.append(lambda: results.append(first.lock.try_acquire()))
    results.append(second.lock.try_acquire())
    assert results == ["", f"a join (started on {first.node})"]
    first.lock.release()
    assert first.attributes_in_memory().values == ()
    assert not second.lock.try_acquire()


@pytest.mark.parametrize("holder_dies", [False, True])
def test_the_lock_survives_the_dc_but_not_its_own_node(pair, holder_dies):
    first, second = pair
    assert not first.lock.try_acquire()
    first.stage.crash_and_view(first.node if holder_dies else first.stage.acting_dc())
    first.stage.run(2000)
    assert (second.lock.try_acquire() == "") == holder_dies


def test_a_claim_expires_unless_it_is_renewed(pair):
    first, second = pair
    assert not first.lock.try_acquire()
    for _ in range(3):
        first.lock.renew()
        assert second.lock.try_acquire()
        first.now = second.now = second.now + STALE_S
    assert not second.lock.try_acquire()
    first.stage.run(100)
    with pytest.raises(ClientError, match="was interrupted"):
        first.lock.renew()


def test_the_wait_is_bounded(pair):
    first, second = pair
    assert not first.lock.try_acquire()
    second.now = WAIT_S_MAX + 1
    with pytest.raises(ClientError, match="still in progress"):
        second.lock.try_acquire()
