"""A remote node has one owner, accepts requests only after a join, and stops its resources itself without fencing."""

import pytest

from crmd.events import ExecutorConnected, FromExecutor, ToExecutor
from crmd.peer_messages import Order, RemoteState, Rival, Stopping, WasFenced
from crmd.remote_messages import Beat, Claim, Here, Knock, Ordered, Owned, Rank, Release, Standing, TellState
from ipc.timers import SetTimer, TimerFired
from lrmd.messages import AgentName, Execute, Hello, Operation, OrderStamp, ResourceState, ResourceTable
from remoted.events import EmptyExecutor, FromMember, LifeBegan, MemberGone, SelfStopFinished, StopAsked, ToMember
from remoted.machine import LEASE_TIMER, STOP_TIMER, RemoteMachine

NONE, SHARED, MAJORITY = Rank
SILENCE = 2000
START = Order(OrderStamp(5, 1, "n1", 3), Operation("db", AgentName("ocf", "x", "Db"), "start", 0, 1000, {}, {}, 0, "k"))


def claim(member, view, rank, members=(), *, resumes=False, node="db7"):
    return Claim(node, Standing(member, view, rank), members or (member,), SILENCE, resumes)


def beat(lease_ms=0, *, renews=True, in_maintenance=False):
    return Beat(Standing("n1", 5, MAJORITY), SILENCE, lease_ms, renews, in_maintenance)


class Played:
    """A machine whose executor knows nothing, and answers at once."""

    def __init__(self, first=None):
        self.core, self.now = RemoteMachine(), 0
        self.give(LifeBegan(7))
        self.give(ExecutorConnected())
        (self.state,) = self.say(1, first or claim("n1", 5, MAJORITY))

    def give(self, event):
        self.effects = self.core.handle(event, self.now)
        for effect in list(self.effects):
            if isinstance(effect, ToExecutor) and isinstance(effect.message, Hello):
                self.effects += self.core.handle(FromExecutor(ResourceTable((), (), None)), self.now)

    def say(self, link, message):
        self.give(FromMember(link, message))
        return self.told(link)

    def told(self, link):
        return [each.message for each in self.of(ToMember) if each.link == link]

    def of(self, kind):
        return [each for each in self.effects if isinstance(each, kind)]

    def takes(self, link, state):
        self.say(link, Ordered((state.life, state.number), START))
        return any(isinstance(each.message, Execute) for each in self.of(ToExecutor))


@pytest.mark.parametrize(
    ("owner", "other", "wins"),
    [
        (claim("n1", 5, MAJORITY), claim("n2", 6, MAJORITY), True),
        (claim("n1", 6, MAJORITY), claim("n2", 5, MAJORITY), False),
        (claim("n1", 9, NONE), claim("n2", 6, MAJORITY), True),
        (claim("n1", 6, MAJORITY), claim("n2", 9, NONE), False),
        (claim("n1", 5, MAJORITY), claim("n2", 6, SHARED), False),
        (claim("n1", 6, SHARED), claim("n2", 6, SHARED), False),
        (claim("n1", 6, NONE), claim("n2", 7, NONE), False),
        (claim("n1", 6, NONE), claim("n2", 6, NONE, ("n1", "n2")), True),
        (claim("n1", 7, NONE), claim("n2", 6, NONE, ("n1", "n2")), False),
        (claim("n1", 5, MAJORITY), claim("n2", 6, MAJORITY, ("n1", "n2"), resumes=True), False),
        (claim("n1", 5, MAJORITY), claim("n1", 5, MAJORITY, resumes=True), True),
    ],
)
def test_takeover_from_a_connected_owner(owner, other, wins):
    machine = Played(owner)

    (answer,) = machine.say(2, other)

    if wins:
        assert isinstance(answer, RemoteState)
        assert "service-reloads" in answer.knows  # A DC of release 1.2 requires it.
        assert machine.told(1) == [Owned(f"it is now controlled by {other.standing.member}")]
    else:
        assert answer == Owned("it is controlled by n1, which is still connected to it")
        assert machine.told(1) == [Rival("n2")]


def test_equally_ranked_member_takes_over_from_a_silent_or_disconnected_owner():
    silent, gone = Played(claim("n1", 6, SHARED)), Played(claim("n1", 6, SHARED))
    silent.now = SILENCE
    gone.give(MemberGone(1))

    for machine in (silent, gone):
        machine.say(2, claim("n2", 6, SHARED))
        assert machine.core.owner == "n2"


def test_connection_under_a_second_node_name_is_rejected():
    assert Played().say(2, claim("n1", 5, MAJORITY, node="db8")) == [
        Owned("it is already connected to n1 under the name db7")
    ]


def test_requests_require_the_owner_and_the_newest_state():
    machine = Played()
    (newer,) = machine.say(1, TellState())

    assert not machine.takes(1, machine.state)
    assert not machine.takes(2, newer)
    assert machine.takes(1, newer)


@pytest.mark.parametrize("beats_first", [0, 3])
def test_requests_that_follow_a_silence_are_dropped_and_the_node_joins_again(beats_first):
    machine = Played()
    machine.now = SILENCE + 1
    for _ in range(beats_first):
        machine.say(1, beat())

    assert not machine.takes(1, machine.state)
    (newer,) = machine.told(1)
    assert not machine.takes(1, machine.state)
    assert machine.told(1) == []
    assert machine.takes(1, newer)


def test_next_owner_receives_in_flight_operations():
    machine = Played()
    machine.core.handle(FromMember(1, Ordered((7, machine.state.number), START)), 0)
    machine.core.handle(FromMember(2, claim("n2", 6, MAJORITY)), 0)
    table = ResourceTable((ResourceState("db", START.operation.agent, (), (), (START.operation,), False),), (), None)
    machine.give(FromExecutor(table))

    assert machine.told(2)[0].in_flight == (START.operation,)


def test_reachability_probe_has_no_effect():
    machine = Played()
    assert machine.say(2, Knock()) == [Here()]
    assert machine.takes(1, machine.state)


def test_only_an_owner_allowed_to_run_resources_renews_the_lease():
    machine = Played()
    machine.say(1, beat(10_000))
    assert machine.of(SetTimer) == [SetTimer(LEASE_TIMER, 10_000)]
    machine.now = 500
    machine.say(1, beat(10_000, renews=False))
    assert machine.of(SetTimer) == []

    machine.now = 10_000
    machine.give(TimerFired(LEASE_TIMER))

    assert [(each.leave, each.ends) for each in machine.of(EmptyExecutor)] == [((), False)]
    assert "it is stopping its resources" in machine.say(2, claim("n2", 6, MAJORITY))[0].reason
    machine.give(SelfStopFinished())
    machine.give(LifeBegan(8))
    machine.give(ExecutorConnected())
    assert machine.say(3, claim("n2", 6, MAJORITY))[0].life == 8


def test_node_stops_all_resources_when_notified_of_its_fencing():
    machine = Played()
    machine.say(1, Ordered((0, 0), WasFenced()))
    assert machine.of(EmptyExecutor)


def test_shutdown_waits_for_release_by_the_cluster():
    machine = Played()
    machine.give(StopAsked())
    assert (machine.told(1), machine.of(EmptyExecutor)) == ([Stopping()], [])
    assert machine.say(2, Knock()) == [Here()]

    machine.say(1, Release())

    assert [each.ends for each in machine.of(EmptyExecutor)] == [True]
    assert machine.say(3, Knock()) == []


def test_shutdown_leaves_services_running_in_maintenance_but_not_without_a_cluster():
    kept, alone = Played(), Played()
    for machine in (kept, alone):
        assert machine.takes(1, machine.state)
    kept.say(1, beat(in_maintenance=True))
    alone.give(MemberGone(1))

    kept.give(StopAsked())
    alone.give(StopAsked())
    assert alone.of(EmptyExecutor) == []
    alone.give(TimerFired(STOP_TIMER))

    assert [each.leave for each in (*kept.of(EmptyExecutor), *alone.of(EmptyExecutor))] == [("db",), ()]
