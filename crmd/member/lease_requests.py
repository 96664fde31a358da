"""Derives this node's request for the fencing lease of a pair from the CIB, and describes a fence race to the fencer.

docs/design/fence-lease.md describes the protocol.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from cib.configuration import bundle_nodes, fencing_devices
from cib.typed_views.inherited_meta import inherited_meta
from cib.typed_views.status_view import HistoryEntryView
from cib.values.attribute_names import base_name
from cib.values.scalars import score_or
from crmd.member.membership import KnownMembership
from crmd.recorded.cib_view import CibView
from crmd.recorded.operation_history import is_promoted, runs
from heartbeat.lease_terms import LeaseRequest, TurnNeeds
from ipc.time_units import Milliseconds
from stonith.device import Device
from stonith.events import Race
from stonith.fence_race import DeviceSpeed, lease_holder, turn_needs
from stonith.fencer import Fencer
from stonith.power_off_times import power_off_ms

_REVIEW_MS = 1000
"""The interval between two reviews of a busy cluster. An idle cluster is reviewed after each change."""
_RESOURCES_PER_SECOND = 500
"""The scheduler's assumed speed."""
_REPLICATION_MS = 1000
"""The time after which the peer is assumed to know of an operation."""
_VOTE_MS = 2000
"""The time after a loss within which a reachable arbiter answers, even if it must be asked twice."""
_TURNS_OF_1_2_MS = 15_000
"""The latest turn of release 1.2 beyond its configured delays. It is half of deadtime later if deadtime is long."""


class LeaseRequests:
    """Keeps the request up to date. It is None unless this node is one of two voters and fencing is enabled."""

    def __init__(self, me: str, cib: CibView, membership: KnownMembership, fencer: Fencer) -> None:
        self._me = me
        self._cib = cib
        self._membership = membership
        self._fencer = fencer
        self.request: LeaseRequest | None = None
        self.released_in = 0
        """See `StillHere.lease_released_in`."""
        self._reviewed_at: Milliseconds | None = None
        self._inputs: object = None
        """The CIB version, the voters and the devices from which the following values were derived."""
        self._holder = ""
        self._holder_since = Milliseconds(0)
        self._resource_count = 0
        self._restarted_at: Milliseconds | None = None

    def controller_restarted(self, now: Milliseconds) -> None:
        """Assume that the previous controller has just sent a power command."""
        self._restarted_at = now

    def review(self, now: Milliseconds, *, is_idle: bool) -> bool:
        """Update `request` and `released_in`, and return whether either has changed."""
        before = (self.request, self.released_in)
        view = self._membership.view
        peer = self._peer()
        if not peer or view is None:
            self.request = self.request if peer else None
            self.released_in = 0
            return False
        inputs = (self._cib.document.version, peer, self._fencer.configuration)
        is_due = self._reviewed_at is None or now >= self._reviewed_at + _REVIEW_MS
        if is_due or (is_idle and inputs != self._inputs):
            self._reviewed_at = now
            if inputs != self._inputs:
                self._inputs = inputs
                self._choose_holder(peer, now)
            self.request = LeaseRequest(self._holder, self._needs(peer))
        assert self.request is not None
        is_restart_recent = self._restarted_at is not None and now < self._restarted_at + self.request.needs.gap_ms
        self.released_in = 0 if is_restart_recent or self._fencer.is_racing(peer, now) else view.number
        return (self.request, self.released_in) != before

    def _peer(self) -> str:
        voters = self._cib.voters
        if len(voters) != 2 or self._me not in voters or not self._cib.options().stonith_enabled:
            self._reviewed_at = None
            return ""
        return voters[0] if voters[1] == self._me else voters[1]

    def race_against(self, target: str, now: Milliseconds) -> Race | None:
        """Return the fence race with the lost member `target`, or None if that node cannot fence this one."""
        membership = self._membership
        if membership.quorum.expected != 2 or membership.quorum.basis == "majority":
            return None
        lease = membership.lease
        lost_at = membership.absent_since(target, now)
        peer = self._needs(self._me)
        command_ms = peer.window_ms + peer.gap_ms
        if membership.quorum.undisputed and self._cib.options().configured_quorum_policy != "ignore":
            # Until the peer has renewed the lease, a command from an earlier partition may still take effect.
            is_renewed = lease.is_renewed if lease is not None else not membership.last_seen(target)
            # A late vote may come from a peer that has fired, and has then freed it in a view that this node missed.
            is_prompt = membership.quorate_since <= lost_at + _VOTE_MS
            wait_ms = max(lost_at, membership.quorate_since) + command_ms - now
            return None if (is_renewed and is_prompt) or wait_ms <= 0 else Race(None, False, now - lost_at, wait_ms)
        if lease is not None:
            return Race(lease, lease.is_held, now - lost_at)
        deadtime_ms = membership.settings.deadtime_ms
        # The peer may not know of recent operations, and its turn began earlier if this node was paused.
        is_known = not membership.last_seen(target) or self._holder_since + deadtime_ms + _REPLICATION_MS <= lost_at
        is_first = self._holder == self._me and is_known and not membership.has_dropped_out
        turn_ms = _TURNS_OF_1_2_MS + deadtime_ms // 2 + peer.longest_delay_ms + command_ms
        turns = 1 if self._me < target else 2  # Both nodes may be yielding.
        return Race(None, is_first, now - lost_at, turns * turn_ms)

    def _needs(self, target: str) -> TurnNeeds:
        document = self._cib.document
        options = self._cib.options()

        def speed_of(device: Device) -> DeviceSpeed:
            return self._fencer.speed_of(device)._replace(power_off_ms=power_off_ms(document, device, target))

        return turn_needs(
            self._fencer.configuration,
            target,
            speed_of,
            timeout_ms=options.stonith_timeout_ms,
            priority_delay_ms=options.priority_fencing_delay_ms,
            rejoin_ms=self._membership.rejoin_ms,
            scheduling_ms=options.transition_delay_ms + 1000 * (self._resource_count // _RESOURCES_PER_SECOND),
        )

    def _choose_holder(self, peer: str, now: Milliseconds) -> None:
        document = self._cib.document
        pair = (self._me, peer)
        devices = {each.id for each in fencing_devices(document)}
        histories = {node: self._history(node) for node in pair}
        self._resource_count = len(histories[self._me])
        running = {
            node: sum(runs(entries) for name, entries in history.items() if name not in devices)
            for node, history in histories.items()
        }
        priorities = {}
        if self._cib.options().priority_fencing_delay_ms:
            configured = {name: score_or(meta.get("priority")) for name, meta in inherited_meta(document).items()}
            remotes = self._cib.remote_nodes()
            guests = {*bundle_nodes(document), *(name for name, each in remotes.items() if each.launcher)}
            for node, history in histories.items():
                active = ((configured.get(name, 0), entries) for name, entries in self._active(history, guests))
                priorities[node] = sum(priority + is_promoted(entries) for priority, entries in active if priority)
        holder = lease_holder(self._fencer.configuration, pair, running, priorities)
        if holder != self._holder:
            self._holder = holder
            self._holder_since = now

    def _active(
        self, history: dict[str, tuple[HistoryEntryView, ...]], guests: Collection[str]
    ) -> Iterator[tuple[str, tuple[HistoryEntryView, ...]]]:
        """Yield the configured name and the history of each resource that runs on a node or on one of its guests."""
        for name, entries in history.items():
            if runs(entries):
                yield base_name(name), entries
                if name in guests:
                    yield from self._active(self._history(name), ())

    def _history(self, node: str) -> dict[str, tuple[HistoryEntryView, ...]]:
        found: dict[str, list[HistoryEntryView]] = {}
        for entry in self._cib.history(node):
            found.setdefault(entry.resource, []).append(entry)
        return {name: tuple(entries) for name, entries in found.items()}
