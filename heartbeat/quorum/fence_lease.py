"""Renews the fencing lease of a pair and changes its terms, on both cluster stacks (pure core).

docs/design/fence-lease.md has the safety argument.
"""

from __future__ import annotations

from dataclasses import dataclass

from msgspec.structs import replace

from heartbeat.lease_terms import STALL_MS, Lease, LeaseMessage, LeaseNews, LeaseRequest, LeaseTerms, lease_terms
from heartbeat.messages import Member, View
from ipc.time_units import Milliseconds


@dataclass(slots=True)
class _Peer:
    """The state of the lease with one process of the peer."""

    name: str
    process: int
    request: LeaseRequest | None = None
    heard: tuple[Milliseconds, Milliseconds] | None = None
    """The send time, on the peer's clock, and the arrival time of the last message that this node acknowledges."""
    acknowledged_at: Milliseconds | None = None
    met_at: int | None = 0
    """Since when the peer has reported in the last common view that its lease is not in use. It is 0 at first."""
    ahead_ms: int = 0
    """The peer's monotonic clock minus this node's."""
    serial: int = 0
    terms: tuple[LeaseTerms, ...] = ()


class FenceLease:
    """One node's side of the lease. It does nothing unless the node is one of exactly two voters."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._process = 0
        self._request: LeaseRequest | None = None
        self._age_ms = 0
        self._peer: _Peer | None = None
        self._received_at = Milliseconds(0)
        """When the peer's last message arrived, in any view."""
        self._is_in_use = False
        """Whether the controller may still act on the lease that it received, or a command may still take effect."""

    def start_incarnation(self, me: Member) -> None:
        """Record this daemon's first generation."""
        self._process = self._process or me.generation

    def request(self, request: LeaseRequest | None, deadtime_ms: int, age_ms: int) -> None:
        """Store the controller's request. The last acknowledged message is `age_ms` old at most when a link fails."""
        self._age_ms = age_ms
        self._request = request and replace(request, needs=replace(request.needs, detection_ms=deadtime_ms + age_ms))

    def release(self, view_number: int, view: View | None, voters: tuple[str, ...]) -> None:
        """Resume the acknowledgements, because the controller has no part in a race as of the view `view_number`."""
        if view is not None and view.number == view_number and self._peer_name(voters) in view.names:
            self._is_in_use = False

    def hand_out(self, view: View | None, voters: tuple[str, ...]) -> Lease | None:
        """Record a view. If it lacks the peer, return the lease and acknowledge nothing more until `release`."""
        name = self._peer_name(voters)
        peer = self._peer
        if not name or view is None:
            return None
        if name in view.names:
            if peer is not None:
                peer.met_at = None
            return None
        self._is_in_use = True
        if peer is None or peer.name != name or not peer.terms or peer.heard is None or peer.acknowledged_at is None:
            return None
        is_leader = self._name < name
        ahead_ms = 0 if is_leader else peer.ahead_ms
        is_renewed = peer.met_at is not None and peer.acknowledged_at >= peer.met_at
        heard_at = peer.heard[1] if is_renewed else self._received_at
        return Lease(self._name, peer.terms, heard_at, peer.acknowledged_at, is_leader, ahead_ms, is_renewed)

    @property
    def news(self) -> LeaseNews | None:
        """See `LeaseNews`."""
        peer = self._peer
        if peer is None or self._request is None:
            return None
        return self._request, peer.request, peer.serial, peer.heard is None or self._is_in_use

    def message(self, voters: tuple[str, ...], now: Milliseconds) -> LeaseMessage | None:
        """Return the lease's part of the next heartbeat or status message."""
        if not self._peer_name(voters):
            return None
        peer = self._peer or _Peer("", 0)
        acknowledges = peer.heard and (peer.process, peer.heard[0])
        terms = peer.terms[-1] if peer.terms else None
        return LeaseMessage(self._process, now, acknowledges, self._request, peer.serial, terms, self._is_in_use)

    def receive(
        self,
        sender: Member,
        message: LeaseMessage | None,
        view: View | None,
        voters: tuple[str, ...],
        now: Milliseconds,
    ) -> None:
        """Process the lease's part of a peer's newest message. Release 1.2 sends none."""
        if sender.name != self._peer_name(voters):
            return
        self._received_at = now
        if message is not None and message.is_in_use and self._peer is not None:
            self._peer.met_at = None  # Even outside a common view, which this node may never install.
        if view is None or sender not in view.members:
            return
        if message is None:
            self._peer = None
            return
        peer = self._peer
        if peer is None or (peer.name, peer.process) != (sender.name, message.process):
            peer = self._peer = _Peer(sender.name, message.process)
        peer.request = message.request
        if peer.met_at is None and not message.is_in_use:
            peer.met_at = now
        if message.acknowledges is not None and message.acknowledges[0] == self._process:
            peer.acknowledged_at = message.acknowledges[1]
        if self._is_in_use:
            return
        peer.heard = (message.sent_at, now)
        if peer.acknowledged_at is None or now - peer.acknowledged_at > self._age_ms + STALL_MS:
            return  # The message may have waited in a buffer, or the peer's lease is in use.
        peer.ahead_ms = message.sent_at - now
        if self._name < peer.name:
            self._lead(peer, message.serial)
        else:
            peer.serial = message.serial
            peer.terms = (message.terms,) if message.terms else ()

    def _lead(self, peer: _Peer, confirmed: int) -> None:
        """Drop the old terms once the peer has confirmed the new ones, and then propose any further change."""
        if confirmed != peer.serial:
            return
        peer.terms = peer.terms[-1:]
        if self._request is None or peer.request is None:
            return
        holder = self._request.holder
        own = self._request.needs
        terms = lease_terms(holder, *((own, peer.request.needs) if holder == self._name else (peer.request.needs, own)))
        if terms not in peer.terms:
            peer.serial += 1
            peer.terms += (terms,)

    def _peer_name(self, voters: tuple[str, ...]) -> str:
        if len(voters) != 2 or self._name not in voters:
            return ""
        return voters[0] if voters[1] == self._name else voters[1]
