"""The cluster-wide lock, on simulated controllers."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from cib import operations
from cib.document import Document
from crmd import running_drill_record
from crmd.client import DEFAULT_TIMEOUT_S, Client, ClientError
from crmd.messages import Failed, QueryPrivate, UpdateAttribute
from manage.procedures import rolling_restart_record
from manage.procedures.cluster_lock import RENEW_S, STALE_S, WAIT_S_MAX, ClusterLock
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib


class Claimant:
    """A process on one node, with its own clock."""

    def __init__(self, stage, node):
        self.stage, self.node, self.now, self.before_write = stage, node, 0, []
        self.quorate, self.document = True, Document.from_bytes(cib(nodes=stage.names).encode(), "the CIB")
        self.lock = ClusterLock("a join", lambda: nullcontext(self), lambda: self.now)

    def ask(self, request):
        self.stage.answers.clear()
        self.stage.ask(self.node, request)
        self.stage.run_until(lambda: bool(self.stage.answers))
        ((_, _, reply),) = self.stage.answers
        assert not isinstance(reply, Failed), reply
        return reply

    def state(self):
        return SimpleNamespace(all_joined=True, quorate=self.quorate)

    def query(self):
        return self.document.to_bytes()

    def attributes_in_memory(self, name=""):
        return self.ask(QueryPrivate(1, name=name))

    def update_attribute(self, name, value, *, lifetime, private, node=""):
        while self.before_write:
            self.before_write.pop()()
        self.ask(UpdateAttribute(1, node, name, value, lifetime, private=private))


@pytest.fixture
def pair(monkeypatch):
    monkeypatch.setattr(ClusterLock, "_keep_renewing", lambda _: None)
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


def drill(document):
    return running_drill_record.write(document, running_drill_record.DrillMark("k", "move", "n1", "root", "n2", 0))


def rolling_restart(document, is_stopped=False):
    record = rolling_restart_record.RollingRecord("k", "n2", "n1", "update", is_stopped)
    return [rolling_restart_record.create(document, record)]


@pytest.mark.parametrize("record", [drill, rolling_restart])
def test_a_record_holds_the_lock_even_if_it_appears_during_the_claim(pair, record):
    first, _ = pair
    first.before_write.append(lambda: operations.perform(first.document, record(first.document), validator=None))
    with pytest.raises(ClientError, match="is in progress"):
        first.lock.try_acquire()
    first.lock.release()
    assert first.attributes_in_memory().values == ()


@pytest.mark.parametrize(("is_stopped", "quorate"), [(True, True), (False, False)])
def test_repairs_are_possible_while_a_rolling_restart_cannot_continue(pair, is_stopped, quorate):
    first, _ = pair
    first.quorate = quorate
    operations.perform(first.document, rolling_restart(first.document, is_stopped), validator=None)
    assert not first.lock.try_acquire()


def test_an_unanswered_renewal_times_out_before_the_claim_is_stale(monkeypatch):
    timeouts = []

    def time_out(_directories=None, timeout_s=DEFAULT_TIMEOUT_S):
        timeouts.append(timeout_s)
        raise ClientError(1, "no answer")

    monkeypatch.setattr(Client, "connect", time_out)
    with pytest.raises(ClientError):
        ClusterLock("a join").renew()
    assert RENEW_S + timeouts[0] + RENEW_S < STALE_S
