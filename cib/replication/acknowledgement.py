"""Decides when a configuration change is on enough disks to be acknowledged.

Normally, nodes with a majority of all votes must store the change. Every member of the view must store it if quorum
comes from two_node or from a node that started alone, or if the operator forces a write without a majority.

While a voter is being added or removed, majorities of both the old and the new voter list are required. Two disjoint
majorities can therefore never both acknowledge changes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection

import msgspec

from cib.replica_messages import Settled
from cib.replication.events import RoleChanged
from cib.values.version import ConfigurationVersion


class Pending(msgspec.Struct, frozen=True):
    """A configuration change that is not yet on enough disks to be acknowledged."""

    settled: Settled
    version: ConfigurationVersion
    forced: bool
    """Whether the operator forced the write, which allows it without quorum."""


class Acknowledgements:
    """Tracks which configuration version each member has on disk, and which CIB writes must reach more disks before the
    DC acknowledges them.

    Each newly elected DC starts with a new instance.
    """

    def __init__(self) -> None:
        self._kept: dict[str, ConfigurationVersion] = {}
        self._refused: dict[str, str] = {}
        self._pending: list[Pending] = []

    @property
    def is_waiting(self) -> bool:
        """Whether any write awaits acknowledgement."""
        return bool(self._pending)

    @property
    def is_begun(self) -> bool:
        """Whether at least one node has written the oldest unacknowledged change to its disk."""
        oldest = min((pending.version for pending in self._pending), default=None)
        return oldest is not None and any(kept >= oldest for kept in self._kept.values())

    @property
    def has_disk_failures(self) -> bool:
        """Whether any member has reported a disk failure."""
        return bool(self._refused)

    def wait(self, settled: Settled, *, forced: bool) -> None:
        """Queue a write for acknowledgement once its version is on enough disks."""
        if all(pending.settled.id != settled.id for pending in self._pending):
            self._pending.append(Pending(settled, settled.version.configuration, forced))

    def record_stored(self, node: str, version: ConfigurationVersion) -> None:
        """Record that a node has stored this version, which includes all earlier ones."""
        self._kept[node] = max(version, self._kept.get(node, version))
        self._refused.pop(node, None)

    def clear_stored(self) -> None:
        """Discard the DC's record of which configuration version each node has on disk.

        Call this when configuration changes become allowed, for example on gaining quorum. The DC then announces its
        CIB again, and only the nodes' new replies count towards acknowledging a write.
        """
        self._kept.clear()

    def record_disk_failure(self, node: str, reason: str) -> None:
        """Record that a node cannot write to its disk."""
        self._refused[node] = reason

    def holders(self, version: ConfigurationVersion) -> set[str]:
        """Return the nodes that have this version or a later one on disk."""
        return {node for node, kept in self._kept.items() if kept >= version}

    def is_durable(self, version: ConfigurationVersion, role: RoleChanged, listed: Collection[str]) -> bool:
        """Return whether enough nodes have the version on disk.

        `listed` names the voting nodes configured in the CIB.
        """
        return is_write_quorum(self.holders(version), role, listed)

    def obstacle(self, role: RoleChanged, listed: Collection[str]) -> str:
        """Return the reason why too few nodes can store a change, or an empty string if enough can."""
        able = set(role.members) - set(self._refused)
        if is_write_quorum(able, role, listed):
            return ""
        needed, among = _lacking(able, role, listed)
        missing = [f"{node} ({self._refused.get(node, 'not in this partition')})" for node in among - able]
        return (
            f"{needed} of the nodes {', '.join(sorted(among))} must store the change, but these cannot: "
            f"{', '.join(sorted(missing))}"
        )

    def pop_durable(self, role: RoleChanged, listed: Collection[str]) -> list[Pending]:
        """Remove and return the changes that can be acknowledged, oldest first."""
        # A partition that may not write cannot guarantee durability, even for a change that it accepted earlier. It
        # acknowledges only forced writes.
        answerable = [pending for pending in self._pending if pending.forced or role.config_writes]
        done = [pending for pending in answerable if self._is_answered(pending, role, listed)]
        self._pending = [pending for pending in self._pending if pending not in done]
        return done

    def _is_answered(self, pending: Pending, role: RoleChanged, listed: Collection[str]) -> bool:
        holders = self.holders(pending.version)
        if is_write_quorum(holders, role, listed):
            return True
        # Without a majority, a forced write is acknowledged once all members have it. The reply states their number.
        return pending.forced and bool(self.obstacle(role, listed)) and holders >= set(role.members)

    def pop_all(self) -> list[Pending]:
        """Remove and return all unacknowledged configuration changes.

        Call this when they can no longer be stored on enough nodes.
        """
        pending, self._pending = self._pending, []
        return pending


def is_write_quorum(holders: set[str], role: RoleChanged, listed: Collection[str]) -> bool:
    """Return whether a change is durable once the nodes in `holders` have stored it."""
    if not role.majority:
        return holders >= set(role.members)
    return all(_majority(holders, votes) for votes in electorates(role.votes, listed))


def electorates(votes: Collection[str], listed: Collection[str]) -> list[set[str]]:
    """Return one or two sets of nodes. A configuration change is durable once a majority of each set has stored it.

    The first set is `votes`, the nodes that have a quorum vote now. The second is `listed`, the voting nodes configured
    in the CIB. It is included only if it differs from `votes` by exactly one node, because nodes are added and removed
    one at a time. A larger difference means that the CIB's node list is incomplete or was written for other nodes.
    """
    in_force, wanted = set(votes), set(listed)
    if wanted and len(in_force ^ wanted) == 1:
        return [in_force, wanted]
    return [in_force]


def _lacking(able: set[str], role: RoleChanged, listed: Collection[str]) -> tuple[int, set[str]]:
    """Return the storage requirement that the nodes in `able` fail to meet.

    The result (N, nodes) means that N of those nodes must write a configuration change to disk.
    """
    if not role.majority:
        return len(role.members), set(role.members)
    among = next(votes for votes in electorates(role.votes, listed) if not _majority(able, votes))
    return len(among) // 2 + 1, among


def _majority(holders: set[str], votes: set[str]) -> bool:
    return 2 * len(holders & votes) > len(votes)


def vote_change_problem(before: Collection[str], after: Collection[str], votes: Collection[str]) -> str:
    """Return the reason why a change to the CIB's node list is not allowed, or an empty string.

    A change may give a quorum vote to, or take it from, only one node. It must take effect before the next such change.
    Adding entries for nodes that already have a vote is not limited.

    A node may not get a second entry, because the scheduler would fence the node as one that has never been seen.
    """
    old, new, in_force = set(before), set(after), set(votes)
    if len(after) > len(new) and (repeated := Counter(after) - Counter(new) - (Counter(before) - Counter(old))):
        return f"the configuration would have more than one node named '{min(repeated)}'. Modify the existing entry"
    if old == new:
        return ""
    changed = sorted((new - in_force) | ((in_force & old) - new))
    if len(changed) <= 1:
        return ""
    return (
        "only one voting node can be added or removed at a time, but this change affects "
        f"{', '.join(changed)}. Add or remove the nodes in separate steps"
    )
