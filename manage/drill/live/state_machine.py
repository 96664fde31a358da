"""The state machine of a live drill, without I/O.

It takes the node out of service, checks the services, restores the node and checks the services again. An abort starts
the rollback at once. A configuration change is requested repeatedly until it takes effect. Times are in milliseconds
since the epoch.
"""

from __future__ import annotations

from enum import Enum, auto

from msgspec import Struct

from crmd.incidents.records import Step
from crmd.running_drill_record import RETURN_MS, START_EVERY_MS, DrillMark
from manage.state.status.model import FencingView

SETTLE_MS = 1500
"""How long the cluster must stay idle to count as stable. A recent event may not have reached the DC yet."""
PATIENCE_MS = 30_000
"""How long to wait for an unavailable service while the cluster is idle. A promotion may be waiting for a monitor."""
SYNC_MS = 300_000
"""How long the replicas of an idle cluster may take to be in sync again."""
BEGIN_MS = 60_000
"""How long a node may take to begin stopping."""
FAILOVER_TIMEOUT_MS = 900_000
"""The timeout for the failover. Three times the predicted downtime is used if that is longer."""
CONTROLLER_TIMEOUT_MS = 120_000
"""How long the command waits for an unresponsive local controller. The DC takes over the rollback much earlier."""

Places = dict[str, tuple[str, ...]]
"""The nodes of each service. The tuple is empty if the service is down."""


class Act(Enum):
    """An action that the drill command must perform."""

    HOLD = auto()
    """Put the node in standby. After a stop or reset, this prevents failback before the services are checked."""
    STOP = auto()
    RESET = auto()
    RELEASE = auto()
    START = auto()
    ERASE = auto()


class Observation(Struct, frozen=True, kw_only=True):
    """A snapshot of the cluster during a drill."""

    has_mark: bool = True
    is_held: bool = False
    is_member: bool = True
    is_online: bool = True
    """Whether the node could run resources if it were not in standby."""
    is_leaving: bool = False
    is_unclean: bool = False
    is_idle: bool = True
    missing: tuple[str, ...] = ()
    """The other nodes that were online when the drill began and are now offline."""
    places: Places = {}
    mishaps: tuple[str, ...] = ()
    """Descriptions of the failures since the drill began."""
    silent: tuple[str, ...] = ()
    """The client probes that are currently failing."""
    refusal: str | None = None
    """The error from the stop or reset. Empty on success, and None while the result is unknown."""
    fencings: tuple[FencingView, ...] = ()
    """The fencing actions since the drill began."""
    unsynced: tuple[str, ...] = ()
    """The replicas that are not known to be in sync again."""
    hosts: dict[str, str] = {}
    """The host of each replica of a bundle."""


class DrillStateMachine:
    """Tracks the progress of a live drill and decides its next actions.

    The drill takes the target node out of service at most once. It does so only while the drill is recorded in the CIB,
    because a rollback depends on that record.
    """

    def __init__(self, mark: DrillMark, foretold_ms: int, now: int) -> None:
        self._mark = mark
        self._began = self._seen_at = now
        self._out_ms = max(FAILOVER_TIMEOUT_MS, 3 * foretold_ms)
        self._calm_since: int | None = None
        self._start_at = 0
        self._is_ordered = self._was_held = self._was_leaving = self._is_gone = self._is_judged = False
        self._has_returned = self._is_reset = False
        self.steps: list[Step] = []
        self.troubles: list[str] = []
        """The reasons why the drill failed."""
        self.without: Places | None = None
        """The placement of the services after the failover, or None if the drill ended earlier."""
        self.at_end: Places = {}
        self.hosts_without: dict[str, str] = {}
        self.turned_at = 0
        """The time at which the rollback began, or 0."""
        self.is_over = False
        self.is_undone = False
        """Whether all of the drill's configuration changes have been removed."""

    def abort(self, why: str, now: int) -> None:
        """Mark the drill as failed and begin the rollback."""
        self._record_problem(why, now)
        self._begin_rollback(now)

    def step(self, sight: Observation | None, now: int) -> list[Act]:
        """Advance the drill using the latest observation of the cluster, and return the actions to perform.

        `sight` is the observation, or None if the controller did not respond.
        """
        if sight is None:
            self._calm_since = None
            if now - self._seen_at >= CONTROLLER_TIMEOUT_MS:
                self._record_problem(f"the controller on {self._mark.origin} stopped responding", now)
                self.is_over = True
            return []
        self._seen_at, self.at_end = now, sight.places
        self._follow_fencing(sight, now)
        self._follow(sight, now)
        return self._roll_back(sight, now) if self.turned_at else self._fail_over(sight, now)

    def _follow_fencing(self, sight: Observation, now: int) -> None:
        """Record failed or unplanned fencing. The only planned fencing is that of the target node in a reset drill."""
        planned = self._mark.node if self._mark.kind == "reset" and self._is_ordered else None
        for each in sight.fencings:
            # When the DC is reset, its own request may be recorded as failed merely because the DC is gone.
            if each.state.failed and not each.origin == each.target == planned:
                self._record_problem(f"fencing of {each.target} failed", now)
            elif each.has_fenced and each.target != planned:
                self.abort(f"{each.target} was fenced, which was not planned", now)
            elif each.has_fenced:
                self._is_reset = True
        if planned and sight.refusal:
            self._record_problem(sight.refusal, now)
        if self._has_returned and not sight.is_member:
            self._record_problem(f"{self._mark.node} left the cluster again after its return", now)

    def _follow(self, sight: Observation, now: int) -> None:
        node, kind = self._mark.node, self._mark.kind
        for sentence in sight.mishaps:
            self._record_problem(sentence, now)
        for other in sight.missing:
            self.abort(f"{other} went offline during the drill", now)
        if not sight.has_mark and not self._is_judged:
            self.abort(
                "the drill's record is no longer in the CIB: the DC rolled the drill back, or a user "
                "deleted the record",
                now,
            )
        if kind == "move" and not sight.is_online:
            self.abort(f"{node} went offline during the drill", now)
        if self._was_held and not sight.is_held and not self.turned_at:
            self.abort(f"the standby attribute of {node} was changed during the drill", now)
        self._was_held = self._was_held or sight.is_held
        if not self._is_ordered or self._is_gone:
            return
        # In a large cluster, the node may leave and rejoin between two polls.
        was_away = sight.refusal == "" if kind == "reset" else self._was_leaving and not sight.is_leaving
        self._was_leaving = self._was_leaving or sight.is_leaving
        if was_away or not sight.is_member:
            self._is_gone, self._calm_since = True, None
            self._record_step(f"{node} has left the cluster", now)
        elif sight.refusal or (kind == "stop" and not self._was_leaving and now - self._began >= BEGIN_MS):
            self._is_ordered = False
            self.abort(sight.refusal or f"{node} did not begin to stop", now)

    def _fail_over(self, sight: Observation, now: int) -> list[Act]:
        node, kind = self._mark.node, self._mark.kind
        if now - self._began >= self._out_ms:
            self.abort(f"the cluster did not become idle within {self._out_ms // 60_000} min", now)
            return self._roll_back(sight, now)
        if kind != "move" and not self._is_ordered:
            self._is_ordered = True
            self._record_step(
                f"{node} is being reset" if kind == "reset" else f"stopping the cluster software on {node}", now
            )
            return [Act.RESET if kind == "reset" else Act.STOP]
        if kind != "move" and not self._is_gone:
            return []
        if not sight.is_held:
            self._record_step(
                f"putting {node} in standby" + ("" if kind == "move" else " to prevent an early failback"), now
            )
            return [Act.HOLD]
        if not self._has_settled(sight, now, f"without {node}", is_ready=not sight.is_unclean):
            return []
        if kind == "reset" and not self._is_reset and sight.refusal is None:
            self._record_problem(f"{node} left the cluster, but its reset was not confirmed", now)
        self.without, self.hosts_without = sight.places, sight.hosts
        self._begin_rollback(now)
        return self._roll_back(sight, now)

    def _roll_back(self, sight: Observation, now: int) -> list[Act]:
        node, is_late = self._mark.node, now - self.turned_at >= RETURN_MS
        if not self._is_judged:
            is_to_go = self._is_ordered and not self._is_gone
            is_here = sight.is_online and not sight.is_leaving and not is_to_go
            if is_here and self._is_gone:
                self._has_returned = True
                self._record_step(f"{node} has rejoined", now)
            # The drill did not stop the node, so it does not wait for it.
            is_lost = self._mark.kind == "move" and not sight.is_online
            is_ready = (is_here or is_lost) and not sight.is_held
            self._is_judged = self._has_settled(sight, now, "at the end", is_ready=is_ready)
            if is_late and not self._is_judged:
                what = "the cluster did not become idle" if is_here else f"{node} did not rejoin"
                self._record_problem(f"{what} within {RETURN_MS // 60_000} min", now)
                self._is_judged = True
        if self._is_judged:
            self.is_undone = not sight.has_mark and not sight.is_held
            self.is_over = self.is_undone or now - self.turned_at >= RETURN_MS + CONTROLLER_TIMEOUT_MS
            return [] if self.is_over else [Act.ERASE]
        acts = [Act.RELEASE] if sight.is_held else []
        if sight.is_held:
            self._record_step(f"taking {node} out of standby", now)
        if self._is_gone and not sight.is_member and self._mark.by_ssh and now >= self._start_at:
            self._start_at = now + START_EVERY_MS
            acts.append(Act.START)
        return acts

    def _has_settled(self, sight: Observation, now: int, when: str, *, is_ready: bool) -> bool:
        """Return whether the cluster has settled. If so, record any services that are still down or out of sync."""
        if not is_ready or not sight.is_idle:
            self._calm_since = None
            return False
        self._calm_since = now if self._calm_since is None else self._calm_since
        down = [name for name, nodes in sight.places.items() if not nodes]
        is_hopeless = bool(down and sight.mishaps)
        if now - self._calm_since < (PATIENCE_MS if (down or sight.silent) and not is_hopeless else SETTLE_MS):
            return False
        if sight.unsynced and not (down or sight.silent or self.troubles):
            if now - self._calm_since < SYNC_MS:
                self._record_step(f"waiting for the replicas to be in sync {when}", now)
                return False
            self._record_problem(f"replicas not in sync {when}: {', '.join(sight.unsynced)}", now)
        if down:
            self._record_problem(f"services down {when}: {', '.join(down)}", now)
        if sight.silent:
            self._record_problem(f"client checks failing {when}: {', '.join(sight.silent)}", now)
        if not down and not sight.silent:
            self._record_step(f"all services are running {when}", now)
        return True

    def _begin_rollback(self, now: int) -> None:
        if not self.turned_at:
            self.turned_at, self._calm_since = now, None

    def _record_problem(self, text: str, now: int) -> None:
        if text not in self.troubles:
            self.troubles.append(text)
            self._record_step(text, now)

    def _record_step(self, text: str, now: int) -> None:
        if all(each.text != text for each in self.steps):
            self.steps.append(Step(now, text))
