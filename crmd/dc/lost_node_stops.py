"""Without fencing, keeps the claims of a lost node until that node has had time to stop each resource."""

from __future__ import annotations

from collections.abc import Mapping

from cib.typed_views.claims import LEFT, Claim
from crmd.claims.ledger import Ledger
from crmd.dc.outbox import DcOutbox
from crmd.dc.remote.action_routing import Routes
from crmd.member.membership import KnownMembership
from crmd.recorded.cib_view import CibView
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds
from pengine.graph import Busy

STOPS_TIMER = Timer(TimerOwner.DC, "lost-node-stops")


class LostNodeStops:
    """The times at which the resources of lost nodes count as stopped.

    The scheduler calculates the times from the stop timeouts (see `pengine.isolated_stops`). Until it has answered,
    all claims of a lost node are kept.
    """

    def __init__(
        self, outbox: DcOutbox, cib: CibView, membership: KnownMembership, routes: Routes, ledger: Ledger
    ) -> None:
        self._outbox = outbox
        self._cib = cib
        self._membership = membership
        self._routes = routes
        self._ledger = ledger
        self._lost_at: dict[str, Milliseconds] = {}
        self._times: dict[str, Mapping[str, int]] = {}
        """By node and resource, the milliseconds that the stop may need."""
        self._now = Milliseconds(0)
        self._timer_at = 0

    def review(self, now: Milliseconds) -> None:
        """Note the lost nodes with claims, and set the timer for the next release. Call before each scheduler run."""
        self._now = now
        self._lost_at = {
            node: self._lost_at.get(node, self._membership.absent_since(node, now))
            for node in self._ledger.nodes()
            if self._is_stopping(node)
        }
        self._times = {node: times for node, times in self._times.items() if node in self._lost_at}
        members = (node for node in self._times if not self._cib.is_remote(node))
        ends = (self._end(claim) for node in members for claim in self._claims(node))
        if (earliest := min((end for end in ends if end > now), default=0)) and earliest != self._timer_at:
            self._timer_at = earliest
            self._outbox.timer(STOPS_TIMER, earliest)

    def _is_stopping(self, node: str) -> bool:
        """Return whether a node is out of contact, and is expected to stop its resources for that reason."""
        membership, quorum = self._membership, self._membership.quorum
        if not membership.settings.waits_for_stops or self._cib.options().stonith_enabled:
            return False
        if self._routes.accepts_requests(node) or self.is_drained(node) or not self._claims(node):
            return False
        both_halves_run = quorum.basis in ("two_node", "alone") and not (quorum.undisputed or quorum.by_device)
        return self._cib.is_remote(node) or not (both_halves_run or self._cib.runs_without_quorum())

    def _claims(self, node: str) -> list[Claim]:
        return [each for each in self._ledger.on_node(node) if not each.launcher and each.saved != LEFT]

    def _end(self, claim: Claim) -> int:
        if not (stop_ms := self._times[claim.node].get(claim.resource, 0)):
            return 0
        # The node may have kept its quorum until this partition gained it.
        since = max(self._lost_at[claim.node], self._membership.quorate_since)
        return since + self._membership.settings.stop_wait_ms(stop_ms)

    @property
    def uncalculated(self) -> tuple[Busy, ...]:
        """The claims whose stop times the next scheduler run must calculate."""
        nodes = (node for node in self._lost_at if node not in self._times)
        return tuple(Busy(claim.resource, node) for node in nodes for claim in self._claims(node))

    def calculated(self, times: Mapping[str, Mapping[str, int]]) -> None:
        self._times |= times

    def longest_ms(self, node: str) -> int:
        """Return the time that a lost node may need to stop all its resources."""
        return max(self._times.get(node, {}).values(), default=0)

    def keeps(self, claim: Claim) -> bool:
        """Return whether a lost member may still be stopping a resource."""
        if claim.node not in self._lost_at:
            return False
        return claim.node not in self._times or not self._membership.quorum.quorate or self._now < self._end(claim)

    def has_failed(self, node: str) -> bool:
        """Return whether a lost node has reported that it could not stop all its resources."""
        return node in self._membership.stop_failed

    def is_drained(self, node: str) -> bool:
        """Return whether a lost node has reported that it has stopped all its resources."""
        return node in self._membership.drained

    def wait_s(self, claim: Claim) -> int:
        """Return the seconds between the loss of a node and the release of its claim, or 0 if none is planned."""
        if claim.node not in self._times or claim.saved == LEFT or not self.keeps(claim):
            return 0
        return max(0, self._end(claim) - self._lost_at[claim.node]) // 1000
