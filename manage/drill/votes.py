"""Whether the nodes that are left have quorum, on either engine.

Source of Corosync's rules: votequorum(5) and corosync-qdevice(8).
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from msgspec import Struct
from msgspec.structs import replace

from cib.values.scalars import leading_integer
from heartbeat.config.corosync_conf import Section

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

    def suffice(self, left: Collection[str], members: Collection[str], voters: Collection[str]) -> bool:
        """Whether `left` have quorum when the other `members` are lost at once; `voters` has absent nodes, too."""
        if self.two_node and len(voters) == TWO_NODES:
            return bool(left)
        has = self.of(left) + self.device
        expected = self.of(members) if self.shrinks else self.expected or self.of(voters) + self.device
        if 2 * has == expected:
            return next((name for name in self.tie_breakers if name in members), None) in left
        return 2 * has > expected

    def without_device(self, voters: Collection[str]) -> Votes:
        """Corosync goes on expecting the votes of a quorum device that gives none."""
        return replace(self, device=0, expected=self.expected or self.of(voters) + self.device)

    def of(self, nodes: Collection[str]) -> int:
        """The votes that these have together."""
        return sum(self.weights.get(name, 1) for name in nodes)


def of_corosync(conf: Section, node_ids: Sequence[tuple[str, int]]) -> Votes:
    """What corosync.conf says. `node_ids`: the nodes' names as the running cluster has them."""
    names = {number: name for name, number in node_ids}
    weights = {
        names[number]: _number(node, "quorum_votes", 1)
        for node in conf.below("nodelist.node")
        if (number := _number(node, "nodeid")) in names
    }
    breaks_ties, shrinks = (bool(_number(conf, f"quorum.{key}")) for key in ("auto_tie_breaker", "last_man_standing"))
    has_device = conf.get("quorum.device.model") and not (breaks_ties or shrinks)
    device = _number(conf, "quorum.device.votes", sum(weights.values()) - 1) if has_device else 0
    said = conf.get("quorum.auto_tie_breaker_node", "lowest")
    listed = [int(word) for word in said.split() if word.isdecimal()]
    deciding = listed or sorted(names, reverse=said == "highest")[:1]
    return Votes(
        two_node=bool(_number(conf, "quorum.two_node")) and not (device or breaks_ties),
        weights={name: votes for name, votes in weights.items() if votes != 1},
        expected=_number(conf, "quorum.expected_votes"),
        device=device,
        tie_breakers=tuple(names[number] for number in deciding if breaks_ties and number in names),
        shrinks=shrinks,
    )


def _number(section: Section, path: str, default: int = 0) -> int:
    found = leading_integer(section.get(path))
    return default if found is None else found
