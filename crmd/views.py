"""What follows when the view, its quorum or a member's controller changes: who hears of it, and in which order."""

from __future__ import annotations

import msgspec

from crmd.dc.outbox import Happened
from crmd.events import ToHeartbeat
from crmd.member.election import Election, Standing
from crmd.member.fence_side import FenceSide
from crmd.member.member_side import MemberSide
from crmd.member.membership import Membership, in_words
from crmd.member.node_side import NodeSide
from crmd.member.shutdown import LOCAL_STOP_TIMER
from crmd.office import Office
from crmd.outbox import Outbox
from crmd.recorded.cib_view import CibView
from crmd.states import Input, State, StateMachine
from heartbeat.messages import PeerState, Quorum, Reset, SelfReset, ViewInstalled, Welcome
from ipc.note import Level
from ipc.units import Milliseconds
from stonith.events import OwnReset


class PeerChanged(msgspec.Struct, frozen=True, tag=True):
    """Effect: the election has heard of a member's controller, now the DC has to."""

    node: str
    state: PeerState


class Views:
    """Owns nothing but the order: what it changes is the membership's."""

    def __init__(
        self,
        outbox: Outbox[Happened | PeerChanged],
        me: str,
        machine: StateMachine,
        membership: Membership,
        election: Election,
        node: NodeSide,
        member: MemberSide,
        cib: CibView,
        fence_side: FenceSide,
        office: Office,
    ) -> None:
        self._outbox = outbox
        self._me = me
        self._machine = machine
        self._membership = membership
        self._election = election
        self._node = node
        self._member = member
        self._cib = cib
        self._fence_side = fence_side
        self._office = office

    def welcomed(self, message: Welcome, now: Milliseconds) -> None:
        """A messaging layer is there, perhaps a new one, and says where things stand."""
        self._cib.voters = message.nodes
        self._membership.welcomed(message)
        self._fence_side.configure(now)
        if message.view is not None:
            # A controller that was killed may have waited until those that were lost have stopped what they run.
            view = ViewInstalled(message.view, message.quorum, message.down, message.lost, message.lost_at)
            self.installed(view, now)
        elif self._membership.view is not None or self._machine.state is State.STARTING:
            self.lost("this node has not joined a view yet", now)

    def installed(self, message: ViewInstalled, now: Milliseconds) -> None:
        """A new view: nodes came, left or were lost. What goes on here is the cluster's matter again."""
        view = message.view
        self._membership.installed(message, now, fencing=self._cib.options().stonith_enabled)
        known = (pair for pair in self._member.deaf if not set(pair) <= set(view.names))
        self._member.deaf = (*(pair for pair in known if set(pair).isdisjoint(message.lost)), *message.deaf)
        self._outbox.note("notice", "view", in_words(message), view=view.number, quorate=message.quorum.quorate)
        self._node.local_stop.cancel()
        self._outbox.cancel(LOCAL_STOP_TIMER)
        self._fence_side.members(view.names, self._membership.lives, now)
        self._tell_own_resets(now)
        self._outbox.put(Happened(Input.VIEW))
        self._reset_if_cut_off(message)

    def _reset_if_cut_off(self, message: ViewInstalled) -> None:
        """`no-quorum-policy=fence`: each member does it to itself, since a part that is cut off may reach no device.

        Not a node that never had quorum, which would be reset at each boot; nor where the others said goodbye, and so
        take over nothing; nor one of two, which may be without quorum only until an arbiter has answered.
        """
        options, quorum = self._cib.options(), message.quorum
        wanted = options.no_quorum_policy == "fence" and options.stonith_enabled and not options.maintenance_mode
        if wanted and self._member.met_quorum and message.lost and not quorum.quorate and quorum.expected > 2:
            self._outbox.put(ToHeartbeat(Reset("this node has lost quorum, and no-quorum-policy is fence")))

    def lost(self, reason: str, now: Milliseconds) -> None:
        """This node is in no view any more; what runs here goes on for a while, as far as that is safe."""
        options = self._cib.options()
        self._out(reason, now)
        if options.no_quorum_policy in ("ignore", "freeze") or options.maintenance_mode:
            return
        # Without fencing the others recover after deadtime, so it must stop at once. With fencing they wait until this
        # node is down, so that a view that comes back soon saves a restart of everything.
        if options.stonith_enabled and (grace_ms := self._membership.settings.deadtime_ms):
            self._outbox.timer(LOCAL_STOP_TIMER, now + grace_ms)
        else:
            self._node.local_stop.begin(reason)

    def messaging_died(self, now: Milliseconds) -> None:
        """Nobody speaks for this node any more: everything here has to stop."""
        reason = "the messaging layer died"
        self._out(reason, now)
        self._node.local_stop.begin(reason)

    def _out(self, reason: str, now: Milliseconds) -> None:
        level: Level = "warning" if self._membership.view is not None else "info"
        self._membership.lost()
        self._tell_own_resets(now)
        self._election.standing = Standing(is_dc=False, served=0)
        self._election.leave()
        self._outbox.note(level, "view.lost", f"this node is in no view: {reason}")
        self._outbox.put(Happened(Input.VIEW_LOST))

    def quorum_changed(self, quorum: Quorum, now: Milliseconds) -> None:
        """The same view has quorum now, or has lost it."""
        self._membership.quorum_changed(quorum, now)
        self._tell_own_resets(now)
        self._member.quorum_changed(quorate=quorum.quorate)
        if self._office.dc is not None:
            self._office.dc.quorum(quorum, self._machine.state, self._office.stop_grace(), now)
            self._office.dc.take_role()

    def own_resets(self, nodes: tuple[SelfReset, ...], now: Milliseconds) -> None:
        """These nodes reset themselves when they are cut off."""
        self._membership.own_resets = nodes
        self._tell_own_resets(now)
        if self._office.dc is not None and nodes:
            self._office.dc.nodes_reset_themselves(now)

    def _tell_own_resets(self, now: Milliseconds) -> None:
        of = self._membership.own_resets
        self._fence_side.own_resets(
            tuple(OwnReset(one.name, one.generation, one.after_ms, self._membership.without(one.name)) for one in of),
            now,
        )

    def emptying(self, nodes: tuple[str, ...], now: Milliseconds) -> None:
        """These nodes left the view and still stop what they ran (`crmd.dc.emptying`)."""
        self._membership.emptying = nodes
        if self._office.dc is not None and nodes and not self._cib.options().stonith_enabled:
            self._office.dc.execution.abort(f"{', '.join(nodes)} must become empty first", now)

    def peer(self, node: str, state: PeerState, now: Milliseconds) -> None:
        """A member's controller came, went away for a moment, or is gone."""
        self._membership.peers[node] = state
        if self._membership.view is None or self._machine.state is State.STOPPING or node == self._me:
            return
        self._election.peer(node, state == "up", now)
        # That may end the election, which comes first: a round that began now would be taken for the one that was won.
        self._outbox.put(PeerChanged(node, state))

    def peer_changed(self, peer: PeerChanged, now: Milliseconds) -> None:
        """Without its controller a DC is none; otherwise it is the DC who has to know."""
        if peer.state != "up" and peer.node == self._member.term.dc:
            reason = f"the controller of the DC {peer.node} is {peer.state}"
            self._outbox.note("notice", "dc.gone", reason, dc=peer.node)
            self._election.next_round(reason, now)
        elif self._office.dc is not None:
            self._office.dc.peer(peer.node, peer.state, self._machine.state, now)
