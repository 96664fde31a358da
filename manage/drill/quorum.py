"""Computes whether the surviving nodes have quorum, with either cluster stack.

The rules for Corosync come from votequorum(5) and corosync-qdevice(8).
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
    """The quorum rules of a cluster. The defaults describe the native stack."""

    two_node: bool = True
    """Whether one node of a two-node cluster has quorum on its own."""
    weights: dict[str, int] = {}
    """The votes of each node that does not have exactly one."""
    expected: int = 0
    """The expected votes, or 0 for the sum of all votes."""
    device: int = 0
    """The votes of the quorum device, which is assumed to vote for the survivors."""
    tie_breakers: tuple[str, ...] = ()
    """The tie-breaker nodes in order of priority.

    In an even split, the first that was a member gives its side quorum.
    """
    shrinks: bool = False
    """Whether `last_man_standing` is set, so that nodes that left earlier no longer count as expected votes."""
    two_node_at_any_size: bool = False
    """See `QuorumSettings.two_node`."""
    device_arbitrates: bool = False
    """See `Timeouts.device_arbitrates`."""

    def has_quorum(self, left: Collection[str], members: Collection[str], voters: Collection[str]) -> bool:
        """Return whether the cluster keeps quorum if only the nodes in `left` survive.

        All other current `members` are assumed to fail at the same time. `voters` lists all nodes that count towards
        quorum, including offline ones.
        """
        has = self.total(left) + self.device
        expected = self.total(members) if self.shrinks else self.expected or self.total(voters) + self.device
        two_node = self.two_node and (len(voters) == TWO_NODES or self.two_node_at_any_size)
        wins_tie = next((name for name in self.tie_breakers if name in members), None) in left
        return is_quorate(has, expected, two_node=two_node, wins_tie=wins_tie)

    def without_device(self, voters: Collection[str]) -> Votes:
        """Return the quorum rules that apply when the quorum device has failed.

        Corosync still includes the device in its expected votes.
        """
        return replace(self, device=0, expected=self.expected or self.total(voters) + self.device)

    def total(self, nodes: Collection[str]) -> int:
        """Return the total votes of the given nodes."""
        return sum(self.weights.get(name, 1) for name in nodes)


def corosync_votes(conf: Section, node_ids: Sequence[tuple[str, int]]) -> Votes:
    """Return the quorum rules and votes that corosync.conf defines, using the running cluster's node names.

    Raises BadConf.
    """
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
