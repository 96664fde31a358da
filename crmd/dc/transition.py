"""The transition engine, which starts each action of a graph once, after its inputs are confirmed.

It only decides when actions start and when the transition ends. `crmd.recorded.transition_actions` builds the
operations, and `crmd.dc.result_classification` classifies their results. A failed action blocks its dependents. After
an abort, actions below the abort's priority no longer start, but actions in flight still complete here, even while a
newer transition runs.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterable
from enum import Enum
from graphlib import CycleError, TopologicalSorter

import msgspec

from cib.typed_views.claims import ClaimKey
from cib.values.scalars import INFINITY
from crmd.dc.in_flight_load import PROBES_MAX, Limit, Load, limits_of
from crmd.outbox import Outbox
from crmd.recorded.transition_actions import (
    RSC_OP,
    action_timeout_ms,
    concerned_nodes,
    jobs_max,
    waits_for_result,
)
from crmd.timers import Timer, TimerOwner
from ipc.text.integer_parsing import is_signed_number
from ipc.time_units import Milliseconds
from pengine.graph import PSEUDO_EVENT, Action, Busy, Graph, Synapse

ACTION_TIMER = Timer(TimerOwner.DC, "action")
"""The timeout for an action's result, keyed by transition number and action ID."""


class Fire(msgspec.Struct, frozen=True, tag=True):
    """Asks the DC to start this action of the transition now. `key` is the action's transition key."""

    action: Action
    key: str


class Completed(msgspec.Struct, frozen=True, tag=True):
    """Notifies the DC that a transition has ended: no action is running, and no further action can start."""

    transition: int
    aborted: str
    """The reason for the abort, or empty if the transition was not aborted."""
    unfinished: int
    """The number of actions that failed or never started."""


TransitionEffect = Fire | Completed
Admit = Callable[[Action, str, bool], ClaimKey | None]
"""Returns the claim that blocks an action, given its transition key and whether other actions can still run."""


class Progress(Enum):
    """The execution state of an action."""

    WAITING = "waiting"
    IN_FLIGHT = "in flight"
    CONFIRMED = "confirmed"
    FAILED = "failed"


class Transition:
    """The execution of one transition graph.

    Each action starts at most once, and only after all the actions that it depends on have succeeded.
    """

    def __init__(
        self,
        outbox: Outbox[TransitionEffect],
        number: int,
        graph: Graph,
        uuid: str,
        load: Load | None = None,
        node_action_limit: int = 0,
        admit: Admit = lambda *_: None,
    ) -> None:
        """Prepare a transition graph for execution.

        `load` counts the running actions of all transitions, so that concurrency limits apply to their total.
        """
        self._node_action_limit = node_action_limit
        self._outbox = outbox
        self._load = load if load is not None else Load()
        self.number = number
        self.graph = graph
        self.aborted = ""
        self.over = False
        self.detached: frozenset[Busy] | None = None
        """The resources with unfinished actions when the transition was detached by `detach`, or None."""
        self.newest = Milliseconds(0)
        """The start time of the most recent action that requires a result."""
        self._uuid = uuid
        self._begun = False
        self._abort_priority = 0
        self._actions: dict[int, Action] = {}
        self._synapse_of: dict[int, Synapse] = {}
        self._progress: dict[int, Progress] = {}
        self._missing: dict[int, int] = {}
        """The number of unconfirmed inputs of each waiting action."""
        self._needed_by: dict[int, list[int]] = {}
        self._position: dict[int, int] = {}
        self._ready: list[tuple[int, int]] = []
        """Heap of (position in the graph, action id)."""
        self._in_flight: dict[int, Milliseconds] = {}
        """The start time of each action in flight, in start order."""
        self._blocked: dict[Limit, list[tuple[int, int]]] = {}
        """For each concurrency limit, a heap of the actions that wait for one of its slots."""
        self._admit = admit
        self._rejected: dict[ClaimKey, list[tuple[int, int]]] = {}
        """For each claim, the actions that wait for its release."""
        for position, synapse in enumerate(graph.synapses):
            self._read(position, synapse)

    def _read(self, position: int, synapse: Synapse) -> None:
        inputs = tuple(dict.fromkeys(synapse.inputs))
        for action in synapse.actions:
            self._actions[action.id] = action
            self._synapse_of[action.id] = synapse
            self._progress[action.id] = Progress.WAITING
            self._position[action.id] = position
            # An input that is missing from the graph is never confirmed, so its dependents never start.
            self._missing[action.id] = len(inputs)
            for needed in inputs:
                self._needed_by.setdefault(needed, []).append(action.id)
            if not inputs:
                heapq.heappush(self._ready, (position, action.id))

    @property
    def in_flight(self) -> tuple[Action, ...]:
        """The actions that have started but have no result yet, in the order in which they started."""
        return tuple(self._actions[identity] for identity in self._in_flight)

    def in_flight_since(self, action: Action) -> Milliseconds:
        """Return the start time of an action in flight."""
        return self._in_flight[action.id]

    @property
    def unfinished(self) -> tuple[Action, ...]:
        """The actions in flight and those that may still start, excluding pseudo-actions."""
        waiting = [*self._in_flight, *(identity for _, identity in self._ready)]
        waiting += [
            identity for blocked in (*self._blocked.values(), *self._rejected.values()) for _, identity in blocked
        ]
        found = dict.fromkeys(waiting)
        while waiting:
            after = (each for each in self._needed_by.get(waiting.pop(), ()) if each not in found)
            new = [each for each in after if self._synapse_of[each].priority >= self._abort_priority]
            found.update(dict.fromkeys(new))
            waiting += new
        return tuple(self._actions[identity] for identity in found if self._actions[identity].kind != PSEUDO_EVENT)

    @property
    def busy(self) -> frozenset[Busy] | None:
        """The resources that have unfinished actions in this transition.

        The value is None if any unfinished action, such as fencing, does not belong to a resource.
        """
        found: set[Busy] = set()
        for action in self.unfinished:
            if action.kind != RSC_OP or action.resource is None:
                return None
            found.update(Busy(action.resource.id, node) for node in concerned_nodes(action))
        return frozenset(found)

    @property
    def withheld(self) -> frozenset[Busy]:
        """The resources that newer transitions must not act on, because this transition may still act on them.

        The set is empty unless this transition was aborted or continues in the background (see `detach`).
        """
        if self.aborted:
            return self.busy or frozenset()
        return self.detached or frozenset()

    @property
    def in_vain(self) -> bool:
        """Whether the transition made no progress: at least one action failed and none succeeded.

        Pseudo-actions are ignored.
        """
        real = (identity for identity, action in self._actions.items() if action.kind != PSEUDO_EVENT)
        reached = {self._progress[identity] for identity in real}
        return Progress.FAILED in reached and Progress.CONFIRMED not in reached

    @property
    def not_started(self) -> set[int]:
        """The ids of the actions that have not started."""
        return {identity for identity, progress in self._progress.items() if progress is Progress.WAITING}

    @property
    def rejected(self) -> list[tuple[Action, ClaimKey]]:
        """The actions that wait for the release of a claim, each with that claim."""
        return [(self._actions[identity], key) for key, entries in self._rejected.items() for _, identity in entries]

    def ordering_loop(self) -> list[Action]:
        """Return actions that wait for each other in a loop, in order, or an empty list if there is no loop."""
        try:
            TopologicalSorter({each: self._synapse_of[each].inputs for each in sorted(self.not_started)}).prepare()
        except CycleError as error:
            loop = [self._actions[identity] for identity in error.args[1][1:]]
            first = min(range(len(loop)), key=lambda index: loop[index].task_key)
            return loop[first:] + loop[:first]
        return []

    def action(self, identity: int) -> Action | None:
        """Return the action with this ID, or None."""
        return self._actions.get(identity)

    def progress(self, identity: int) -> Progress | None:
        """Return an action's execution state, or None if the graph has no such action."""
        return self._progress.get(identity)

    def key(self, action: Action) -> str:
        """The transition key: `action:transition:expected-rc:uuid`."""
        return f"{action.id}:{self.number}:{expected_rc(action)}:{self._uuid}"

    def start(self, now: Milliseconds) -> None:
        """Start the actions that depend on no other action.

        Call this once. The remaining actions start as results arrive.
        """
        self._begun = True
        self._advance(now)

    def resume(self, now: Milliseconds) -> None:
        """Start actions that a concurrency limit held back, after another transition has freed capacity."""
        if self._begun:
            self._advance(now)

    def claims_changed(self, keys: Iterable[ClaimKey], now: Milliseconds) -> None:
        """Check the actions that wait for these claims again."""
        if self._rejected:
            self._retry(keys)
            self._advance(now)

    def _retry(self, keys: Iterable[ClaimKey]) -> None:
        for key in keys:
            for entry in self._rejected.pop(key, ()):
                heapq.heappush(self._ready, entry)

    def confirm(self, identity: int, now: Milliseconds) -> None:
        """Mark a running action as successful, and start the actions that waited for it.

        Do nothing if the action is not running.
        """
        if self._progress.get(identity) is Progress.IN_FLIGHT:
            self._remove_in_flight(identity)
            self._settle(identity)
            self._advance(now)

    def fail(self, identity: int, now: Milliseconds) -> None:
        """Mark an action in flight as failed, which blocks its dependents."""
        if self._progress.get(identity) is Progress.IN_FLIGHT:
            self._remove_in_flight(identity)
            self._progress[identity] = Progress.FAILED
            self._advance(now)

    def abort(self, reason: str, now: Milliseconds, priority: int = INFINITY) -> None:
        """Prevent all actions with a priority below `priority` from starting."""
        if priority > self._abort_priority and not self.over:
            self._abort_priority = priority
            self._retry(list(self._rejected))
            self.aborted = self.aborted or reason
            self._blocked = {
                limit: sorted(entry for entry in blocked if self._synapse_of[entry[1]].priority >= priority)
                for limit, blocked in self._blocked.items()
            }
        if not self._begun:
            self._ready.clear()
        self._advance(now)

    def detach(self) -> bool:
        """Let this transition continue in the background while the scheduler plans for other resources.

        Return False if that is not possible. The transition must be running, and all its unfinished actions must be
        resource operations.
        """
        if self._begun and not self.aborted:
            self.detached = self.busy
        return self.detached is not None and not self.aborted

    def _remove_in_flight(self, identity: int) -> None:
        del self._in_flight[identity]
        self._load.remove(limits_of(self._actions[identity]))
        self._outbox.cancel(ACTION_TIMER.of(self.number, identity))

    def _settle(self, identity: int) -> None:
        self._progress[identity] = Progress.CONFIRMED
        for dependent in self._needed_by.get(identity, ()):
            self._missing[dependent] -= 1
            if self._missing[dependent] == 0:
                heapq.heappush(self._ready, (self._position[dependent], dependent))

    def _advance(self, now: Milliseconds) -> None:
        if self.over:
            return
        self._start_ready(now, may_delay=True)
        if self._rejected and not self._in_flight:
            self._retry(list(self._rejected))
            self._start_ready(now, may_delay=False)
        if not self._in_flight and not any(self._blocked.values()):
            self.over = True
            unfinished = sum(progress is not Progress.CONFIRMED for progress in self._progress.values())
            self._outbox.put(Completed(self.number, self.aborted, unfinished))

    def _start_ready(self, now: Milliseconds, *, may_delay: bool) -> None:
        self._unblock()
        while self._ready:
            entry = heapq.heappop(self._ready)
            action = self._actions[entry[1]]
            if self._synapse_of[action.id].priority >= self._abort_priority:
                reached = next((limit for limit in limits_of(action) if self._free_slots(limit) <= 0), None)
                if reached is not None:
                    heapq.heappush(self._blocked.setdefault(reached, []), entry)
                elif claim := self._admit(action, self.key(action), may_delay):
                    self._rejected.setdefault(claim, []).append(entry)
                else:
                    self._fire(action, now)
            if not self._ready:
                self._unblock()  # A slot is still free if its action was blocked again by another limit.

    def _unblock(self) -> None:
        """Make one waiting action ready for each free slot."""
        for limit, blocked in self._blocked.items():
            for _ in range(min(len(blocked), self._free_slots(limit)) if blocked else 0):
                heapq.heappush(self._ready, heapq.heappop(blocked))

    def _free_slots(self, limit: Limit) -> int:
        match limit.kind:
            case "actions":
                slots = self.graph.batch_limit
            case "probes":
                slots = 0 if self.graph.batch_limit > 0 else PROBES_MAX
            case "migrations":
                slots = self.graph.migration_limit
            case "operations":
                own = self._load.node_limits.get(limit.node)
                slots = jobs_max(self._node_action_limit if own is None else own)
        return slots - self._load.in_flight[limit] if slots > 0 else INFINITY

    def _fire(self, action: Action, now: Milliseconds) -> None:
        assert self._progress[action.id] is Progress.WAITING
        if action.kind == PSEUDO_EVENT:
            if action.task == "stonith":
                self._outbox.put(Fire(action, self.key(action)))  # The DC must record the guest node as down.
            self._settle(action.id)
            return
        if not waits_for_result(action):
            self._outbox.put(Fire(action, self.key(action)))
            self._settle(action.id)
            return
        self._progress[action.id] = Progress.IN_FLIGHT
        self._in_flight[action.id] = self.newest = now
        self._load.add(limits_of(action))
        self._outbox.put(Fire(action, self.key(action)))
        if action.kind == RSC_OP:
            at = now + action_timeout_ms(action) + self.graph.cluster_delay_ms
            self._outbox.timer(ACTION_TIMER.of(self.number, action.id), at)


def expected_rc(action: Action) -> int:
    """Return the exit code expected from an action's agent, which is op_target_rc or 0."""
    text = (action.attributes or {}).get("CRM_meta_op_target_rc", "0")
    return int(text) if is_signed_number(text) else 0
