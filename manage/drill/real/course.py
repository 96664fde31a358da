"""The course of a drill (a core): the node goes, the services are looked at, the node comes back, and they are again.

Whatever goes wrong leads to the way back at once. What is asked for and has not come about is asked for again.
Times are milliseconds since the epoch.
"""

from __future__ import annotations

from enum import Enum, auto

from msgspec import Struct

from crmd.drill_mark import RETURN_MS, START_EVERY_MS, DrillMark
from crmd.incidents.records import Step
from manage.drill.forecast import some
from manage.status.model import FencingView

CALM_MS = 1500
"""So long the cluster has to be idle before that is believed: what has just happened may not have reached the DC."""
PATIENCE_MS = 30_000
"""So long an idle cluster is given for what is not served, or does not answer: a promotion may wait for a monitor."""
SYNC_MS = 300_000
"""How long the replicas of an idle cluster may take to be in sync again."""
BEGIN_MS = 60_000
"""Within this time a node that was told to stop has begun to."""
OUT_MS = 900_000
"""For the way out, or three times what is foretold."""
BLIND_MS = 120_000
"""Without its own controller the command gives up after this time, and the DC has taken over long before."""

Places = dict[str, tuple[str, ...]]
"""By service, its nodes; none where it is not served."""


class Act(Enum):
    """What the command does."""

    HOLD = auto()
    """Put the node in standby. One that was stopped or reset gets nothing back before the services were looked at."""
    STOP = auto()
    RESET = auto()
    RELEASE = auto()
    START = auto()
    ERASE = auto()


class Sight(Struct, frozen=True, kw_only=True):
    """The cluster at one moment."""

    has_mark: bool = True
    is_held: bool = False
    is_member: bool = True
    is_online: bool = True
    """The node can be given something to run, but for a standby."""
    is_leaving: bool = False
    is_unclean: bool = False
    is_idle: bool = True
    missing: tuple[str, ...] = ()
    """Other nodes that were there at the beginning."""
    places: Places = {}
    mishaps: tuple[str, ...] = ()
    """What has failed since the beginning."""
    silent: tuple[str, ...] = ()
    """What clients ask in vain."""
    refusal: str | None = None
    """Why the stop or the reset was not done; empty: it was. None: that is not known yet."""
    fencings: tuple[FencingView, ...] = ()
    """The fencing actions since the drill began."""
    unsynced: tuple[str, ...] = ()
    """The replicas that are not known to be in sync again."""
    hosts: dict[str, str] = {}
    """The host of each replica of a bundle."""


class Course:
    """Owns how far a drill is. Invariant: the node is taken out at most once, and only while the mark is seen."""

    def __init__(self, mark: DrillMark, foretold_ms: int, now: int) -> None:
        self._mark = mark
        self._began = self._seen_at = now
        self._out_ms = max(OUT_MS, 3 * foretold_ms)
        self._calm_since: int | None = None
        self._start_at = 0
        self._is_ordered = self._was_held = self._was_leaving = self._is_gone = self._is_judged = False
        self._has_returned = self._is_reset = False
        self.steps: list[Step] = []
        self.troubles: list[str] = []
        """Why it has not passed."""
        self.without: Places | None = None
        """Where the services came to rest without the node; None: it did not get so far."""
        self.at_end: Places = {}
        self.hosts_without: dict[str, str] = {}
        self.turned_at = 0
        """When the way back began."""
        self.is_over = False
        self.is_undone = False
        """Nothing of it is left in the configuration."""

    def break_off(self, why: str, now: int) -> None:
        """Go back, and let it count as not passed."""
        self._trouble(why, now)
        self._turn(now)

    def step(self, sight: Sight | None, now: int) -> list[Act]:
        """`sight` None: the controller of this node does not answer."""
        if sight is None:
            self._calm_since = None
            if now - self._seen_at >= BLIND_MS:
                self._trouble(f"the cluster does not answer on {self._mark.origin} any more", now)
                self.is_over = True
            return []
        self._seen_at, self.at_end = now, sight.places
        self._follow_fencing(sight, now)
        self._follow(sight, now)
        return self._back(sight, now) if self.turned_at else self._out(sight, now)

    def _follow_fencing(self, sight: Sight, now: int) -> None:
        """Only a reset plans any fencing, and only that of its own node."""
        planned = self._mark.node if self._mark.kind == "reset" and self._is_ordered else None
        for each in sight.fencings:
            # When the DC is reset, its own request may be recorded as failed merely because the DC is gone.
            if each.state.failed and not each.origin == each.target == planned:
                self._trouble(f"fencing of {each.target} failed", now)
            elif each.has_fenced and each.target != planned:
                self.break_off(f"{each.target} was fenced, which was not planned", now)
            elif each.has_fenced:
                self._is_reset = True
        if planned and sight.refusal:
            self._trouble(sight.refusal, now)
        if self._has_returned and not sight.is_member:
            self._trouble(f"{self._mark.node} left the cluster again after its return", now)

    def _follow(self, sight: Sight, now: int) -> None:
        node, kind = self._mark.node, self._mark.kind
        for sentence in sight.mishaps:
            self._trouble(sentence, now)
        for other in sight.missing:
            self.break_off(f"{other} went missing meanwhile", now)
        if not sight.has_mark and not self._is_judged:
            self.break_off("its mark is gone: the DC has taken it back, or somebody has deleted it", now)
        if kind == "move" and not sight.is_online:
            self.break_off(f"{node} went missing meanwhile", now)
        if self._was_held and not sight.is_held and not self.turned_at:
            self.break_off(f"somebody has changed the standby of {node}", now)
        self._was_held = self._was_held or sight.is_held
        if not self._is_ordered or self._is_gone:
            return
        # In a large cluster it may have gone and come between two sights.
        was_away = sight.refusal == "" if kind == "reset" else self._was_leaving and not sight.is_leaving
        self._was_leaving = self._was_leaving or sight.is_leaving
        if was_away or not sight.is_member:
            self._is_gone, self._calm_since = True, None
            self._tell(f"{node} is out of the cluster", now)
        elif sight.refusal or (kind == "stop" and not self._was_leaving and now - self._began >= BEGIN_MS):
            self._is_ordered = False
            self.break_off(sight.refusal or f"{node} did not begin to stop", now)

    def _out(self, sight: Sight, now: int) -> list[Act]:
        node, kind = self._mark.node, self._mark.kind
        if now - self._began >= self._out_ms:
            self.break_off(f"the cluster did not come to rest within {self._out_ms // 60_000} min", now)
            return self._back(sight, now)
        if kind != "move" and not self._is_ordered:
            self._is_ordered = True
            self._tell(f"{node} is being reset" if kind == "reset" else f"the software of {node} is being stopped", now)
            return [Act.RESET if kind == "reset" else Act.STOP]
        if kind != "move" and not self._is_gone:
            return []
        if not sight.is_held:
            self._tell(f"{node} is put in standby" + ("" if kind == "move" else ", in case it is back early"), now)
            return [Act.HOLD]
        if not self._is_at_rest(sight, now, f"without {node}", is_ready=not sight.is_unclean):
            return []
        if kind == "reset" and not self._is_reset and sight.refusal is None:
            self._trouble(f"{node} left the cluster, but its reset was not confirmed", now)
        self.without, self.hosts_without = sight.places, sight.hosts
        self._turn(now)
        return self._back(sight, now)

    def _back(self, sight: Sight, now: int) -> list[Act]:
        node, is_late = self._mark.node, now - self.turned_at >= RETURN_MS
        if not self._is_judged:
            is_to_go = self._is_ordered and not self._is_gone
            is_here = sight.is_online and not sight.is_leaving and not is_to_go
            if is_here and self._is_gone:
                self._has_returned = True
                self._tell(f"{node} is back", now)
            is_lost = self._mark.kind == "move" and not sight.is_online  # no drill's doing, and not waited for
            is_ready = (is_here or is_lost) and not sight.is_held
            self._is_judged = self._is_at_rest(sight, now, "at the end", is_ready=is_ready)
            if is_late and not self._is_judged:
                what = "the cluster did not come to rest" if is_here else f"{node} did not come back"
                self._trouble(f"{what} within {RETURN_MS // 60_000} min", now)
                self._is_judged = True
        if self._is_judged:
            self.is_undone = not sight.has_mark and not sight.is_held
            self.is_over = self.is_undone or now - self.turned_at >= RETURN_MS + BLIND_MS
            return [] if self.is_over else [Act.ERASE]
        acts = [Act.RELEASE] if sight.is_held else []
        if sight.is_held:
            self._tell(f"the standby of {node} is ended", now)
        if self._is_gone and not sight.is_member and self._mark.by_ssh and now >= self._start_at:
            self._start_at = now + START_EVERY_MS
            acts.append(Act.START)
        return acts

    def _is_at_rest(self, sight: Sight, now: int, when: str, *, is_ready: bool) -> bool:
        """Whether there is nothing more to wait for; what is wrong then is noted."""
        if not is_ready or not sight.is_idle:
            self._calm_since = None
            return False
        self._calm_since = now if self._calm_since is None else self._calm_since
        down = [name for name, nodes in sight.places.items() if not nodes]
        is_hopeless = bool(down and sight.mishaps)
        if now - self._calm_since < (PATIENCE_MS if (down or sight.silent) and not is_hopeless else CALM_MS):
            return False
        if sight.unsynced and not (down or sight.silent or self.troubles):
            if now - self._calm_since < SYNC_MS:
                self._tell(f"waiting for the replicas to be in sync {when}", now)
                return False
            self._trouble(f"not in sync {when}: {some(sight.unsynced)}", now)
        if down:
            self._trouble(f"not served {when}: {some(down)}", now)
        if sight.silent:
            self._trouble(f"no answer {when}: {some(sight.silent)}", now)
        if not down and not sight.silent:
            self._tell(f"{when} every service runs", now)
        return True

    def _turn(self, now: int) -> None:
        if not self.turned_at:
            self.turned_at, self._calm_since = now, None

    def _trouble(self, text: str, now: int) -> None:
        if text not in self.troubles:
            self.troubles.append(text)
            self._tell(text, now)

    def _tell(self, text: str, now: int) -> None:
        if all(each.text != text for each in self.steps):
            self.steps.append(Step(now, text))
