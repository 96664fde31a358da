"""Decides whether the peer of a lone node in a two-node cluster may still be running, and so could fence this node."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from crmd.member.membership import KnownMembership
from crmd.recorded.cib_view import CibView


class LostPeer:
    """Tracks the evidence that the absent node of a pair is down. Configuration changes wait for that evidence."""

    def __init__(self, cib: CibView, membership: KnownMembership) -> None:
        self._cib = cib
        self._membership = membership
        self._joining: set[str] = set()
        """The nodes that have begun to join, while the CIB still records them as down."""

    def join_begins(self, names: Iterable[str]) -> None:
        """Record that these nodes may now get the newest CIB, which allows them to change it after a partition."""
        if len(self._cib.voters) == 2:
            self._joining.update(filter(self._cib.is_recorded_down, names))

    def review(self, fenced: Mapping[str, int]) -> None:
        """Trust the CIB's record of a joining node again, once it is recorded as up, has left or was fenced.

        `fenced` has the fenced generation of each fenced node.
        """
        self._joining = {
            name
            for name in self._joining.difference(self._membership.left)
            if self._cib.is_recorded_down(name) and fenced.get(name) != self._membership.last_seen(name)
        }

    def unfenced(self) -> str:
        """Return the absent node of a pair with fencing, or an empty string if there is none or it is known to be down.

        A tiebreaker does not count, because its vote can pass to the peer if this node fails.
        """
        cib, membership = self._cib, self._membership
        absent = [name for name in cib.voters if name not in membership.names] if len(cib.voters) == 2 else []
        if len(absent) != 1 or not cib.options().stonith_enabled:
            return ""
        (peer,) = absent
        if peer in membership.left or peer not in cib.node_names():
            return ""
        return peer if peer in self._joining or not cib.is_recorded_down(peer) else ""
