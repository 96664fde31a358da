"""Checks replica-agreement and durability: replicas match, versions increase, and acknowledged changes survive."""

from __future__ import annotations

from typing import NamedTuple

from heartbeat.packets import ViewId, view_id
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.checks.membership import MembershipWatch
from lab.simulator.inspection import MachineView
from lab.simulator.scenario import Scenario
from lab.simulator.world import World

Version = tuple[int, int, int]

BEHIND_MS = 6_000
"""The time within which a failed disk write must be retried."""


class Acknowledged(NamedTuple):
    """The time of a change's acknowledgement, and the number of copies that it reported."""

    at_ms: int
    kept_on: int


class CibWatch(Watch):
    """Checks every replica's versions and every acknowledgement that a client receives."""

    def __init__(self, world: World, scenario: Scenario, membership: MembershipWatch) -> None:
        super().__init__(world, scenario)
        self._membership = membership
        self._digests: dict[tuple[ViewId, int, str, Version], dict[str, str]] = {}
        self._versions: dict[str, Version] = {}
        self._acknowledged: dict[str, Acknowledged] = {}
        self._kept_aside: list[bytes] = []
        self._behind_since: dict[str, int] = {}
        """The nodes whose disk lacks the configuration that their controller has."""

    # Replica agreement

    def digest(self, node: str, dc: str, election: int, version: Version, digest: str) -> None:
        """Check that all replicas in one DC's term have the same digest for this version.

        Different terms are not compared. An isolated DC may keep creating versions, but they are never acknowledged.
        """
        view = self._membership.view_of(node)
        if view is None or not dc:
            return
        digests = self._digests.setdefault((view_id(view), election, dc, version), {})
        digests[node] = digest
        for other, known in digests.items():
            if known != digest:
                self.fail(
                    Invariant.REPLICA_AGREEMENT, f"version {version} in {view} differs between {other} and {node}"
                )

    def version(self, node: str, version: Version, *, replaced: bool) -> None:
        """Check that a replica's version decreases only when a join replaces its CIB."""
        before = self._versions.get(node)
        if before is not None and version < before and not replaced:
            self.fail(Invariant.REPLICA_AGREEMENT, f"{node}: version {version} after {before} without a replacement")
        self._versions[node] = version

    def forget(self, node: str) -> None:
        """Discard the state of a dead controller. Its successor starts from the version on disk."""
        self._versions.pop(node, None)
        self._behind_since.pop(node, None)
        for digests in self._digests.values():
            digests.pop(node, None)

    # Durability

    def acknowledged(self, mark: str, kept_on: int, disks: int, *, all_served: bool) -> None:
        """Check a change that was acknowledged with `kept_on` copies and is really on `disks` disks.

        A majority is required. With two nodes or Corosync, half is enough, unless all nodes followed one DC throughout
        the request (`all_served`).
        """
        nodes = len(self.scenario.nodes)
        is_half = 2 * kept_on == nodes and (nodes == 2 or self.scenario.corosync is not None) and not all_served
        if 2 * kept_on <= nodes and not is_half:
            self.fail(Invariant.DURABILITY, f"{mark} was acknowledged with copies on only {kept_on} of {nodes} nodes")
        if disks < kept_on or not kept_on:
            self.fail(
                Invariant.DURABILITY, f"{mark} was acknowledged with copies on {kept_on} nodes, but is on {disks} disks"
            )
        self._acknowledged[mark] = Acknowledged(self.world.now, kept_on)
        self.world.reached["acknowledged changes"] += 1

    def forced(self, name: str, lacking: list[str]) -> None:
        """Check that a change forced in a minority reached all its members' disks, so that `lacking` is empty."""
        if lacking:
            self.fail(
                Invariant.DURABILITY,
                f"{name} is acknowledged in a minority, but is not on the disk of {', '.join(lacking)}",
            )
        self.world.reached["forced changes"] += 1

    def check_disk(self, machine: MachineView) -> None:
        """Check that a controller keeps trying to store its configuration, even if no client is waiting."""
        controller, point, now = machine.controller, machine.disk.cib[1], self.world.now
        if controller is None or controller.stalled or point is None:
            return
        document = controller.core.document
        if point.version.configuration == document.version.configuration:
            self._behind_since.pop(machine.name, None)
        elif now - max(self._behind_since.setdefault(machine.name, now), controller.store_until) > BEHIND_MS:
            self.fail(
                Invariant.DURABILITY,
                f"{machine.name} has version {document.version} in memory and {point.version} on disk, but "
                "is not saving it",
            )

    def kept_aside(self, document: bytes) -> None:
        """Record a diverged CIB that a node has saved as a conflicting copy."""
        self._kept_aside.append(document)

    def agreed(self, node: str, marks: set[str], view_names: tuple[str, ...]) -> None:
        """Check that a DC with a majority has every acknowledged change.

        Any two majorities share a member. Without fencing, the nodes of a partitioned two-node cluster may diverge, and
        the changes of one side must then be in a conflicting copy.
        """
        everybody = len(view_names) == len(self.scenario.nodes)
        majority = 2 * len(view_names) > len(self.scenario.nodes)
        if not (majority and (everybody or len(self.scenario.nodes) > 2)):
            return
        for mark, acknowledged in self._acknowledged.items():
            if mark in marks or self._may_be_aside(mark, acknowledged):
                continue
            self.fail(
                Invariant.DURABILITY,
                f"{mark}, acknowledged at {acknowledged.at_ms / 1000:.3f} s with copies on "
                f"{acknowledged.kept_on} nodes, is missing from the CIB of {node} (members: {view_names})",
            )

    def _may_be_aside(self, mark: str, acknowledged: Acknowledged) -> bool:
        conf = self.scenario.corosync
        if 2 * acknowledged.kept_on > len(self.scenario.nodes) or (conf is not None and not conf.two_node):
            return False
        return not self.is_fenced_pair and self.is_kept_aside(mark)

    @property
    def is_fenced_pair(self) -> bool:
        """Whether the cluster has two nodes and fencing, so that even a change that one node acknowledges must last."""
        return self.scenario.fencing and len(self.scenario.nodes) == 2

    def is_kept_aside(self, mark: str) -> bool:
        """Return whether any conflicting copy of the CIB contains an element with this id."""
        return any(f'"{mark}"'.encode() in document for document in self._kept_aside)
