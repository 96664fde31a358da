"""Connects a node's real quorum state to a real arbiter."""

from __future__ import annotations

from collections.abc import Callable

from heartbeat.events import AskArbiter, Effect
from heartbeat.messages import Member, Quorum, QuorumChanged, View
from heartbeat.packets import Heartbeat
from heartbeat.protocol_timeouts import Timing
from heartbeat.quorum.state import QuorumState
from heartbeat.supervision.events import ToController
from heartbeat.tiebreak.arbiter import Arbiter
from heartbeat.tiebreak.messages import ArbiterAnswer, Ask
from heartbeat.tiebreak.quorum_inputs import Tiebreakers
from heartbeat.views.failure_detector import Detector
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer
from tests.unit.heartbeat.lease_model.processes import Clock, EventLoop, Process

NODES = ("a", "b")


class ArbiterHost:
    """The arbiter, and the nodes that cannot reach it."""

    def __init__(self, loop: EventLoop) -> None:
        self.cut_off: set[str] = set()
        self._loop = loop
        self._arbiter = Arbiter(Member("arbiter", 1), {}, Milliseconds(-60_000))

    def answer(self, ask: Ask) -> ArbiterAnswer | None:
        """Return the reply to a request, or None if the request is lost."""
        if ask.sender.name in self.cut_off:
            return None
        return self._arbiter.handle_request(ask, Milliseconds(self._loop.now))


class Voter:
    """Drives a `QuorumState` as `HeartbeatNode` does."""

    def __init__(
        self,
        me: Member,
        timing: Timing,
        daemon: Process,
        clock: Clock,
        arbiter: ArbiterHost,
        notify: Callable[[Quorum], None],
    ) -> None:
        ties = Tiebreakers(arbiter="arbiter", wait_for_all=daemon.loop.random.random() < 0.5)
        self.state = QuorumState(me.name, NODES, timing, ties, contested=False)
        self._timing = timing
        self._daemon = daemon
        self._clock = clock
        self._arbiter = arbiter
        self._notify = notify
        self._timers: dict[str, Milliseconds] = {}
        self._start_incarnation(me)

    def _start_incarnation(self, me: Member) -> None:
        self._me = me
        self._detector = Detector(self._timing.deadtime_ms, self._timing.warntime_ms)
        self._perform(self.state.start_incarnation(me, self._detector, self._clock.read()))

    def paused(self, me: Member) -> None:
        """Continue as the new incarnation `me`."""
        was_quorate = self.state.result.quorate
        self.state.left_view()
        self.state.end_incarnation()
        if was_quorate:
            self.state.resume(self._timing.resume_ms)
        self._start_incarnation(me)

    def receive(self, heartbeat: Heartbeat) -> None:
        """Process the peer's newest heartbeat."""
        now = self._clock.read()
        self._detector.receive(heartbeat, now)
        self._perform(self.state.on_heartbeat(heartbeat, now))

    def install(self, view: View, still_heard: tuple[str, ...]) -> Quorum:
        """Return the quorum of a new view."""
        now = self._clock.read()
        self.state.installed(view, still_heard, (), now)
        self._perform(self.state.after_installed(still_heard, now))
        return self.state.result

    def _timer_fired(self, timer: SetTimer) -> None:
        if self._timers.get(timer.name) == timer.at:
            del self._timers[timer.name]
            self._perform(self.state.timer(timer.name, self._clock.read()))

    def _answered(self, me: Member, answer: ArbiterAnswer) -> None:
        if me == self._me and me.name not in self._arbiter.cut_off:
            self._perform(self.state.on_arbiter_reply(answer, self._clock.read()))

    def _perform(self, effects: list[Effect]) -> None:
        loop = self._daemon.loop
        for effect in effects:
            match effect:
                case AskArbiter(question):
                    if answer := self._arbiter.answer(question):
                        self._daemon.post(loop.up_to(50), self._answered, self._me, answer)
                case SetTimer(name, at) if self._timers.get(name) != at:
                    self._timers[name] = at
                    self._daemon.post(self._clock.true(at) + 2 - loop.now, self._timer_fired, effect)
                case ToController(QuorumChanged(quorum)):
                    self._notify(quorum)
