"""Applies the start states (PCMK_node_start_state) of members and remote nodes before the scheduler runs.

A node reports its start state in every join until a DC confirms it. The DC first holds the node with a transient
`standby` attribute, which needs neither quorum nor disks. Once the partition may change the configuration, a permanent
attribute replaces the transient one, and the DC confirms the state.
"""

from __future__ import annotations

from dataclasses import dataclass

from cib.requests import Request
from crmd.dc.outbox import DcOutbox, StartStateWritten, Upkeep
from crmd.dc.remote.action_routing import Routes
from crmd.peer_messages import StartStateSettled
from crmd.recorded.cib_view import CibView
from crmd.recorded.start_state import STANDBY, exemption, permanent_standby, store_start_state
from heartbeat.messages import Quorum
from ipc.node_options import START_STATE, StartState
from ipc.time_units import Milliseconds

RETRY_MS = 10_000
"""The minimum time between two attempts to store a start state."""


@dataclass(slots=True)
class _Pending:
    state: StartState
    is_held: bool = False
    attributes: tuple[str | None, str | None] | None = None
    """The permanent and the transient `standby` value after the hold, to detect an administrator's change."""
    is_writing: bool = False
    retry_at: int = 0


class StartStates:
    """The start states that nodes have reported to this DC and that are not stored yet."""

    def __init__(self, outbox: DcOutbox, cib: CibView, routes: Routes) -> None:
        self._outbox = outbox
        self._cib = cib
        self._routes = routes
        self._pending: dict[str, _Pending] = {}

    def reported(self, node: str, state: StartState) -> None:
        """Store the start state from a node's join."""
        self._pending.pop(node, None)
        if state:
            self._pending[node] = _Pending(state)

    def apply(self, quorum: Quorum, now: Milliseconds) -> bool:
        """Write the pending start states as far as possible. Return whether the scheduler must wait for a write."""
        holds: list[Request] = []
        for node, pending in list(self._pending.items()):
            if pending.is_writing or not self._routes.accepts_requests(node):
                continue
            attributes = (permanent_standby(self._cib, node), self._cib.transient(node).get(STANDBY))
            may_write = quorum.allows_writes(self._cib.point().stamp.view)
            if not pending.is_held and (reason := exemption(self._cib, node)):
                was_migrated = STANDBY in self._cib.under_other_manager().get(node, {})
                if pending.state == "standby" and not was_migrated:
                    # A DC with an older CIB may have held the node.
                    holds += self._cib.delete_transient(node, (STANDBY,))
                self._settle(node, f"is not applied, because {reason}")
            elif pending.state == "standby" and not pending.is_held:
                pending.is_held = True
                holds += self._cib.set_transient(node, STANDBY, "on")
            elif pending.attributes not in (None, attributes):
                self._settle(node, "no longer applies, because the standby attribute was changed")
            else:
                pending.attributes = attributes
                if may_write and now >= pending.retry_at:
                    pending.is_writing, pending.retry_at = True, now + RETRY_MS
                    self._outbox.write(StartStateWritten(node), store_start_state(self._cib, node, pending.state))
        if holds:
            self._outbox.write(Upkeep("the transient standby of starting nodes"), holds)
        return bool(holds)

    def written(self, node: str, ok: bool) -> None:
        """Confirm a stored start state to its node. A failed write is repeated before a later scheduler run."""
        pending = self._pending.get(node)
        if pending is not None and pending.is_writing:
            pending.is_writing, pending.attributes = False, None
            if ok:
                self._settle(node, "is applied")

    def _settle(self, node: str, outcome: str) -> None:
        state = self._pending.pop(node).state
        self._outbox.note("notice", "join.start_state", f"{START_STATE}={state} of {node} {outcome}", node=node)
        self._routes.send(node, StartStateSettled())
