"""What the DC has the fencer do, and the one place where a node becomes known to be down.

A success ends one life of its target, and counts whoever asked for it. A failure is tried again with growing pauses.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from crmd.dc.outbox import ActionWritten, DcOutbox, FencedRecorded, FenceTarget, Upkeep
from crmd.dc.remote.routes import Routes
from crmd.dc.resets import Resets
from crmd.events import ToHeartbeat
from crmd.recorded.cib_view import CibView
from crmd.recorded.orders import meta
from crmd.timers import Timer, Whose
from heartbeat.messages import KnownDown
from ipc.digits import is_number
from ipc.units import Milliseconds
from pengine.graph import Action
from stonith.device import FenceAction

FENCE_RETRY_TIMER = Timer(Whose.DC, "fence")
"""For the pause after a failed attempt: about the number of the transition and the action's id."""

FENCED_HERE_TIMER = Timer(Whose.DC, "fenced-here")
"""For OWN_REBOOT_MS: about the request's number and the life that is said to be over."""

OWN_REBOOT_MS = 100
"""What a member is given that was fenced and still took orders. If it was not reset (the device is wrong, or cuts off
disks alone), it hears of it meanwhile and reboots, before others start what it runs."""

FENCE_BACKOFF_FIRST_MS = 1000
FENCE_BACKOFF_MAX_MS = 60_000
_FENCE_ACTIONS: dict[str, FenceAction] = {"off": "off", "on": "on", "reboot": "reboot", "poweroff": "off"}


class Transitions(Protocol):
    """The execution, as far as fencing concerns it."""

    @property
    def number(self) -> int:
        """The newest transition's."""

    @property
    def stonith_timeout_ms(self) -> int:
        """What its graph says."""

    def in_flight(self, transition: int, identity: int) -> Action | None:
        """An action that waits for its result."""

    def end(self, action: Action, now: Milliseconds, *, done: bool) -> None:
        """It is done, or failed."""

    def abort(self, reason: str, now: Milliseconds) -> None:
        """Start nothing more, and compute again."""

    def node_away(self, node: str, now: Milliseconds) -> None:
        """What a node was doing will have no result."""

    def remote_lost(self, node: str, now: Milliseconds) -> None:
        """Handle the loss of a joined remote node's link."""


@dataclass(slots=True)
class _Fencing:
    """A request that the fencer has."""

    target: str
    action: FenceAction
    transition: int
    action_id: int
    elsewhere: bool = False
    """Another member's fencer is at it, for a DC of the past: its outcome is waited for instead of a second reset."""


class FencingOrders:
    """Owns the requests of one term."""

    def __init__(
        self,
        outbox: DcOutbox,
        me: str,
        cib: CibView,
        resets: Resets,
        transitions: Transitions,
        joined: Callable[[str], bool],
        routes: Routes,
    ) -> None:
        """`joined` tells who takes orders."""
        self._joined = joined
        self._routes = routes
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
        """Nodes that were fenced, with the life that ended; they may still be in the view for a moment."""

    # asking

    def fire(self, action: Action, now: Milliseconds) -> None:
        """Have a node fenced, now or after the pause that follows a failure."""
        target, transition = action.node_name or "", self._transitions.number
        wait_until = self._not_before.get(target, Milliseconds(0))
        if wait_until > now:
            self._outbox.timer(FENCE_RETRY_TIMER.of(transition, action.id), wait_until)
            return
        kind = _FENCE_ACTIONS.get(meta(action, "stonith_action", "reboot"), "reboot")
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

    def pause_over(self, action: Action, now: Milliseconds) -> None:
        """The pause after a failure has passed."""
        self._not_before.pop(action.node_name or "", None)
        self.fire(action, now)

    def devices_changed(self) -> None:
        """Other devices are configured: what failed is worth a new attempt at once."""
        self._not_before.clear()
        self._failures.clear()

    def is_asked(self, transition: int, action: Action) -> bool:
        """Whether somebody is at it; otherwise it only waits for its next attempt."""
        asked = ((entry.transition, entry.action_id) for entry in self._requests.values())
        return (transition, action.id) in asked

    def resets_changed(self, now: Milliseconds) -> None:
        """The other members' fencers are at something else: what they ended without success is to be done here."""
        for identity, entry in list(self._requests.items()):
            known = self.fenced.get(entry.target) == self._resets.last_seen(entry.target)
            if not entry.elsewhere or known or self._resets.by_another(entry.target, self._me):
                continue
            del self._requests[identity]
            if action := self._transitions.in_flight(entry.transition, entry.action_id):
                self.fire(action, now)

    # outcomes

    def known_down(self, target: str, action: FenceAction, life: int, now: Milliseconds) -> None:
        """A node was fenced, or a person confirmed that it is down, and this transition had not asked for it."""
        self._last += 1
        self._requests[self._last] = _Fencing(target, action, 0, 0)
        self.done(self._last, True, "", life, now)

    def done(self, identity: int, ok: bool, reason: str, life: int, now: Milliseconds) -> None:
        """The fencer's word: this life of the target is over. Only here, and only on success, does a node become known
        to be down."""
        entry = self._requests.get(identity)
        if entry is None:
            return
        if not ok:
            del self._requests[identity]
            self._failed(entry, reason, now)
            return
        self._failures.pop(entry.target, None)
        self._not_before.pop(entry.target, None)
        if entry.action == "on":
            del self._requests[identity]
            self._unfenced(entry, now)
        elif self._joined(entry.target):
            self._outbox.timer(FENCED_HERE_TIMER.of(identity, life), now + OWN_REBOOT_MS)
        else:
            self._over(identity, life, now)

    def had_time_to_reboot(self, identity: int, life: int, now: Milliseconds) -> None:
        """FENCED_HERE_TIMER fired."""
        if identity in self._requests:
            self._over(identity, life, now)

    def _over(self, identity: int, life: int, now: Milliseconds) -> None:
        entry = self._requests[identity]
        if self._resets.last_seen(entry.target) != life:
            # It has lived again since a device began, and whether that life was ended too can't be known.
            del self._requests[identity]
            if action := self._transitions.in_flight(entry.transition, entry.action_id):
                self._transitions.end(action, now, done=False)
            self._transitions.abort(f"{entry.target} was fenced and has been back since", now)
            return
        is_remote = self._cib.is_remote(entry.target)
        self._transitions.node_away(entry.target, now)
        for node in [node for node, session in self._routes.sessions.items() if session.owner == entry.target]:
            # The graph may fence the node next, although a member that failed to connect earlier could take over.
            self._transitions.remote_lost(node, now)
            self._transitions.abort(f"the owner of {node} was fenced", now)
        if not is_remote:
            self.fenced[entry.target] = life
            self._outbox.put(ToHeartbeat(KnownDown(entry.target, life)))
        if requests := self._cib.clear_marks((entry.target,)):
            self._outbox.write(Upkeep("what runs on a node"), requests, force=True)
        if self._cib.takes_histories_along(entry.target):
            self._transitions.abort(f"what was to migrate from {entry.target} has to be looked for", now)
        down = self._routes.mark_down(entry.target, fenced=True) if is_remote else self._cib.fenced(entry.target)
        self._outbox.write(FencedRecorded(entry.target), down)

    def _unfenced(self, entry: _Fencing, now: Milliseconds) -> None:
        """A node has its disks back. Without a record of it the next decision would have that done again."""
        action = self._transitions.in_flight(entry.transition, entry.action_id)
        if action is None:
            self._transitions.abort(f"{entry.target} was unfenced", now)
            return
        digests = meta(action, "digests_all"), meta(action, "digests_secure")
        written = ActionWritten(entry.transition, entry.action_id)
        self._outbox.write(written, self._cib.unfenced(entry.target, *digests))

    def written(self, purpose: FencedRecorded, ok: bool, now: Milliseconds) -> None:
        """A node's death is in the CIB: what waited for it may go on."""
        for identity, entry in list(self._requests.items()):
            if entry.target != purpose.target or entry.action == "on":
                continue
            del self._requests[identity]
            if ok:
                self._confirm(entry, now)
            else:
                self._failed(entry, "the CIB could not be written", now)

    def _confirm(self, entry: _Fencing, now: Milliseconds) -> None:
        if action := self._transitions.in_flight(entry.transition, entry.action_id):
            self._transitions.end(action, now, done=True)
        else:
            self._transitions.abort(f"{entry.target} was fenced", now)

    def _failed(self, entry: _Fencing, reason: str, now: Milliseconds) -> None:
        """Try again with growing pauses, up to stonith-max-attempts; after that only when something else is to be done.

        The rest of the transition goes on then: what needs the node to be down waits for it.
        """
        failures = self._failures.get(entry.target, 0) + 1
        self._failures[entry.target] = failures
        wait = min(FENCE_BACKOFF_FIRST_MS * 2 ** min(failures - 1, 10), FENCE_BACKOFF_MAX_MS)
        self._not_before[entry.target] = Milliseconds(now + wait)
        again = failures < self._cib.options().stonith_max_attempts
        following = (
            f"next attempt in {wait} ms"
            if again
            else f"after {failures} failures (stonith-max-attempts) it is tried again when something changes in the "
            f"cluster, or after cluster-recheck-interval; if it is surely down: stonith_admin --confirm={entry.target}"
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
            if again:
                self._transitions.abort(f"fencing of {entry.target} failed", now)
