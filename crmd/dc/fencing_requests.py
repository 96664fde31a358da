"""Sends the DC's fencing requests to the fencer, and records fenced nodes as down.

A successful fencing ends one incarnation of its target, regardless of who requested it. A failed attempt is retried
with exponential backoff.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from crmd.claims.ledger import Ledger
from crmd.dc.fencing_status import ClusterFencingStatus
from crmd.dc.outbox import ActionWritten, DcOutbox, FencedRecorded, FenceTarget, Upkeep
from crmd.dc.remote.action_routing import Routes
from crmd.events import ToHeartbeat
from crmd.recorded.cib_view import CibView
from crmd.recorded.transition_actions import meta
from crmd.timers import Timer, TimerOwner
from heartbeat.messages import KnownDown
from ipc.text.integer_parsing import is_number
from ipc.time_units import Milliseconds
from pengine.graph import FREES_RESOURCES, Action
from stonith.device import FenceAction

FENCE_RETRY_TIMER = Timer(TimerOwner.DC, "fence")
"""The backoff timer after a failed attempt, keyed by transition number and action ID."""

FENCED_HERE_TIMER = Timer(TimerOwner.DC, "fenced-here")
"""The timer for `OWN_REBOOT_MS`, keyed by request number and the fenced generation."""

OWN_REBOOT_MS = 100
"""The delay before recovering from the fencing of a member that is still joined.

The member may have survived, because the device is misconfigured or only cuts off its storage. The delay lets it learn
of its fencing and reboot before its resources start elsewhere.
"""

FENCE_BACKOFF_FIRST_MS = 1000
FENCE_BACKOFF_MAX_MS = 60_000
_FENCE_ACTIONS: dict[str, FenceAction] = {"off": "off", "on": "on", "reboot": "reboot", "poweroff": "off"}


class Transitions(Protocol):
    """The interface through which the DC's fencing code reads and updates transitions. `Execution` implements it."""

    @property
    def number(self) -> int:
        """The number of the newest transition."""

    @property
    def stonith_timeout_ms(self) -> int:
        """The fencing timeout of the newest transition."""

    def in_flight(self, transition: int, identity: int) -> Action | None:
        """Return the given action if it is waiting for its result, or None."""

    def end(self, action: Action, now: Milliseconds, *, done: bool) -> None:
        """Mark a running action as completed or, if `done` is false, as failed."""

    def abort(self, reason: str, now: Milliseconds) -> None:
        """Abort the open transitions and request a scheduler run."""

    def node_unavailable(self, node: str, now: Milliseconds) -> None:
        """Fail the actions in flight on an unavailable node."""

    def remote_lost(self, node: str, now: Milliseconds) -> None:
        """Handle a lost connection to a remote node, by failing the operations that were running on it."""


@dataclass(slots=True)
class _Fencing:
    """An outstanding fencing request."""

    target: str
    action: FenceAction
    transition: int
    action_id: int
    elsewhere: bool = False
    """Whether another member is already fencing the target for an earlier DC, in which case its result is awaited."""


class FencingRequests:
    """Tracks the fencing requests that this DC has made since its election."""

    def __init__(
        self,
        outbox: DcOutbox,
        me: str,
        cib: CibView,
        resets: ClusterFencingStatus,
        transitions: Transitions,
        joined: Callable[[str], bool],
        routes: Routes,
        ledger: Ledger,
    ) -> None:
        """Create the tracker of the DC's fencing requests. `joined` returns whether a member has completed its join."""
        self._joined = joined
        self._routes = routes
        self._ledger = ledger
        self._outbox = outbox
        self._me = me
        self._cib = cib
        self._resets = resets
        self._transitions = transitions
        self._requests: dict[int, _Fencing] = {}
        self._last = 0
        self._failures: dict[str, int] = {}
        self._not_before: dict[str, Milliseconds] = {}
        self.fenced: dict[str, int] = {}
        """The fenced generation of each fenced node. Such a node may briefly remain in the view."""

    # Requests

    def fire(self, action: Action, now: Milliseconds) -> None:
        """Request a node's fencing, either now or when the backoff from its last failure ends.

        If an earlier transition's request is still outstanding, the action waits for that request instead.
        """
        target, transition = action.node_name or "", self._transitions.number
        kind = _FENCE_ACTIONS.get(meta(action, "stonith_action", "reboot"), "reboot")
        for entry in self._requests.values():
            if entry.target == target and "on" not in (kind, entry.action):
                entry.transition = transition
                entry.action_id = action.id
                return
        wait_until = self._not_before.get(target, Milliseconds(0))
        if wait_until > now:
            self._outbox.timer(FENCE_RETRY_TIMER.of(transition, action.id), wait_until)
            return
        self._last += 1
        by = self._resets.by_another(target, self._me) if kind != "on" else ""
        self._requests[self._last] = _Fencing(target, kind, transition, action.id, elsewhere=bool(by))
        if by:
            text = f"{by} is already fencing {target}"
            self._outbox.note("notice", "fence.elsewhere", text, target=target, transition=transition, action=kind)
            return
        delay_s = meta(action, "priority_fencing_delay", "0")
        text = f"fencing {target} ({kind})"
        self._outbox.note("notice", "fence.ordered", text, target=target, transition=transition, action=kind)
        delay_ms = int(delay_s) * 1000 if is_number(delay_s) else 0
        self._outbox.put(
            FenceTarget(self._last, target, kind, self._transitions.stonith_timeout_ms, delay_ms, action.reason)
        )

    def retry(self, action: Action, now: Milliseconds) -> None:
        """Retry a fencing action whose backoff has ended."""
        self._not_before.pop(action.node_name or "", None)
        self.fire(action, now)

    def devices_changed(self) -> None:
        """Reset the backoff and failure counts, because the changed fence devices may succeed."""
        self._not_before.clear()
        self._failures.clear()

    def reset_backoff(self, target: str) -> None:
        """Forget the failed attempts to fence a node."""
        self._failures.pop(target, None)
        self._not_before.pop(target, None)

    @property
    def _keeps_trying(self) -> bool:
        """Whether attempts continue beyond `fencing-max-attempts`, because the administrator has not set that limit."""
        return self._cib.options().values.keys().isdisjoint(("fencing-max-attempts", "stonith-max-attempts"))

    @property
    def retry_ms(self) -> int:
        """How soon after an unfinished transition the scheduler must run to retry a failed fencing, or 0."""
        return FENCE_BACKOFF_MAX_MS if self._failures and self._keeps_trying else 0

    @property
    def targets(self) -> list[str]:
        """The nodes whose fencing has been requested and has not succeeded yet."""
        requested = (entry.target for entry in self._requests.values() if entry.action != "on")
        return list(dict.fromkeys((*requested, *self._failures)))

    @property
    def is_busy(self) -> bool:
        """Whether a fencer is working on a request. The request may have outlived its transition."""
        return bool(self._requests)

    def is_in_progress(self, transition: int, action: Action) -> bool:
        """Return whether a fencer is working on this action, as opposed to the action waiting for a retry."""
        asked = ((entry.transition, entry.action_id) for entry in self._requests.values())
        return (transition, action.id) in asked

    def resets_changed(self, now: Milliseconds) -> None:
        """Take over fencing that another member failed to complete.

        The DC does not fence a node while another member is already fencing it. If that member's attempt has ended
        without success, the DC now sends its own fencing request.
        """
        for identity, entry in list(self._requests.items()):
            known = self.fenced.get(entry.target) == self._resets.last_seen(entry.target)
            if not entry.elsewhere or known or self._resets.by_another(entry.target, self._me):
                continue
            del self._requests[identity]
            if action := self._transitions.in_flight(entry.transition, entry.action_id):
                self.fire(action, now)

    # outcomes

    def known_down(self, target: str, action: FenceAction, incarnation: int, now: Milliseconds) -> None:
        """Record that a node was fenced, or manually confirmed as down, independently of the current transition."""
        self._last += 1
        self._requests[self._last] = _Fencing(target, action, 0, 0)
        self.done(self._last, True, "", incarnation, now)

    def done(self, identity: int, ok: bool, reason: str, incarnation: int, now: Milliseconds) -> None:
        """Handle the result of a fencing request.

        `incarnation` identifies which run of the node's cluster stack was fenced. Only a success here marks a node as
        fenced.
        """
        entry = self._requests.get(identity)
        if entry is None:
            return
        if not ok:
            del self._requests[identity]
            self._failed(entry, reason, now)
            return
        self.reset_backoff(entry.target)
        if entry.action == "on":
            del self._requests[identity]
            self._unfenced(entry, now)
        elif self._joined(entry.target):
            self._outbox.timer(FENCED_HERE_TIMER.of(identity, incarnation), now + OWN_REBOOT_MS)
        else:
            self._record_fenced(identity, incarnation, now)

    def withdrawn(self, identity: int, now: Milliseconds) -> None:
        """End a request whose target has returned, without counting a failure."""
        if (entry := self._requests.pop(identity, None)) is None:
            return
        self._transitions.abort(f"the fencing of {entry.target} was withdrawn", now)
        if action := self._transitions.in_flight(entry.transition, entry.action_id):
            self._transitions.end(action, now, done=False)

    def had_time_to_reboot(self, identity: int, incarnation: int, now: Milliseconds) -> None:
        """Record a member as fenced once the time allowed for it to reboot itself has passed.

        Do nothing if the fencing request has already ended.
        """
        if identity in self._requests:
            self._record_fenced(identity, incarnation, now)

    def _record_fenced(self, identity: int, incarnation: int, now: Milliseconds) -> None:
        entry = self._requests[identity]
        if self._resets.last_seen(entry.target) != incarnation:
            # The target restarted after the device began, so its new incarnation may not have been fenced.
            del self._requests[identity]
            if action := self._transitions.in_flight(entry.transition, entry.action_id):
                self._transitions.end(action, now, done=False)
            self._transitions.abort(f"{entry.target} was fenced but has rejoined since", now)
            return
        is_remote = self._cib.is_remote(entry.target)
        self._transitions.node_unavailable(entry.target, now)
        for node in [node for node, session in self._routes.sessions.items() if session.owner == entry.target]:
            # The graph may fence the node next, although a member that failed to connect earlier could take over.
            self._transitions.remote_lost(node, now)
            self._transitions.abort(f"the cluster node hosting the connection to {node} was fenced", now)
        if not is_remote:
            self.fenced[entry.target] = incarnation
            self._outbox.put(ToHeartbeat(KnownDown(entry.target, incarnation)))
        if requests := self._cib.clear_marks((entry.target,)):
            self._outbox.write(
                Upkeep(
                    "delete a fenced node's attributes that warn of resources left running or of another "
                    "cluster manager"
                ),
                requests,
                force=True,
            )
        if self._cib.has_migration_targets_to_probe(entry.target):
            self._transitions.abort(f"resources that were migrating from {entry.target} must be probed", now)
        self._ledger.node_down(entry.target)
        down = self._routes.mark_down(entry.target, fenced=True) if is_remote else self._cib.fenced(entry.target)
        self._outbox.write(FencedRecorded(entry.target), down)

    def _unfenced(self, entry: _Fencing, now: Milliseconds) -> None:
        """Record that a node was unfenced. Without the record, the next scheduler run would unfence it again."""
        action = self._transitions.in_flight(entry.transition, entry.action_id)
        if action is None:
            self._transitions.abort(f"{entry.target} was unfenced", now)
            return
        digests = meta(action, "digests_all"), meta(action, "digests_secure")
        written = ActionWritten(entry.transition, entry.action_id)
        self._outbox.write(written, self._cib.unfenced(entry.target, *digests))

    def written(self, purpose: FencedRecorded, ok: bool, now: Milliseconds) -> None:
        """Complete a node's fencing actions once the CIB records it as down, or fail them if the write failed."""
        for identity, entry in list(self._requests.items()):
            if entry.target != purpose.target or entry.action == "on":
                continue
            if ok:
                self._confirm(entry, now)
            else:
                self._failed(entry, "the CIB could not be written", now)
            del self._requests[identity]

    def _confirm(self, entry: _Fencing, now: Milliseconds) -> None:
        action = self._transitions.in_flight(entry.transition, entry.action_id)
        if action is None or FREES_RESOURCES in (action.attributes or {}):
            self._transitions.abort(f"{entry.target} was fenced", now)
        if action is not None:
            self._transitions.end(action, now, done=True)

    def _failed(self, entry: _Fencing, reason: str, now: Milliseconds) -> None:
        """Log a failed fencing attempt and schedule a retry with exponential backoff.

        After `stonith-max-attempts` failures, the retries stop until the next scheduler run. The transition then
        continues without the actions that depend on the fencing.
        """
        failures = self._failures.get(entry.target, 0) + 1
        self._failures[entry.target] = failures
        wait = min(FENCE_BACKOFF_FIRST_MS * 2 ** min(failures - 1, 10), FENCE_BACKOFF_MAX_MS)
        self._not_before[entry.target] = Milliseconds(now + wait)
        again = failures < self._cib.options().stonith_max_attempts
        following = (
            f"next attempt in {wait} ms"
            if again or self._keeps_trying
            else f"giving up after {failures} failures (stonith-max-attempts) until the cluster changes or "
            "cluster-recheck-interval expires. Only if you have verified that the node is powered off, "
            f"run: stonith_admin --confirm={entry.target}"
        )
        self._outbox.note(
            "error",
            "fence.failed" if again else "fence.given_up",
            f"{entry.target} could not be fenced ({reason}); {following}",
            target=entry.target,
            failures=failures,
        )
        if action := self._transitions.in_flight(entry.transition, entry.action_id):
            self._transitions.end(action, now, done=False)
        if again and entry.transition:
            self._transitions.abort(f"fencing of {entry.target} failed", now)
