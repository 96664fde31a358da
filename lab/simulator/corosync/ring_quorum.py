"""Computes a ring's quorum as in votequorum(5), with one vote per node and a device that prefers the larger ring."""

from __future__ import annotations

from heartbeat.corosync.events import QuorumSaid
from heartbeat.corosync.quorum_settings import tie_breakers
from lab.simulator.corosync.ring import Corosync, Ring
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.network import Network
from lab.simulator.tiebreakers import ARBITER
from lab.simulator.world import World


def compute_quorum(conf: CorosyncConf, ring: Ring, told: list[Corosync], device_votes: int) -> None:
    """Compute a new ring's quorum from its members' states, and apply it to the members in `told`."""
    states = [each.votequorum for each in ring.members]
    quorate_before = [each for each in states if each.word.quorate]
    nodes = [each.node for each in ring.members]
    expected = max(len(nodes), *(each.expected for each in quorate_before or states))
    tie_breaker = max(quorate_before or states, key=lambda each: each.word.ring).tie_breaker
    is_majority = 2 * (len(nodes) + device_votes) > expected + conf.device_votes
    wins_tie = conf.auto_tie_breaker and 2 * len(nodes) == expected and tie_breaker in nodes
    waits = conf.wait_for_all and not quorate_before and len(nodes) < expected
    quorate = not waits and (is_majority or wins_tie or conf.two_node)
    if is_majority:
        tie_breaker = next(iter(tie_breakers(conf.tie_breaker, nodes)), 0)
    for each in told:
        state = each.votequorum
        state.expected, state.tie_breaker = expected, tie_breaker
        state.publish(QuorumSaid(ring.id, quorate, conf.two_node))


class QuorumDevice:
    """A quorum device that votes for one ring at a time.

    A ring that loses contact keeps the votes until a timeout, and no other ring gets them before that.
    """

    def __init__(self, world: World, network: Network, conf: CorosyncConf) -> None:
        self._world = world
        self._network = network
        self._conf = conf
        self._holder: Ring | None = None
        self._reached_at = 0
        """The time at which the ring that holds the votes last reached the device."""

    def is_undecided(self, ring: Ring) -> bool:
        """Return whether a new ring must wait, because it or the previous vote holder cannot reach the device."""
        holder = self._holder
        if not self._conf.device_votes or holder is None or self._world.now - self._reached_at >= self._timeout_ms:
            return False
        unheard = [each for each in holder.members if each.ring is holder and not self._reaches(each)]
        return bool(unheard) or not self._is_reached(ring)

    def decide(self, ring: Ring) -> int:
        """Return the number of votes that the device grants to a ring."""
        if not self._conf.device_votes or not self._is_reached(ring) or not self._is_enough(ring):
            return 0
        holder = self._holder
        if holder is not None and holder is not ring:
            still = [each for each in holder.members if each.ring is holder]
            if still and self._world.now - self._reached_at < self._timeout_ms:
                reached = all(self._reaches(each) for each in still)
                if not reached or (not holder.is_lost and len(holder.members) >= len(ring.members)):
                    return 0
            self._recount(holder, 0, successor=ring)
        self._holder, self._reached_at = ring, self._world.now
        return self._conf.device_votes

    def poll(self, everybody: list[Corosync]) -> None:
        """Withdraw or grant votes as existing rings lose or regain contact with the device."""
        if not self._conf.device_votes:
            return
        if (holder := self._holder) is not None:
            if self._is_reached(holder):
                self._reached_at = self._world.now
            elif self._world.now - self._reached_at >= self._timeout_ms:
                self._holder = None
                self._recount(holder, 0)
        for ring in dict.fromkeys(each.ring for each in everybody):
            is_calm = ring.troubled_at is None and ring.asked_at is None
            if ring is not self._holder and is_calm and (votes := self.decide(ring)):
                self._recount(ring, votes)

    @property
    def _timeout_ms(self) -> int:
        return self._conf.device_ms * 3 // 4

    def _is_enough(self, ring: Ring) -> bool:
        return 2 * (len(ring.members) + self._conf.device_votes) > len(self._conf.node_ids) + self._conf.device_votes

    def _is_reached(self, ring: Ring) -> bool:
        return any(each.ring is ring and self._reaches(each) for each in ring.members)

    def _reaches(self, corosync: Corosync) -> bool:
        passes = self._network.passes
        return corosync.runs and passes(corosync.name, ARBITER) and passes(ARBITER, corosync.name)

    def _recount(self, ring: Ring, votes: int, successor: Ring | None = None) -> None:
        """Update a ring's quorum for a new number of device votes.

        Members that have moved to the `successor` ring keep the vote without interruption.
        """
        quorate = 2 * (len(ring.members) + votes) > len(self._conf.node_ids) + self._conf.device_votes
        for each in ring.members:
            word = each.votequorum.word
            if word.ring == ring.id and word.quorate != quorate and each.ring is not successor:
                self._world.reached["changes of quorum within a ring"] += 1
                each.votequorum.publish(QuorumSaid(ring.id, quorate))
