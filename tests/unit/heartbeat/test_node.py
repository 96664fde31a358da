"""The effects that `HeartbeatNode` returns, and their order."""

import pytest

from heartbeat.events import (
    Booted,
    ControllerSaid,
    DatagramReceived,
    DurableState,
    Effect,
    Event,
    Paused,
    Persist,
    Persisted,
    PersistFailed,
    RebootNode,
    Reconfigured,
    SendDatagram,
)
from heartbeat.messages import (
    ClusterSettings,
    Delivered,
    Member,
    NodeList,
    PeerProcess,
    PeerState,
    QuorumChanged,
    Reset,
    StillHere,
    StopReady,
    Transmit,
    View,
    ViewInstalled,
    ViewLost,
    Welcome,
)
from heartbeat.node import HeartbeatNode
from heartbeat.packets import Accept, Heartbeat, Install, NodeStatus, Packet, Propose, Refuse, ViewId, Withdraw
from heartbeat.quorum.watchdog_fencing import ResetPromise
from heartbeat.session.messages import Chunk, CloseLink, PeerLinkUp, Resume, SegmentReceived, SendSegment
from heartbeat.supervision.events import (
    ChildAttached,
    EndHeartbeat,
    ExecutorReported,
    ProcessExited,
    ProcessStarted,
    StartProcess,
    StopNodeAsked,
    TellExecutor,
    ToController,
)
from ipc.log.record import Note
from ipc.supervision import ExecutorState, ViewState
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer, TimerFired
from tests.unit.heartbeat.cluster import SETTINGS

A = Member("a", 1)
B = Member("b", 1)
C = Member("c", 1)


class Bench:
    """Node `a` of a and b, with a hand on every event."""

    def __init__(self, saved: DurableState = DurableState(), nodes: tuple[str, ...] = ("a", "b")) -> None:  # noqa: B008
        self.node = HeartbeatNode("a", nodes, SETTINGS, ClusterSettings(SETTINGS.deadtime_ms), saved)
        self.now = Milliseconds(10_000)
        self.sequence = 0

    def give(self, event: Event, after_ms: int = 0) -> list[Effect]:
        self.now = Milliseconds(self.now + after_ms)
        return self.node.handle(event, self.now)

    def sync(self, effects: list[Effect]) -> list[Effect]:
        """Say that all that was to be written is on disk."""
        return [
            later for effect in effects if isinstance(effect, Persist) for later in self.give(Persisted(effect.token))
        ]

    def live(self) -> list[Effect]:
        effects = self.sync(self.give(Booted()))
        for process, pid in (("lrmd", 10), ("crmd", 11)):
            self.give(ProcessStarted(process, pid))  # type: ignore[arg-type]
            self.give(ChildAttached(process, pid))  # type: ignore[arg-type]
        self.give(ExecutorReported(ExecutorState(empty=True, settled=True)))
        return effects

    def receive(self, packet: Packet, after_ms: int = 0) -> list[Effect]:
        return self.give(DatagramReceived(packet, "eth0"), after_ms)

    def beat(
        self,
        sender: Member = B,
        view: ViewId | None = None,
        hears: tuple[Member, ...] = (A,),
        status: NodeStatus = "active",
        controller: PeerState = "up",
        after_ms: int = 0,
        ready: bool = True,
    ) -> list[Effect]:
        self.sequence += 1
        heartbeat = Heartbeat(
            sender=sender,
            sequence=self.sequence,
            status=status,
            view=view,
            view_size=0 if view is None else 2,
            installed=0 if view is None else view.number,
            voted=0 if view is None else view.number,
            hears=hears,
            ready=ready,
            controller=controller,
        )
        return self.receive(heartbeat, after_ms)

    def in_view(self) -> list[Effect]:
        """A view of a and b, proposed by a."""
        self.live()
        self.beat()
        effects = self.receive(Accept(B, ViewId(1, "a")))
        self.beat(view=ViewId(1, "a"))
        return effects


def of(kind: type, effects: list[Effect]) -> list[Effect]:
    return [effect for effect in effects if isinstance(effect, kind)]


def heartbeats(effects: list[Effect]) -> list[Heartbeat]:
    return [
        effect.packet for effect in effects if isinstance(effect, SendDatagram) and isinstance(effect.packet, Heartbeat)
    ]


def told(effects: list[Effect]) -> list[object]:
    return [effect.message for effect in effects if isinstance(effect, ToController)]


# the beginning


def test_nothing_is_sent_before_the_generation_is_on_disk() -> None:
    bench = Bench(DurableState(generation=6))
    effects = bench.give(Booted())
    assert [effect.state.generation for effect in effects if isinstance(effect, Persist)] == [7]
    assert of(SendDatagram, effects) == []
    assert of(StartProcess, effects) == [StartProcess("lrmd"), StartProcess("crmd")]
    assert bench.node.me is None
    assert bench.beat() == []
    assert bench.give(TimerFired("heartbeat.next")) == []

    effects = bench.give(Persisted(1))
    assert bench.node.me == Member("a", 7)
    assert [heartbeat.sender for heartbeat in heartbeats(effects)] == [Member("a", 7)]


def test_a_heartbeat_follows_each_keepalive() -> None:
    bench = Bench()
    effects = bench.live()
    assert SetTimer("heartbeat.next", Milliseconds(10_200)) in effects
    effects = bench.give(TimerFired("heartbeat.next"), after_ms=200)
    assert [heartbeat.sequence for heartbeat in heartbeats(effects)] == [2]
    assert SetTimer("heartbeat.next", Milliseconds(10_400)) in effects


def test_changed_heartbeat_is_sent_immediately_but_rate_limited() -> None:
    bench = Bench(nodes=("a", "b", "c", "d"))
    bench.live()
    effects = bench.beat(after_ms=100)
    assert [heartbeat.hears for heartbeat in heartbeats(effects)] == [(B,)]
    effects = bench.beat(sender=Member("c", 1), after_ms=1)
    assert heartbeats(effects) == []
    assert SetTimer("heartbeat.early", Milliseconds(10_120)) in effects
    effects = bench.give(TimerFired("heartbeat.early"), after_ms=19)
    assert [heartbeat.hears for heartbeat in heartbeats(effects)] == [(B, Member("c", 1))]


def test_state_write_failure_stops_the_node() -> None:
    bench = Bench()
    bench.give(Booted())
    effects = bench.give(PersistFailed(1, "no space left on device"))
    assert isinstance(effects[-1], EndHeartbeat)
    assert effects[-1].code == 1
    assert bench.give(TimerFired("heartbeat.next")) == []


# views


def test_executor_receives_the_view_before_the_controller() -> None:
    effects = Bench().in_view()
    kinds = [type(effect) for effect in effects if isinstance(effect, TellExecutor | ToController)]
    assert kinds == [TellExecutor, ToController]
    assert of(TellExecutor, effects) == [TellExecutor(ViewState(1, 1))]
    (installed,) = told(effects)
    assert isinstance(installed, ViewInstalled)
    assert installed.view == View(1, "a", (A, B))
    assert installed.quorum.basis == "majority"


def test_install_message_is_sent_in_the_same_step() -> None:
    bench = Bench()
    bench.live()
    bench.beat(after_ms=30)
    effects = bench.receive(Accept(B, ViewId(1, "a")), after_ms=2)
    assert SendDatagram(("b",), Install(A, ViewId(1, "a"))) in effects
    assert heartbeats(effects) == []  # one was sent a moment ago; the next tells the view
    assert SetTimer("heartbeat.early", Milliseconds(10_050)) in effects


def test_the_survivor_installs_its_view_in_the_turn_in_which_the_detector_expires() -> None:
    bench = Bench()
    bench.in_view()
    effects = bench.give(TimerFired("detector.b"), after_ms=SETTINGS.deadtime_ms)
    (installed,) = told(effects)
    assert isinstance(installed, ViewInstalled)
    assert (installed.view.members, installed.lost) == ((A,), ("b",))
    assert installed.detected_at == bench.now
    assert installed.quorum.basis == "two_node"
    assert [heartbeat.view for heartbeat in heartbeats(effects)] == [ViewId(2, "a")]


def test_a_vote_is_sent_when_it_is_on_disk_and_not_before() -> None:
    bench = Bench(DurableState(generation=0, voted=0))
    bench.live()
    bench.beat(view=ViewId(100, "b"))
    proposal = Propose(B, View(101, "b", (A, B)), (0, 100))
    effects = bench.receive(proposal)
    assert [effect.state.voted >= 101 for effect in effects if isinstance(effect, Persist)] == [True]
    assert of(SendDatagram, effects) == []
    effects = bench.sync(effects)
    assert SendDatagram(("b",), Accept(A, ViewId(101, "b"))) in effects


def test_heartbeat_with_the_view_replaces_a_lost_install_message() -> None:
    bench = Bench()
    bench.live()
    bench.beat(view=ViewId(5, "b"))
    bench.receive(Propose(B, View(6, "b", (A, B)), (0, 5)))
    (installed,) = told(bench.beat(view=ViewId(6, "b")))
    assert isinstance(installed, ViewInstalled)
    assert installed.view.number == 6


def test_duplicate_install_messages_install_the_view_once() -> None:
    bench = Bench()
    bench.in_view()
    assert told(bench.receive(Install(B, ViewId(1, "a")))) == []
    assert told(bench.beat(view=ViewId(1, "a"))) == []


def test_an_installation_that_this_node_did_not_vote_for_changes_nothing() -> None:
    bench = Bench()
    bench.in_view()
    assert told(bench.receive(Install(B, ViewId(9, "b")))) == []
    assert bench.node.view == View(1, "a", (A, B))


def test_packets_from_old_incarnations_and_unknown_nodes_are_ignored() -> None:
    bench = Bench()
    bench.live()
    bench.beat(sender=Member("b", 3), hears=())
    view = View(9, "b", (A, B))
    assert bench.receive(Propose(B, view, (0, 0))) == []
    assert bench.receive(Propose(Member("x", 1), View(9, "x", (A, Member("x", 1))), (0, 0))) == []


# pauses


def test_pause_drops_the_view_first_and_starts_a_new_incarnation() -> None:
    bench = Bench()
    bench.in_view()
    effects = bench.give(Paused(Milliseconds(4000)), after_ms=4000)
    assert effects[0] == TellExecutor(ViewState(0, 1))
    assert isinstance(told(effects)[0], ViewLost)
    assert of(SendDatagram, effects) == []
    assert [effect.state.generation for effect in effects if isinstance(effect, Persist)] == [2]

    assert bench.beat(view=ViewId(1, "a")) == []
    assert bench.give(TimerFired("detector.b")) == []
    assert bench.give(ControllerSaid(Transmit((), 1, b"late order"))) == []

    after = bench.sync(effects)
    assert [heartbeat.sender for heartbeat in heartbeats(after)] == [Member("a", 2)]
    assert [heartbeat.hears for heartbeat in heartbeats(after)] == [()]


# controllers


def test_attaching_controller_receives_the_current_state() -> None:
    bench = Bench()
    bench.in_view()
    bench.beat(view=ViewId(1, "a"), controller="restarting")
    (welcome,) = told(bench.give(ChildAttached("crmd", 77)))
    assert isinstance(welcome, Welcome)
    assert (welcome.node, welcome.generation, welcome.nodes) == ("a", 1, ("a", "b"))
    assert welcome.view == View(1, "a", (A, B))
    assert welcome.quorum.quorate
    assert welcome.peers == (("b", "restarting"),)


def test_an_executor_that_attaches_learns_the_view() -> None:
    bench = Bench()
    bench.in_view()
    assert of(TellExecutor, bench.give(ChildAttached("lrmd", 78))) == [TellExecutor(ViewState(1, 1))]


def test_peer_controller_state_changes_are_reported() -> None:
    bench = Bench()
    bench.in_view()
    view = ViewId(1, "a")
    assert told(bench.beat(view=view)) == []
    assert told(bench.beat(view=view, controller="restarting")) == [PeerProcess("b", "restarting")]
    assert told(bench.beat(view=view, controller="restarting")) == []
    assert told(bench.beat(view=view, controller="up")) == [PeerProcess("b", "up")]


def test_controller_state_from_before_a_peer_was_ready_is_not_reported() -> None:
    """It can join only with a controller; that heartbeat is merely older than its vote."""
    bench = Bench()
    bench.in_view()
    assert told(bench.beat(view=ViewId(1, "a"), controller="gone", ready=False)) == []


def test_the_state_of_this_nodes_controller_is_in_its_heartbeats() -> None:
    bench = Bench()
    bench.in_view()
    (heartbeat,) = heartbeats(bench.give(ProcessExited("crmd", 11, "signal KILL"), after_ms=50))
    assert heartbeat.controller == "restarting"


def test_messages_travel_within_the_view() -> None:
    bench = Bench()
    bench.in_view()
    assert of(SendSegment, bench.give(PeerLinkUp(B, 4))) == [SendSegment(B, 4, Resume(0))]
    bench.give(SegmentReceived(B, 4, Resume(0)))
    effects = bench.give(ControllerSaid(Transmit(("b",), 1, b"question")))
    assert [effect.segment.data for effect in effects if isinstance(effect, SendSegment)] == [b"question"]  # type: ignore[union-attr]
    effects = bench.give(SegmentReceived(B, 4, Chunk(1, 1, True, False, 1, b"answer")))
    assert told(effects) == [Delivered(B, 1, b"answer")]


def test_new_incarnation_closes_old_connections() -> None:
    bench = Bench()
    bench.in_view()
    bench.give(PeerLinkUp(B, 4))
    effects = bench.give(Paused(Milliseconds(4000)), after_ms=4000)
    assert [type(effect) for effect in bench.give(PeerLinkUp(B, 5))] == [CloseLink]
    assert [effect.link for effect in bench.sync(effects) if isinstance(effect, CloseLink)] == [4]


# the node list


def test_node_list_is_saved_at_the_first_majority_and_overrides_ha_cf() -> None:
    bench = Bench()
    (persist,) = of(Persist, bench.in_view())
    assert isinstance(persist, Persist)
    assert persist.state.nodes == ("a", "b")

    later = Bench(DurableState(generation=1, voted=16, nodes=("a", "b")), nodes=("a", "b", "c"))
    notes = [effect for effect in later.give(Booted()) if isinstance(effect, Note)]
    assert any("Nodes in ha.cf that have no vote yet: c." in note.text for note in notes)


def test_changed_node_list_applies_if_it_cannot_be_saved() -> None:
    bench = Bench()
    (earlier,) = of(Persist, bench.in_view())
    (persist,) = of(Persist, bench.give(ControllerSaid(NodeList(("a", "b", "c", "d")))))
    bench.give(PersistFailed(persist.token, "the disk is not responding"))
    assert not bench.node.quorum.quorate
    bench.give(Persisted(earlier.token))
    assert not bench.node.quorum.quorate


def test_changed_node_list_applies_once_persisted() -> None:
    bench = Bench()
    bench.sync(bench.in_view())
    effects = bench.give(ControllerSaid(NodeList(("a", "b", "c", "d"))))
    assert bench.node.quorum.expected == 2
    (changed,) = told(bench.sync(effects))
    assert isinstance(changed, QuorumChanged)
    assert (changed.quorum.quorate, changed.quorum.expected) == (False, 4)
    assert bench.give(ControllerSaid(NodeList(("a", "b", "c", "d")))) == []


@pytest.mark.parametrize(
    ("nodes", "sentence"),
    [
        (
            ("a", "b"),
            "The cluster has 2 votes. If a network partition splits it evenly, "
            "both nodes can keep quorum, which causes split brain unless fencing is configured",
        ),
        (
            ("a", "b", "c", "d"),
            "The cluster has 4 votes. If a network partition splits it evenly, neither half has quorum",
        ),
    ],
)
def test_an_even_number_of_votes_is_explained_at_start(nodes: tuple[str, ...], sentence: str) -> None:
    notes = [effect.text for effect in Bench(nodes=nodes).give(Booted()) if isinstance(effect, Note)]
    assert any(sentence in text for text in notes)


def test_two_nodes_of_one_name_are_reported_once() -> None:
    bench = Bench()
    bench.live()
    (note,) = bench.beat(sender=Member("a", 9))
    assert isinstance(note, Note)
    assert (note.level, note.event) == ("error", "node.same_name")
    assert bench.beat(sender=Member("a", 9)) == []
    assert bench.beat(sender=A) == []


# the end


def test_stopping_node_repeats_its_leave_announcement_and_exits() -> None:
    bench = Bench()
    bench.in_view()
    bench.give(StopNodeAsked("an operator"))
    bench.give(ControllerSaid(StopReady()))
    bench.give(ExecutorReported(ExecutorState(empty=True, settled=True)))
    effects = bench.give(ProcessExited("lrmd", 10, "exit code 0"))
    goodbyes = heartbeats(effects)
    for _ in range(10):
        if of(EndHeartbeat, effects):
            break
        effects = bench.give(TimerFired("node.goodbye"), after_ms=50)
        goodbyes += heartbeats(effects)
    assert [(heartbeat.status, heartbeat.view) for heartbeat in goodbyes] == [("leaving", None)] * 5
    assert of(EndHeartbeat, effects) == [EndHeartbeat(0, "this node left the cluster")]


def test_a_leaving_node_votes_for_nothing() -> None:
    bench = Bench()
    bench.in_view()
    bench.give(StopNodeAsked("an operator"))
    bench.give(ControllerSaid(StopReady()))
    bench.give(ExecutorReported(ExecutorState(empty=True, settled=True)))
    bench.give(ProcessExited("lrmd", 10, "exit code 0"))
    assert of(SendDatagram, bench.receive(Propose(B, View(2, "b", (A, B)), (1, 1)))) == []


def test_node_leaving_resources_running_admits_no_uninformed_peer() -> None:
    bench = Bench()
    bench.in_view()
    bench.beat(view=ViewId(1, "a"), hears=(A, C))
    proposed = of(SendDatagram, bench.beat(sender=C, hears=(A, B)))
    assert [each.packet.view.members for each in proposed if isinstance(each.packet, Propose)] == [(A, B, C)]
    bench.give(StopNodeAsked("an operator"))
    effects = bench.give(ControllerSaid(StopReady(("db",), view=1)))
    assert [type(each.packet) for each in of(SendDatagram, effects)] == [Withdraw]
    (answer,) = of(SendDatagram, bench.receive(Propose(C, View(5, "c", (A, B, C)), (1, 1, 0))))
    assert isinstance(answer.packet, Refuse)
    assert answer.packet.reason == "unwilling"
    effects = bench.receive(Propose(B, View(6, "b", (A, B)), (1, 1)))
    (answer,) = of(SendDatagram, [*effects, *bench.sync(effects)])
    assert isinstance(answer.packet, Accept), "members may agree on another view"


@pytest.mark.parametrize(("knows", "goodbyes"), [(1, 1), (0, 0)])
def test_clean_leave_requires_members_to_know_the_resources_left_running(knows: int, goodbyes: int) -> None:
    bench = Bench()
    bench.in_view()
    bench.give(StopNodeAsked("an operator"))
    bench.give(ControllerSaid(StopReady(("db",), view=knows)))
    bench.give(ExecutorReported(ExecutorState(empty=True, settled=True)))
    effects = bench.give(ProcessExited("lrmd", 10, "exit code 0"))
    assert len(heartbeats(effects)) == goodbyes
    assert len(of(EndHeartbeat, effects)) == 1 - goodbyes


def test_the_last_node_that_leaves_something_running_is_not_reset(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ResetPromise, "settle", lambda promise, *_: setattr(promise, "given", True))
    bench = Bench()
    bench.in_view()
    effects = bench.beat(status="leaving")
    while effects := bench.sync(effects):
        pass
    view = bench.node.view
    assert view is not None
    bench.give(StopNodeAsked("an operator"))
    bench.give(ControllerSaid(StopReady(("db",), view=view.number)))
    bench.give(ExecutorReported(ExecutorState(empty=True, settled=True)))
    bench.give(ProcessExited("lrmd", 10, "exit code 0"))
    assert (view.names, bench.node.keeps_watchdog) == (("a",), False)


@pytest.mark.parametrize(("awaited", "cut_off", "kept"), [("vm", True, True), ("vm", False, False), ("", True, False)])
def test_isolated_node_leaving_during_an_incoming_migration_is_reset(monkeypatch, awaited, cut_off, kept) -> None:
    monkeypatch.setattr(ResetPromise, "settle", lambda promise, *_: setattr(promise, "given", True))
    bench = Bench()
    if cut_off:
        bench.live()
    else:
        bench.in_view()
    bench.give(ControllerSaid(StillHere(self_resets=True)))
    bench.give(StopNodeAsked("an operator"))
    bench.give(ControllerSaid(StopReady(awaited=tuple(awaited.split()))))
    bench.give(ExecutorReported(ExecutorState(empty=True, settled=True)))
    bench.give(ProcessExited("lrmd", 10, "exit code 0"))
    assert bench.node.keeps_watchdog == kept


def test_a_reset_reboots_at_once() -> None:
    bench = Bench()
    bench.in_view()
    effects = bench.give(ControllerSaid(Reset("a stop failed")))
    assert effects[-1] == RebootNode("a stop failed")


def test_ha_cf_defines_voters_only_until_the_first_majority() -> None:
    fresh = Bench(nodes=("a", "b", "c"))
    fresh.live()
    fresh.give(Reconfigured(("a", "b", "c", "d", "e")))
    assert fresh.node.quorum.expected == 5
    known = Bench(DurableState(nodes=("a", "b", "c")))
    known.live()
    effects = known.give(Reconfigured(("a", "b", "c", "d")))
    assert known.node.quorum.expected == 3
    assert [effect.event for effect in effects if isinstance(effect, Note)] == ["quorum.unlisted"]
