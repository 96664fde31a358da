"""The inviting node's side of the join protocol for a new member."""

from __future__ import annotations

import os
import time
from collections.abc import Callable

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.joining.connection import JoinConnection
from manage.nodes.joining.link_check import MARKER_BYTES, PathTest, headers_bytes
from manage.nodes.joining.link_check_sockets import PathEnds, Probes
from manage.nodes.joining.member_admission import MemberAdmission
from manage.nodes.joining.messages import (
    Admitted,
    Busy,
    Joined,
    Knock,
    LetIn,
    LinkOffer,
    Machine,
    PathsTried,
    Running,
    TryPaths,
)
from manage.procedures.cluster_lock import ClusterLock, sleep_before_retry

NEXT_S = 600.0
"""The timeout between two messages. It is long because the user may have to answer a prompt."""
MEMBER_S = 90.0
"""How long a started node may take to become a member."""
_POLL_S = 0.2


class JoinSession:
    """One join attempt by a machine that has presented a valid token."""

    def __init__(
        self,
        cluster: MemberAdmission,
        visitor: JoinConnection,
        machine: Machine,
        admit: Callable[[], None],
        lock: ClusterLock,
    ) -> None:
        """Create the inviting node's handler for one join attempt.

        The callback `admit` runs just before the members are told about the new node.
        """
        self._cluster = cluster
        self._visitor = visitor
        self._machine = machine
        self._admit = admit
        self._lock = lock
        self._admitted = False
        self._standby = False
        self._enlisted = False
        """Whether this join added a new node name, which must be removed again if the join fails."""
        self.is_member = False

    def run(self) -> None:
        """Handle the machine's requests until it is a member. Raises Failure, ClientError, OSError and ValueError."""
        self._wait_for_lock()
        marker = os.urandom(MARKER_BYTES)
        welcome = self._cluster.welcome(self._machine, marker)
        self._visitor.answer(welcome)
        while not self.is_member:
            match self._visitor.receive(NEXT_S):
                case TryPaths(addresses):
                    self._visitor.answer(self._try_paths(welcome.links, addresses, marker))
                case LetIn(addresses, replaces, force, standby):
                    if welcome.replaceable and not replaces:
                        raise Failure(
                            exit_codes.EXISTS,
                            f"node {self._machine.name} already exists, and its replacement was not confirmed",
                        )
                    links = list(zip(welcome.links, addresses, strict=True))
                    self._standby = standby
                    self._let_in(links, is_new=not welcome.replaceable, force=force)
                case Running():
                    self._wait_for_member()
                case _:
                    raise ValueError("unexpected second Knock message")

    def _wait_for_lock(self) -> None:
        """Wait for the cluster-wide lock that lets only one node join at a time.

        The lock must be held before the list of members and ports (`Welcome`) is sent to the new node, because another
        join would make that list outdated.
        """
        while holder := self._lock.try_acquire():
            sleep_before_retry()
            self._visitor.answer(Busy(holder))
            if not isinstance(self._visitor.receive(NEXT_S), Knock):
                raise ValueError("expected another Knock message")

    def _try_paths(self, links: tuple[LinkOffer, ...], addresses: tuple[str, ...], marker: bytes) -> PathsTried:
        ends = [
            ends_of(link, link.device, link.address, address) for link, address in zip(links, addresses, strict=True)
        ]
        with Probes(ends, listens=False) as probes:
            headers = [headers_bytes(link.address) for link in links]
            return PathsTried(probes.run(PathTest(marker, 0, [link.mtu for link in links], headers)))

    def _let_in(self, links: list[tuple[LinkOffer, str]], *, is_new: bool, force: bool) -> None:
        name = self._machine.name
        # The user may have waited at a prompt. If the lock was broken meanwhile, the `Welcome` may be outdated.
        self._lock.verify()
        # Run the trial first, so that a rejected join does not confirm the fencing of the node that it would replace.
        self._cluster.enlist(name, links, force=force, trial=True)
        if not is_new:
            self._cluster.bury(name)
            if self._standby:
                self._cluster.put_in_standby(name)
        self._admit()
        # Set before the change, so that `end` also undoes a change that reached only some members. A replaced node was
        # listed before the join, and stays listed.
        self._admitted, self._enlisted = True, is_new
        self._cluster.enlist(name, links, force=force)
        # Read the files only now, so that the new node's copy lists the node itself.
        self._visitor.answer(Admitted(self._cluster.files()))

    def _wait_for_member(self) -> None:
        name = self._machine.name
        if not self._admitted:
            raise Failure(
                exit_codes.PROTOCOL,
                "the joining node reported that it had started, but it has not been admitted to the cluster yet",
            )
        until = time.monotonic() + MEMBER_S
        while not self._cluster.is_member(name):
            if time.monotonic() > until:
                raise Failure(exit_codes.TIMEOUT, f"{name} has not become a member within {MEMBER_S:.0f} s")
            if self._visitor.has_left(_POLL_S):
                raise ConnectionError("the joining node closed the connection")
        # The vote comes last. A voter that never starts would raise the quorum threshold, and could cost the quorum.
        self._cluster.give_vote(name, self._standby)
        self.is_member = True
        self._visitor.answer(Joined())

    def end(self) -> None:
        """Undo the join if it did not complete, then release the membership lock. Raises Failure and ClientError."""
        try:
            if self.is_member:
                # The next holder of the lock could not change any file until the new member has joined the DC.
                self._cluster.settled_members()
            elif self._enlisted:
                self._cluster.strike(self._machine.name)
        finally:
            self._lock.release()


def ends_of(link: LinkOffer, device: str, own: str, other: str) -> PathEnds:
    """Return the local and remote endpoints of a cluster link, where `own` is the local address and `other` is the
    peer's.
    """
    of_inviting = link.trial_port or link.port
    port, other_port = (of_inviting, link.port) if own == link.address else (link.port, of_inviting)
    return PathEnds(link.kind, device, own, other, port, link.stream_port, link.group, link.ttl, other_port)
