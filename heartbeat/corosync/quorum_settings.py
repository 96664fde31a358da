"""The quorum settings of corosync.conf, interpreted as votequorum does. No other module interprets them. Pure.

Sources: votequorum(5), corosync-qdevice(8), and exec/votequorum.c of Corosync 3.1.7 where those are silent.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import takewhile

from msgspec import Struct

from heartbeat.config.corosync_conf import Section
from heartbeat.config.corosync_nodes import ListedNode, listed, number
from ipc.text.integer_parsing import is_number

PROVIDER = "corosync_votequorum"
EXCLUDE_DEVICE = ("two_node", "auto_tie_breaker", "last_man_standing", "allow_downscale")
"""Corosync does not start with a quorum device and one of these options."""


class DeviceSettings(Struct, frozen=True):
    """The section `quorum.device`, with defaults applied."""

    model: str
    host: str
    votes: int
    timeout_ms: int
    sync_timeout_ms: int


class QuorumSettings(Struct, frozen=True):
    """The effective quorum settings of corosync.conf, after Corosync has applied its defaults and disabled conflicting
    options.
    """

    nodes: tuple[ListedNode, ...]
    expected_votes: int
    """The expected votes, including those of the quorum device."""
    two_node: bool
    """Whether a partition of one or two nodes has quorum. Corosync applies this even if more nodes are listed."""
    wait_for_all: bool
    last_man_standing: bool
    tie_breaker: str
    """`lowest`, `highest`, or node IDs separated by spaces. Empty if `auto_tie_breaker` is not in effect."""
    device: DeviceSettings | None
    startup_errors: tuple[str, ...]
    """Why Corosync would not start. `corosync -t` does not detect these errors, and a reload only logs them."""
    requested: frozenset[str]
    """The options of EXCLUDE_DEVICE that the file enables, whether or not they are in effect."""

    @property
    def device_votes(self) -> int:
        """The votes of the quorum device, or 0."""
        return self.device.votes if self.device else 0

    @property
    def total_votes(self) -> int:
        """The votes of all nodes and the quorum device."""
        return sum(node.votes for node in self.nodes) + self.device_votes

    @property
    def votes_needed(self) -> int:
        """The fewest votes that give quorum without a tie breaker."""
        return 1 if self.two_node else self.expected_votes // 2 + 1

    @property
    def hazard(self) -> str:
        """A warning if these settings let several partitions have quorum at the same time, otherwise "".

        Two-node clusters never get the warning.
        """
        if self.two_node and len(self.nodes) > 2:
            return f"quorum.two_node is set with {len(self.nodes)} nodes, so every partition has quorum (split brain)"
        return ""

    def votes_of(self, names: Collection[str], *, with_device: bool) -> int:
        """Return the total votes of the nodes in `names`.

        If `with_device` is true, include the quorum device's votes.
        """
        return sum(node.votes for node in self.nodes if node.name in names) + self.device_votes * with_device

    def has_quorum(self, names: Collection[str], *, with_device: bool) -> bool:
        """Return whether these nodes keep quorum when they lose all other nodes at once."""
        votes = self.votes_of(names, with_device=with_device)
        winners = tie_breakers(self.tie_breaker, [node.id for node in self.nodes])[:1]
        wins_tie = any(node.id in winners and node.name in names for node in self.nodes)
        return is_quorate(votes, self.expected_votes, two_node=self.two_node, wins_tie=wins_tie)


def is_quorate(votes: int, expected: int, *, two_node: bool, wins_tie: bool) -> bool:
    """Return whether a partition with these votes keeps quorum."""
    return 2 * votes > expected or (two_node and votes > 0) or (wins_tie and 2 * votes == expected)


def tie_breakers(rule: str, members: Collection[int]) -> list[int]:
    """Return the nodes that decide which partition keeps quorum in an even split, highest priority first.

    `rule` is the configured choice of nodes, from `QuorumSettings.tie_breaker`.
    """
    if rule in ("lowest", "highest"):
        return sorted(members, reverse=rule == "highest")
    return [node for node in map(int, rule.split()) if node in members]


def read_quorum(root: Section) -> QuorumSettings:
    """Return the quorum settings of a corosync.conf. Raises BadConf if a value is not a number."""
    nodes = tuple(listed(root))
    node_votes = sum(node.votes for node in nodes)
    options = frozenset(name for name in EXCLUDE_DEVICE if number(root, f"quorum.{name}", 0))
    device = _device(root, node_votes)
    wait_for_all = bool(number(root, "quorum.wait_for_all", "two_node" in options and not device))
    tie_breaker = _tie_breaker(root) if "auto_tie_breaker" in options else ""
    two_node = "two_node" in options and not (tie_breaker or device)
    errors = []
    if tie_breaker and node_votes % 2 and not wait_for_all:
        tie_breaker = ""
        if "last_man_standing" in options:
            errors.append("auto_tie_breaker with last_man_standing needs wait_for_all if the number of votes is odd")
    if device:
        errors += _device_errors(root, nodes, options if tie_breaker else options - {"auto_tie_breaker"}, device)
    # Corosync raises a lower expected_votes as soon as it sees more votes.
    expected = max(number(root, "quorum.expected_votes", 0), node_votes + (device.votes if device else 0))
    shrinks = "last_man_standing" in options and all(node.votes <= 1 for node in nodes)
    return QuorumSettings(nodes, expected, two_node, wait_for_all, shrinks, tie_breaker, device, tuple(errors), options)


def _tie_breaker(root: Section) -> str:
    rule = root.get("quorum.auto_tie_breaker_node", "lowest")
    if rule in ("lowest", "highest"):
        return rule
    return " ".join(takewhile(lambda word: is_number(word) and int(word), rule.split()))


def _device(root: Section, node_votes: int) -> DeviceSettings | None:
    if not (model := root.get("quorum.device.model")):
        return None
    return DeviceSettings(
        model=model,
        host=root.get("quorum.device.net.host"),
        votes=number(root, "quorum.device.votes", max(0, node_votes - 1)),
        timeout_ms=number(root, "quorum.device.timeout", 10_000),
        sync_timeout_ms=number(root, "quorum.device.sync_timeout", 30_000),
    )


def _device_errors(
    root: Section, nodes: Sequence[ListedNode], options: frozenset[str], device: DeviceSettings
) -> Iterator[str]:
    yield from (f"a quorum device cannot be combined with quorum.{name}" for name in sorted(options))
    expected = number(root, "quorum.expected_votes", 0)
    if root.get("quorum.device.votes"):
        if expected and device.votes and expected - device.votes < 2:
            yield "quorum.expected_votes must exceed quorum.device.votes by at least 2"
    elif expected:
        yield "quorum.device.votes is required when quorum.expected_votes is set"
    elif sum(node.votes for node in nodes) != len(nodes):
        yield "quorum.device.votes is required unless every node has one vote"
