"""Simulates Corosync's rings and total message order as clients observe them, without modelling packets.

A ring delivers messages while all its members are running and connected. Otherwise it stalls and is abandoned after the
`token` timeout. The connected nodes then form a new ring, immediately if no member is missing and otherwise after the
`consensus` timeout. Nodes that enter the next ring together have delivered the same messages. A node that splits off
may have delivered more or fewer.
"""

from __future__ import annotations

from heartbeat.corosync.messages import Process, RingId
from lab.simulator.corosync.ring import Corosync, CorosyncHost, Ring
from lab.simulator.corosync.ring_quorum import QuorumDevice, compute_quorum
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.network import Network
from lab.simulator.world import World

POLL_MS = 50
SAME_PID = 1000
SEQUENCE_STEP = 4
RESENDS_IN_TOKEN = 4
MERGE_CHANCE = 0.3
"""The probability per poll that two connected rings discover each other."""


class Totem:
    """The ring protocol among all Corosync instances of a cluster."""

    def __init__(self, world: World, network: Network, nodes: tuple[str, ...], conf: CorosyncConf) -> None:
        self.world = world
        self.ids = dict(zip(nodes, conf.node_ids, strict=True))
        self.running: dict[str, Corosync] = {}
        self.ghosts_due = 0
        """The number of upcoming rings that get a stale process group member."""
        self.is_hasty = False
        """Whether rings are often abandoned before all members have notified their clients."""
        self.device = QuorumDevice(world, network, conf)
        self._network = network
        self._conf = conf
        self._sequences = dict.fromkeys(nodes, 0)
        """The ring sequence number that each node stores on disk."""
        world.after(POLL_MS, self._poll)

    def start(self, name: str, host: CorosyncHost) -> Corosync:
        """Start a Corosync instance in a single-node ring."""
        corosync = self.running[name] = Corosync(self, name, host)
        self._form([corosync], may_fail=False)
        return corosync

    def leave(self, corosync: Corosync) -> None:
        """Announce an instance's clean shutdown, so that its ring re-forms without waiting."""
        ring = corosync.ring
        if self._is_whole(ring):
            ring.is_lost, ring.waits = True, False

    def lose_ring(self, corosync: Corosync) -> None:
        """Abandon an instance's ring although no member has failed."""
        corosync.ring.is_lost = True

    def _reach(self, one: Corosync, other: Corosync) -> bool:
        passes = self._network.passes
        return passes(one.name, other.name) and passes(other.name, one.name)

    def _is_whole(self, ring: Ring) -> bool:
        members = ring.members
        if ring.is_lost or not all(each.runs for each in members):
            return False
        return not self._network.has_cuts or all(self._reach(one, other) for one in members for other in members)

    # Message ordering

    def await_token(self, sender: Corosync) -> None:
        """Schedule the token's arrival at an instance that has messages to send."""
        if not sender.has_turn and sender.outbox and sender.ring.asked_at is None:
            sender.has_turn = True
            ring, delay = sender.ring, self._delay()
            self.world.after(min(delay, self._conf.token_ms), lambda: self._token_comes(sender, ring, delay))

    def _delay(self) -> int:
        world, weather = self.world, self._network.weather
        delay = world.delay(*weather.delay_ms)
        while weather.loss and world.chance(weather.loss):
            delay += self._conf.token_ms // RESENDS_IN_TOKEN
        return delay

    def _token_comes(self, sender: Corosync, ring: Ring, delay: int) -> None:
        sender.has_turn = False
        if sender.ring is not ring:
            self.await_token(sender)
            return
        ring.is_lost = ring.is_lost or delay >= self._conf.token_ms
        if not self._is_whole(ring):
            ring.is_stuck = ring.is_stuck or ring.is_lost or not sender.runs or self.world.chance(0.5)
        if ring.is_stuck:
            return
        ring.order += [(sender, sent) for sent in sender.outbox]
        sender.outbox.clear()
        for member in ring.members:
            self._spread(ring, sender, member, len(ring.order))

    def _spread(self, ring: Ring, sender: Corosync, member: Corosync, upto: int) -> None:
        def arrive() -> None:
            if member.ring is ring and member.runs and not ring.is_lost:
                unseen = ring.order[member.delivered : upto]
                if all(self._network.passes(each.name, member.name) for each, _ in unseen):
                    member.deliver(upto)

        self.world.after(0 if member is sender else self._delay(), arrive)

    # -- rings -----------------------------------------------------------------------------------------------------

    def _poll(self) -> None:
        self.world.after(POLL_MS, self._poll)
        self.running = {name: each for name, each in self.running.items() if each.host.alive}
        everybody = list(self.running.values())
        rings = list(dict.fromkeys(each.ring for each in everybody))
        for ring in rings:
            self._poll_ring(ring)
        if len(rings) > 1 or (rings and rings[0].is_lost):
            for corosync in self.world.rng.sample(everybody, len(everybody)):
                if corosync.runs and corosync.ring in rings:
                    self._seek(corosync, [each for each in everybody if each.runs and each.ring in rings])
        self.device.poll(everybody)
        for corosync in everybody:
            if corosync.runs:
                corosync.group.try_again()
                if self._conf.last_man_standing and corosync.ring.troubled_at is None:
                    corosync.votequorum.window_may_end(len(corosync.ring.members), self._conf)

    def _poll_ring(self, ring: Ring) -> None:
        now = self.world.now
        if not self._is_whole(ring):
            ring.troubled_at = now if ring.troubled_at is None else ring.troubled_at
            ring.is_lost = ring.is_lost or now - ring.troubled_at >= self._conf.token_ms - POLL_MS
            return
        was_troubled, ring.troubled_at, ring.is_stuck = ring.troubled_at is not None or ring.is_stuck, None, False
        if ring.asked_at is not None and (
            not self.device.is_undecided(ring) or now - ring.asked_at >= self._conf.device_ms - 2 * POLL_MS
        ):
            ring.asked_at = None
            compute_quorum(self._conf, ring, ring.members, self.device.decide(ring))
        for member in ring.members:
            if was_troubled or not self._network.weather.loss:
                member.deliver(len(ring.order))
            self.await_token(member)

    def _seek(self, seeker: Corosync, free: list[Corosync]) -> None:
        ring, now = seeker.ring, self.world.now
        company = self._connected_set(seeker, free)
        if not ring.is_lost:
            if all(each.ring is ring for each in company) or not self.world.chance(MERGE_CHANCE):
                return
            ring.is_lost = ring.troubled_at is not None  # A message from another ring ends the wait for the token.
            if ring.is_lost:
                return
        elif seeker.seeks_since is None:
            seeker.seeks_since = now
        there = {each.name for each in company}
        for each in company:
            missing = each.ring.waits and any(other.name not in there for other in each.ring.members)
            waited = each.seeks_since is not None and now - each.seeks_since >= self._conf.consensus_ms - 2 * POLL_MS
            if missing and not waited and (each is seeker or not ring.is_lost):
                return
        self._form(company, may_fail=True)

    def _connected_set(self, seeker: Corosync, free: list[Corosync]) -> list[Corosync]:
        """Return a fully connected set of instances, preferring the seeker's ring. A working ring is never split."""
        company: list[Corosync] = []
        for other in sorted(free, key=lambda each: (each is not seeker, each.ring is not seeker.ring)):
            coming = other.ring.members if self._is_whole(other.ring) else [other]
            if other not in company and all(self._reach(one, each) for one in company for each in coming):
                company += coming
        return sorted(company, key=lambda each: each.node)

    def _form(self, members: list[Corosync], *, may_fail: bool) -> None:
        world = self.world
        sequence = max(self._sequences[each.name] for each in members) + SEQUENCE_STEP
        ring = Ring(RingId(sequence, members[0].node), members)
        together = {each: [other for other in members if other.ring is each.ring] for each in members}
        for each in members:
            self._recover(each, together[each])
        for each in members:
            each.ring.is_lost = True
            each.ring, each.delivered, each.seeks_since = ring, 0, None
            self._sequences[each.name] = sequence
        ring.is_lost = may_fail and len(members) > 1 and world.chance(0.5 if self.is_hasty else 0.05)
        told = [each for each in members if not ring.is_lost or world.chance(0.4)]
        world.trace("corosync", f"ring {sequence} of {_names(members)}; told: {_names(told)}")
        world.reached["rings that were given up half-way" if ring.is_lost else "rings"] += 1
        nodes = tuple(each.node for each in members)
        there = {process for each in members for process in each.group.own}
        ghost = self._ghost(nodes) if may_fail else ()
        if may_fail and self.device.is_undecided(ring):
            ring.asked_at = world.now
            world.reached["rings that waited for the device"] += 1
        else:
            compute_quorum(self._conf, ring, told, self.device.decide(ring))
        for each in told:
            each.group.synchronize(ring.id, nodes, {other.node for other in together[each]}, there, ghost)
            self.await_token(each)

    def _recover(self, corosync: Corosync, together: list[Corosync]) -> None:
        """Deliver the old ring's remaining messages that any instance in `together` has delivered or sent."""
        order = corosync.ring.order
        upto = max(each.delivered for each in together)
        rest = order[corosync.delivered : upto] + [each for each in order[upto:] if each[0] in together]
        for sender, sent in rest:
            corosync.group.deliver(sender.node, sent, later=True)
        if len(rest) < len(order) - corosync.delivered:
            self.world.reached["messages that a part of a ring missed"] += 1
        if corosync.outbox:
            self.world.reached["messages sent in a later ring"] += 1

    def _ghost(self, nodes: tuple[int, ...]) -> tuple[Process, ...]:
        """Return a stale group member if one is due, as if its node had joined and left during ring formation."""
        if not self.ghosts_due:
            return ()
        self.ghosts_due -= 1
        absent = [node for node in self.ids.values() if node not in nodes]
        node = self.world.rng.choice(absent if absent and self.world.chance(0.7) else nodes)
        self.world.trace("corosync", f"a ghost of node {node} is in the group")
        self.world.reached["ghosts"] += 1
        return (Process(node, SAME_PID if self._conf.same_pids and node in absent else -self.world.now),)


def _names(members: list[Corosync]) -> str:
    return " ".join(each.name for each in members) or "nobody"
