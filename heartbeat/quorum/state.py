"""The pure core that derives a node's quorum from votes, the arbiter, ping nodes and fencing results."""

from heartbeat.events import AskArbiter, Effect
from heartbeat.messages import Member, Quorum, QuorumChanged, View
from heartbeat.packets import COUNTS_ON_ARBITER, NO_ARBITER, Heartbeat, view_id
from heartbeat.protocol_timeouts import Timing
from heartbeat.quorum.votes import QuorumCore
from heartbeat.supervision.events import ToController
from heartbeat.tiebreak.arbiter_vote import ArbitersVote
from heartbeat.tiebreak.messages import ArbiterAnswer
from heartbeat.tiebreak.ping_node import PingNode
from heartbeat.tiebreak.quorum_inputs import Evidence, Tiebreakers
from heartbeat.views.failure_detector import Detector
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer

TIMER_PREFIX = "quorum."
ALONE_TIMER = "quorum.alone"
ASK_TIMER = "quorum.ask"
ASK_MS_MAX = 1000
"""The longest interval between requests to the arbiter, whose timeout does not depend on the nodes' settings."""


class QuorumState:
    """Tracks whether the current cluster membership has quorum, and re-evaluates that whenever the members, votes or
    tiebreakers change.
    """

    def __init__(
        self, name: str, nodes: tuple[str, ...], timing: Timing, ties: Tiebreakers, *, contested: bool
    ) -> None:
        """Create the quorum state of the node `name`.

        `contested` comes from the state file. It is true if this node was last running alone in a two-node cluster, at
        a time when its peer may have been fencing it.
        """
        self._name = name
        self._ties = ties
        self._core = QuorumCore(name, nodes, timing.initdead_ms, waits_for_all=ties.wait_for_all, contested=contested)
        self._ask_every_ms = min(ASK_MS_MAX, max(timing.keepalive_ms, (timing.deadtime_ms - timing.warntime_ms) // 3))
        self._vote = ArbitersVote(bool(ties.arbiter), max(3 * self._ask_every_ms, timing.deadtime_ms))
        self._ping_node = PingNode(ties.pings, timing.deadtime_ms)
        self._detector = Detector(timing.deadtime_ms, timing.warntime_ms)
        self._me = Member(name, 0)
        self._began_at = Milliseconds(0)
        self._view: View | None = None
        self._members: frozenset[Member] = frozenset()
        """The members of the last installed view."""
        self._together = 0
        """The latest view that both nodes of a two-node cluster are known to have installed."""
        self._down: tuple[str, ...] = ()
        self._fencing = True
        self._arbiter_told = True
        self._one_sided = False
        self._has_link = True
        self._linked_since = Milliseconds(0)
        self.result = self._core.result(self._began_at, self._began_at)
        """The current quorum state."""

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes that count towards quorum."""
        return self._core.nodes

    def is_contested(self, before: bool) -> bool:
        """Return whether this node is running alone while its peer may be fencing it.

        `before` is the previous value.
        """
        other = self._other()
        if self._view is None or not other:
            return before
        if other in self._view.names or other in self._down:
            return False
        return before or (self.result.quorate and self._fencing)

    # local events

    def start_incarnation(
        self, me: Member, detector: Detector, now: Milliseconds, *, has_moved: bool = False
    ) -> list[Effect]:
        """Reset the quorum state because this node's messaging layer has started or restarted, and start polling the
        arbiter. `has_moved` means that the node's disk comes from another machine.
        """
        self._core.has_moved = has_moved
        self._me, self._detector, self._began_at = me, detector, now
        self._together = 0
        self._vote.start_incarnation()
        self._ping_node.other_reaches = False
        return [SetTimer(ASK_TIMER, Milliseconds(now + self._ask_every_ms))] if self._ties.arbiter else []

    def end_incarnation(self) -> None:
        """Forget the earlier memberships on which two-node quorum decisions are based.

        Call this when the messaging layer restarts, because the peer may meanwhile have continued without this node.
        """
        self._core.start_incarnation()

    def resume(self, wait_ms: int) -> None:
        """See `QuorumCore.resume`."""
        self._core.resume(wait_ms)

    def installed(self, view: View, still_heard: tuple[str, ...], down: tuple[str, ...], now: Milliseconds) -> None:
        """Compute quorum for a new cluster membership. `down` lists the nodes outside it that are known to be down."""
        self._view, self._members, self._down = view, frozenset(view.members), down
        self._core.installed(view, still_heard)
        if (other := self._other()) in view.names and other in self._detector.heard:
            self._vote.record_peer_claim(self._detector.heard[other].arbiter)
        self._meet_quorate()
        self.result = self._evaluate(now)

    def after_installed(self, still_heard: tuple[str, ...], now: Milliseconds) -> list[Effect]:
        """Return the quorum-related actions to carry out once the controller knows about a new membership.

        As needed, they log a warning about missing quorum, send a request to the arbiter, and set the timer after which
        this node may start without its peer.
        """
        effects: list[Effect] = []
        if self._core.is_left_behind and not self.result.quorate and len(self.nodes) == 2:
            others = ", ".join(still_heard or self._core.absent_voters())
            text = (
                f"No quorum: {others} receives no heartbeats from this node and has continued without it. "
                "Check the network and firewall"
            )
            effects.append(Note("warning", "quorum.left_behind", text, {"peer": others}))
        elif self.result.why:
            effects.append(_no_quorum_warning(self.result))
        return [*effects, *self.query_arbiter(now), *self._wait_alone(now)]

    def left_view(self) -> None:
        """Drop quorum because this node is no longer a cluster member."""
        self._view = None
        self._core.left_view()
        self.result = self._core.result(self._began_at, self._began_at)

    def notes(self, configured: tuple[str, ...]) -> list[Effect]:
        """Return the warnings about the voting configuration, which are logged at startup and on reload."""
        effects: list[Effect] = []
        if unlisted := [name for name in configured if name not in self.nodes]:
            text = f"Nodes in ha.cf that have no vote yet: {', '.join(unlisted)}. Run 'crm node add NAME' for each"
            effects.append(Note("warning", "quorum.unlisted", text))
        votes = len(self.nodes)
        if votes % 2 == 0 and not (votes == 2 and self._ties.arbiter):
            fate = (
                ("both nodes can keep quorum, which causes split brain unless fencing is configured")
                if votes == 2
                else "neither half has quorum"
            )
            text = f"The cluster has {votes} votes. If a network partition splits it evenly, {fate}"
            effects.append(Note("notice", "quorum.even", text, {"expected": votes}))
        if self._ties.arbiter and votes != 2:
            text = (
                f"The arbiter {self._ties.arbiter} is not used: it requires exactly two voting nodes, "
                f"but the cluster has {votes}"
            )
            effects.append(Note("warning", "arbiter.needless", text))
        return effects

    # external inputs

    def on_heartbeat(self, heartbeat: Heartbeat, now: Milliseconds) -> list[Effect]:
        """Update the tiebreaker and quorum state from a member's heartbeat."""
        view = self._view
        if view is None or heartbeat.sender not in self._members:
            return []
        if heartbeat.sender.name in self._pair():
            self._vote.record_peer_claim(heartbeat.arbiter)
        if heartbeat.sender.name in self._pair() and heartbeat.view == view_id(view):
            self._together = view.number
            self._ping_node.other_reaches = heartbeat.reaches
            answers = dict(zip(heartbeat.hears, heartbeat.answers, strict=False))
            self._vote.record_peer_mode(heartbeat.arbiter, answers.get(self._me, 0))
        news = self._meet_quorate()
        judged = self.reevaluate(now) if news or self._follows() else []
        return [*self._compare(heartbeat), *judged]

    def _compare(self, heartbeat: Heartbeat) -> list[Effect]:
        """Warn if the peer has no arbiter configured, because the arbiter then has no effect."""
        one_sided = self._vote.configured and heartbeat.arbiter == NO_ARBITER and heartbeat.sender.name == self._other()
        if one_sided == self._one_sided:
            return []
        self._one_sided = one_sided
        if not one_sided:
            return []
        name, other = self._ties.arbiter, heartbeat.sender.name
        text = f"The arbiter {name} has no effect because {other} does not use it. Use the same ha.cf on both nodes"
        return [Note("warning", "arbiter.one_sided", text, {"peer": other})]

    def _follows(self) -> bool:
        """Return whether this node is a non-voting member of a cluster with two voting nodes and an arbiter.

        Such a node takes the arbiter's decision from the voting node in its partition.
        """
        return self._vote.configured and len(self.nodes) == 2 and self._name not in self.nodes

    def _meet_quorate(self) -> bool:
        """End the `wait_for_all` wait if another member already has quorum. Return True if this call ended it."""
        if self._view is None or self._core.is_complete:
            return False
        heard = self._detector.heard
        if any(member.name in heard and heard[member.name].quorate for member in self._view.members):
            self._core.met_complete()
            return True
        return False

    def known_down(self, down: tuple[str, ...], now: Milliseconds) -> list[Effect]:
        """Re-evaluate quorum after a node was fenced or an administrator confirmed that it is down."""
        self._down = down
        return self.reevaluate(now)

    def set_fencing(self, fencing: bool, now: Milliseconds) -> list[Effect]:
        """Record whether fencing is enabled, and re-evaluate quorum if that changed."""
        if fencing == self._fencing:
            return []
        self._fencing = fencing
        return self.reevaluate(now)

    def set_voters(self, nodes: tuple[str, ...], now: Milliseconds) -> list[Effect]:
        """Switch to a new list of the nodes that count towards quorum.

        If the change is committed, the caller must write the list to disk first.
        """
        if not nodes or nodes == self.nodes:
            return []
        self._core.set_voters(nodes)
        note = Note("notice", "quorum.nodes", "The list of voting nodes changed", {"nodes": ",".join(nodes)})
        return [note, *self.reevaluate(now)]

    def set_pings_configured(self, pings: bool) -> None:
        """Record whether ha.cf has a usable ping address."""
        self._ping_node.configured = pings

    def set_reach(self, now: Milliseconds, *, has_link: bool, pings: bool) -> list[Effect]:
        """Record whether a link is open and a ping address is usable. initdead counts from when a link opens."""
        if has_link and not self._has_link:
            self._linked_since = now
        self._has_link = has_link
        self.set_pings_configured(pings)
        return [] if self._view is None else self.reevaluate(now)

    def address_answered(self, asked_at: Milliseconds, now: Milliseconds) -> list[Effect]:
        """Record a reply to the ping that was sent at `asked_at`."""
        self._ping_node.answered(asked_at)
        return [] if self.result.quorate or self._view is None else self.reevaluate(now)

    def timer(self, name: str, now: Milliseconds) -> list[Effect]:
        """Handle the expiry of a `quorum.*` timer."""
        if name == ASK_TIMER:
            return [*self.query_arbiter(now), SetTimer(ASK_TIMER, Milliseconds(now + self._ask_every_ms))]
        return self.reevaluate(now)

    # values advertised in heartbeats

    @property
    def stance(self) -> int:
        """This node's arbiter mode, which states whether it relies on the arbiter's vote for quorum."""
        return self._vote.stance

    @property
    def agreed_stance(self) -> int:
        """A code for whether this node needs the arbiter's vote for quorum.

        After the node switches back to using the arbiter, the old code is returned until the peer has acknowledged the
        switch.
        """
        return self._vote.agreed_stance

    @property
    def needs_answers(self) -> bool:
        """Whether this node's heartbeats must acknowledge those of its peer.

        This is needed when an arbiter is configured.
        """
        return self._vote.configured

    def reaches(self, now: Milliseconds) -> bool:
        """Return whether a ping address replied recently."""
        return self._ping_node.reaches(now)

    def sent(self, sequence: int) -> None:
        """Record that a heartbeat was sent."""
        self._vote.sent(sequence)

    # the arbiter

    def _pair(self) -> tuple[str, ...]:
        """Return the sorted names of the voting nodes if there are exactly two, otherwise an empty tuple."""
        return tuple(sorted(self.nodes)) if len(self.nodes) == 2 else ()

    def _other(self) -> str:
        return next((name for name in self._pair() if name != self._name), "")

    def is_tie_decided(self, peer: str) -> bool:
        """Return whether this node has the arbiter's vote, or would not need it if it lost `peer` now."""
        return peer != self._other() or self._vote.state() in ("given", "needless")

    def query_arbiter(self, now: Milliseconds) -> list[Effect]:
        """Report to the arbiter, and request its vote if the peer is late or absent."""
        pair, view = self._pair(), self._view
        if not self._vote.configured or self._name not in pair or view is None or self._core.may_be_copy:
            return []
        other = self._other()
        alone = other not in view.names and not self._core.is_left_behind
        late = other in view.names and self._detector.is_late(other, now)
        question = self._vote.ask(
            self._me, pair, view.number, self._together, wants=alone or late, down=other in self._down, now=now
        )
        return [AskArbiter(question), *self._log_arbiter_state(now)]

    def on_arbiter_reply(self, answer: ArbiterAnswer, now: Milliseconds) -> list[Effect]:
        """Handle a reply from the arbiter."""
        if self._vote.answer(answer, self._name, now):
            return self.query_arbiter(now)
        return [*self._log_arbiter_state(now), *self.reevaluate(now)]

    def _log_arbiter_state(self, now: Milliseconds) -> list[Effect]:
        answers = not self._vote.is_silent(now)
        if answers == self._arbiter_told:
            return []
        self._arbiter_told = answers
        name = self._ties.arbiter
        if answers:
            return [Note("notice", "arbiter.answers", f"The arbiter {name} is responding again", {"arbiter": name})]
        text = (
            f"The arbiter {name} is not responding. Without it, both nodes can keep quorum if they lose "
            "contact with each other"
        )
        return [Note("warning", "arbiter.silent", text, {"arbiter": name})]

    def is_arbiter_silent(self, now: Milliseconds) -> bool:
        """Return whether an arbiter is configured and does not answer."""
        return self._vote.configured and self._vote.is_silent(now)

    def status(self, now: Milliseconds) -> tuple[tuple[str, str], ...]:
        """Return the line about the arbiter that `heartbeat status` prints."""
        if not self._vote.configured:
            return ()
        words = "answers"
        if self._vote.is_silent(now):
            words = "no answer" + (
                "; both nodes are operating without the arbiter" if self._vote.is_dispensed_with else ""
            )
        elif self._vote.state() == "given":
            words = "answers, and has given its vote to this node"
        return ((f"arbiter {self._ties.arbiter}", words),)

    # evaluation

    def _silent_since(self) -> Milliseconds:
        heard_at = self._detector.last_heard_of(self._core.absent_voters())
        return self._began_at if heard_at is None else max(self._began_at, heard_at)

    def _reached_since(self, now: Milliseconds) -> Milliseconds:
        return max(self._linked_since, self._ping_node.reached_since(now))

    def _evaluate(self, now: Milliseconds) -> Quorum:
        silent_since = self._silent_since()
        vote = self._vote.state()
        if self._follows():
            vote = "given" if any(beat.quorate for beat in self._detector.heard.values()) else "open"
        decided = vote != "needless"
        known = Evidence(
            down=self._down,
            vote=vote,
            arbiter=self._ties.arbiter,
            fencing=self._fencing,
            survivor_reaches=decided or self._ping_node.allows_survivor(silent_since, now),
            starter_reaches=decided or self._ping_node.allows_lone_start(now),
            reached_since=Milliseconds(0) if decided else self._reached_since(now),
            has_link=self._has_link,
            peer_needs_vote=self._follows() or self._vote.agreed_stance == COUNTS_ON_ARBITER,
        )
        return self._core.result(silent_since, now, known)

    def reevaluate(self, now: Milliseconds) -> list[Effect]:
        """Re-evaluate quorum, and report any change to the controller and the log."""
        result = self._evaluate(now)
        if result == self.result:
            return self._wait_alone(now)
        quorate_before, self.result = self.result.quorate, result
        if self._view is None:
            return []
        text = f"This partition is {'quorate' if result.quorate else 'not quorate'} now"
        note = Note(
            "notice",
            "quorum.changed",
            text,
            {"votes": result.votes, "expected": result.expected, "quorate": result.quorate},
        )
        notes = [note] if result.quorate != quorate_before or not result.why else []
        reason = [_no_quorum_warning(result)] if result.why else []
        return [*notes, *reason, ToController(QuorumChanged(result)), *self._wait_alone(now)]

    def _wait_alone(self, now: Milliseconds) -> list[Effect]:
        if not self._core.may_become_alone(self.result):
            return []
        since = max(self._silent_since(), self._reached_since(now))
        at = self._core.alone_at(Milliseconds(since), fencing=self._fencing)
        return [SetTimer(ALONE_TIMER, at)] if at > now else []


def _no_quorum_warning(result: Quorum) -> Note:
    return Note("warning", "quorum.waits", f"No quorum: {result.why}", {"votes": result.votes})
