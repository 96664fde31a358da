"""Implement `start-retry-delay`: clear a resource's failures if that lets it start and interrupts nothing.

Clearing a failure changes scores, so it can move or restart any resource. Each retry is therefore tested first, in a
*trial*: a scheduler run on a copy of the state that lacks the failure. See docs/design/scheduler.md.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable
from datetime import datetime
from typing import NamedTuple

from msgspec.structs import replace

from cib.values.attribute_names import failures_of, promotion_score_name
from cib.values.scalars import INFINITY, score_or
from ipc.status_notices import state_topic
from pengine.constants import CLONE, OPTIONAL, PRIMITIVE, RUNNABLE
from pengine.document.cluster_state import ClusterState, NameValueSet, NodeStatus
from pengine.graph import START_RETRY
from pengine.placement.colocations import this_with_colocations
from pengine.placement.node_ranking import assigned_nodes
from pengine.status.failcounts import clear_failcount
from pengine.status.retryable_failures import RetryableFailure, recorded_name, retryable_failures
from pengine.working_set.cluster_model import Cluster
from pengine.working_set.constraint_types import StartRetry

_RECHECK_S = 5
_TRIALS_MIN, _TRIAL_RESOURCES_MAX = 3, 1000
"""Beyond the minimum, the trials of one run schedule at most this many resources, so that failovers stay fast."""
_INTERRUPTING = ("stop", "demote", "migrate_to")

Trial = Callable[[ClusterState], Cluster]


class _Plan(NamedTuple):
    """The changes that a scheduler run requires, each as (resource, task, node)."""

    starts: set[tuple[str, str, str]]
    interruptions: set[tuple[str, str, str]]

    def has_start(self, failed: RetryableFailure) -> bool:
        return (failed.name, "start", failed.node.name) in self.starts


def schedule_start_retries(cluster: Cluster, trial: Trial) -> None:
    """Schedule the retries that are due, and record the next retry of each resource in `cluster.start_retries`."""
    found = sorted(retryable_failures(cluster), key=lambda each: (each.due, each.name))
    if not found or cluster.options.stop_all_resources:
        return
    selection = _Selection(cluster, trial)
    selection.select(found)
    for each in selection.accepted:
        clear_failcount(cluster, each.resource, each.node, "the start is retried").meta[START_RETRY] = "true"
    # The end of a transition does not run the scheduler, although it may remove the obstacle to a retry.
    for each in found:
        if each.due > cluster.now:
            cluster.context.note_recheck(each.due)
        elif each in selection.waiting or any(selection.baseline):
            cluster.context.note_recheck(cluster.now + _RECHECK_S)
    _report(cluster, selection)


class _Selection:
    """Sorts failures into those to retry now, those to retry later, and those that would interrupt a resource."""

    def __init__(self, cluster: Cluster, trial: Trial) -> None:
        self._cluster = cluster
        self._trial = trial
        self._trials_left = max(_TRIALS_MIN, _TRIAL_RESOURCES_MAX // len(cluster.whole_state.resources))
        self.baseline = self._plan = _plan_of(cluster)
        self.accepted: list[RetryableFailure] = []
        self.waiting: set[RetryableFailure] = set()
        self.refused: dict[RetryableFailure, str] = {}
        """For each refused retry, a resource that it would interrupt."""

    def select(self, found: list[RetryableFailure]) -> None:
        """Test the retries node by node. `found` is sorted by due time, so that every node gets its turn."""
        by_node: dict[str, list[RetryableFailure]] = {}
        for each in found:
            if not each.is_fatal and (primary := _primary_elsewhere(each)):
                self.refused[each] = primary
            elif not self._is_ready(each):
                self.waiting.add(each)
            else:
                by_node.setdefault(each.node.name, []).append(each)
        batches = list(by_node.values())
        if sum(len(batch) + 1 for batch in batches) > self._trials_left:
            batches.sort(key=lambda batch: self._turn(batch[0].node.name))
        for batch in batches:
            # A second node would let a primitive fail over during the retry, and take running resources along.
            placed = {each.name for each in self.accepted if each.resource.settings.unique}
            self._test([each for each in batch if each.name not in placed])
        for each in list(self.refused):
            if self._may_fail_over(each):
                del self.refused[each]
                if self._is_ready(each):
                    self._test([each], may_interrupt=True)
                else:
                    self.waiting.add(each)

    def _is_ready(self, failed: RetryableFailure) -> bool:
        return failed.due <= self._cluster.now and failed.name not in map(recorded_name, failed.node.running)

    def _may_fail_over(self, failed: RetryableFailure) -> bool:
        """Return whether a retry may move other resources, as a failover would without this failure.

        The wait before each such failover grows, so a service that is broken on all nodes moves only rarely.
        """
        if failed.resource.outermost().kind >= CLONE or any(each.name == failed.name for each in self.accepted):
            return False
        return failed.is_outdated or (failed.is_granted and all(each.name != failed.name for each in self.waiting))

    def _test(self, batch: list[RetryableFailure], *, may_interrupt: bool = False) -> None:
        if not batch or not self._trials_left:
            self.waiting.update(batch)
            return
        self._trials_left -= 1
        plan = _plan_of(self._trial(_without_failures(self._cluster, [*self.accepted, *batch])))
        harm = (plan.interruptions - self.baseline.interruptions) | (self._plan.starts - plan.starts)
        # Nothing starts until the last fatal error has been cleared.
        useful = [each for each in batch if each.is_fatal or plan.has_start(each)]
        if len(useful) < len(batch):
            self._test(useful)
        elif may_interrupt or not harm:
            self.accepted += batch
            self._plan = plan
        elif len(batch) == 1:
            self.refused[batch[0]] = min(harm)[0]
        else:
            for each in sorted(batch, key=lambda one: self._turn(one.name)):
                self._test([each])

    def _turn(self, name: str) -> int:
        """Return a sort key that changes with time, so that the limit on trials excludes no retry forever."""
        return zlib.crc32(f"{name} {self._cluster.now}".encode())


def _primary_elsewhere(failed: RetryableFailure) -> str:
    """Return a resource that would have to move to the node of a retry, or "". This saves a trial in common cases."""
    for each in this_with_colocations(failed.resource):
        is_plain = max(each.primary.outermost().kind, failed.resource.outermost().kind) < CLONE
        if is_plain and each.score >= INFINITY and each.node_attribute == "#uname":
            nodes = assigned_nodes(each.primary)
            if nodes and failed.node not in nodes:
                return each.primary.id
    return ""


def _plan_of(cluster: Cluster) -> _Plan:
    plan = _Plan(set(), set())
    for action in cluster.actions:
        resource, node = action.resource, action.node
        if resource is None or node is None or resource.kind != PRIMITIVE or action.flags & OPTIONAL:
            continue
        if action.task in _INTERRUPTING and node in resource.found.running_on:
            plan.interruptions.add((recorded_name(resource), action.task, node.name))
        elif action.task in ("start", "promote") and action.flags & RUNNABLE:
            plan.starts.add((recorded_name(resource), action.task, node.name))
    return plan


def _without_failures(cluster: Cluster, cleared: list[RetryableFailure]) -> ClusterState:
    def after_retry(status: NodeStatus) -> NodeStatus:
        here = [each for each in cleared if each.node.name_lower == (status.name or "").lower()]
        if not here:
            return status
        counts = {name for each in here for name in failures_of(each.node.attributes, each.name)}
        scores = dict(pair for each in here for pair in _expected_scores(cluster, each))
        sets = [
            replace(one, pairs=tuple(pair for pair in one.pairs if pair[0] not in counts and pair[0] not in scores))
            for one in status.transient.sets
        ]
        transient = replace(status.transient, sets=(*sets, NameValueSet("", None, tuple(scores.items()))))
        failures = {f"{each.name}_last_failure_0" for each in here}
        histories = (
            replace(history, entries=tuple(entry for entry in history.entries if entry.id not in failures))
            for history in status.resources
        )
        return replace(status, transient=transient, resources=tuple(histories))

    return replace(cluster.whole_state, node_status=tuple(map(after_retry, cluster.whole_state.node_status)))


def _expected_scores(cluster: Cluster, failed: RetryableFailure) -> list[tuple[str, str]]:
    """Return the promotion scores to assume on the node of a retry: the best scores of the running instances.

    An agent sets its score only after the start. Without one, a trial would not show that the promoted role fails back.
    """
    top = failed.resource.outermost()
    scores: dict[str, int] = {}
    for node in cluster.nodes if top.kind >= CLONE else ():
        for each in node.running:
            name = promotion_score_name(recorded_name(each))
            if each.outermost() is top and name in node.attributes:
                scores[name] = max(scores.get(name, -INFINITY), score_or(node.attributes[name]))
    return [(name, str(score)) for name, score in scores.items()]


def _report(cluster: Cluster, selection: _Selection) -> None:
    waiting = sorted(selection.waiting, key=lambda each: (each.due, each.name, each.node.name))
    for each in (*selection.accepted, *waiting):
        due = max(each.due, cluster.now)
        clock = f"at {datetime.fromtimestamp(due, cluster.state.zone):%H:%M:%S %Z}" if due > cluster.now else "now"
        text = f"the next attempt to start {each.name} on {each.node.name} is due {clock}"
        cluster.start_retries.setdefault(each.name, StartRetry(each.node.name, due, text))
    for each, other in selection.refused.items():
        text = f"the start of {each.name} on {each.node.name} is not retried, because that would interrupt {other}"
        cluster.start_retries.setdefault(each.name, StartRetry(each.node.name, 0, text))
    for name, retry in cluster.start_retries.items():
        cluster.note(f"{name} has failed: {retry.text}", topic=state_topic(name))
