"""Whether the nodes that are left have quorum, on either engine.

Source of Corosync's rules: votequorum(5) and corosync-qdevice(8).
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from msgspec import Struct
from msgspec.structs import replace

from heartbeat.config.corosync_conf import Section
from heartbeat.corosync.quorum_settings import is_quorate, read_quorum, tie_breakers
from heartbeat.corosync.timeouts import read_timeouts

TWO_NODES = 2


class Votes(Struct, frozen=True):
    """How they are counted. As it is made: by Pacekeeper's own engine."""

    two_node: bool = True
    """One of two goes on alone."""
    weights: dict[str, int] = {}
    """Of the nodes that do not have one vote."""
    expected: int = 0
    """0: those of all nodes."""
    device: int = 0
    """The votes of a quorum device, which is taken to give them to those who are left."""
    tie_breakers: tuple[str, ...] = ()
    """Of two halves that one has quorum in which the first of these is that was a member."""
    shrinks: bool = False
    """`last_man_standing`: nodes that have been away for a while are not expected."""
    two_node_at_any_size: bool = False
    """See `QuorumSettings.two_node`."""
    device_arbitrates: bool = False
    """See `Timeouts.device_arbitrates`."""

    def suffice(self, left: Collection[str], members: Collection[str], voters: Collection[str]) -> bool:
        """Whether `left` have quorum when the other `members` are lost at once; `voters` has absent nodes, too."""
        has = self.of(left) + self.device
        expected = self.of(members) if self.shrinks else self.expected or self.of(voters) + self.device
        two_node = self.two_node and (len(voters) == TWO_NODES or self.two_node_at_any_size)
        wins_tie = next((name for name in self.tie_breakers if name in members), None) in left
        return is_quorate(has, expected, two_node=two_node, wins_tie=wins_tie)

    def without_device(self, voters: Collection[str]) -> Votes:
        """Corosync goes on expecting the votes of a quorum device that gives none."""
        return replace(self, device=0, expected=self.expected or self.of(voters) + self.device)

    def of(self, nodes: Collection[str]) -> int:
        """The votes that these have together."""
        return sum(self.weights.get(name, 1) for name in nodes)


def of_corosync(conf: Section, node_ids: Sequence[tuple[str, int]]) -> Votes:
    """Return the votes of a corosync.conf, under the node names of the running cluster. Raises BadConf."""
    names = {number: name for name, number in node_ids}
    quorum = read_quorum(conf)
    return Votes(
        two_node=quorum.two_node,
        weights={names[node.id]: node.votes for node in quorum.nodes if node.id in names and node.votes != 1},
        expected=quorum.expected_votes,
        device=quorum.device_votes,
        tie_breakers=tuple(names[number] for number in tie_breakers(quorum.tie_breaker, names)),
        shrinks=quorum.last_man_standing,
        two_node_at_any_size=True,
        device_arbitrates=read_timeouts(conf).device_arbitrates(quorum),
    )
