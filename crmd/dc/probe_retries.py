"""Repeats and reports an inconclusive probe before it counts as a failure. See docs/design/claims.md."""

from __future__ import annotations

from dataclasses import dataclass

from msgspec.structs import replace

from cib.typed_views.claims import Claim, ClaimKey
from cib.values.attribute_names import base_name
from cib.values.scalars import is_true
from cib.values.ticket_leases import lease_end
from crmd.claims.evidence import needs_claims
from crmd.claims.ledger import Ledger
from crmd.dc.outbox import DcOutbox
from crmd.dc.reprobing import Reprobing
from crmd.dc.result_classification import describe_result
from crmd.recorded.cib_view import CibView
from crmd.recorded.inconclusive_probes import Tolerance, is_deferred, is_tolerated, with_tolerance
from crmd.timers import Timer, TimerOwner
from ipc.status_notices import Notices, Topic
from ipc.time_units import Milliseconds
from lrmd.action_types import announces_migration, is_probe
from lrmd.messages import Finished, Operation
from pengine.graph import MAY_ARRIVE_FROM, Graph

DEFERRED_PROBE_TIMER = Timer(TimerOwner.DC, "deferred-probe")
RETRY_PERIOD_MS = 20_000
"""How long after the first inconclusive result the resource and its related resources are left alone."""
RETRY_DELAY_MS = 2000
DEFERRED_INTERVAL_MS = 30_000
_RETRY_ACTION_IDS = 100_000_000
"""A retry keeps the transition number of its probe, with an action ID above those of any graph."""


@dataclass(slots=True)
class _Unanswered:
    """A resource whose probes on a node have been inconclusive."""

    retry_until: int
    reason: str
    due_at: int | None = None
    """The time at which a deferred probe is repeated."""


class ProbeRetries:
    """The inconclusive probes that do not count as failures yet. Their claims prevent a second instance meanwhile."""

    def __init__(self, outbox: DcOutbox, cib: CibView, ledger: Ledger, reprobing: Reprobing) -> None:
        self._outbox = outbox
        self._cib = cib
        self._ledger = ledger
        self._reprobing = reprobing
        self._unanswered: dict[ClaimKey, _Unanswered] = {}
        self._requests: dict[ClaimKey, Operation] = {}
        """The marked probes in flight. A result may have the start parameters instead of the requested ones."""

    def mark(self, node: str, operation: Operation, graph: Graph | None, now: Milliseconds) -> Operation:
        """Return an operation of `graph`, with a mark if it is a probe whose inconclusive result is tolerated."""
        is_migration = announces_migration(operation) or MAY_ARRIVE_FROM in operation.meta
        if not is_probe(operation) or is_migration or not needs_claims(operation.agent):
            return operation
        key = (node, operation.resource)
        tolerance = self._choose_tolerance(key, operation, graph, now)
        if tolerance is None:
            return operation
        self._requests[key] = with_tolerance(operation, tolerance)
        return self._requests[key]

    def _choose_tolerance(
        self, key: ClaimKey, probe: Operation, graph: Graph | None, now: Milliseconds
    ) -> Tolerance | None:
        claim = self._ledger.get(*key)
        was_active = claim is not None and not claim.doubtful
        is_anonymous = "CRM_meta_clone" in probe.meta and base_name(probe.resource) == probe.resource
        if unanswered := self._unanswered.get(key):
            may_retry = now < unanswered.retry_until
        elif was_active:
            may_retry = not self._reprobing.follows_cleanup(key)
        else:
            may_retry = self._reprobing.is_repeated(key) or (not is_anonymous and self._is_active_elsewhere(key))
        if may_retry and not self._may_have_to_stop():
            return Tolerance.RETRY_ACTIVE if was_active else Tolerance.RETRY
        if was_active or not (unanswered or may_retry) or (is_anonymous and _starts(graph, key)):
            return None
        return Tolerance.DEFER if self._is_active_elsewhere(key) else None

    def _is_active_elsewhere(self, key: ClaimKey) -> bool:
        node, name = key
        claims = self._ledger.of_primitive(base_name(name))
        return any(each.resource == name and each.node != node and not each.doubtful for each in claims)

    def _may_have_to_stop(self) -> bool:
        """Return whether the quorum or a ticket is lost. Another partition or site then relies on timely stops."""
        root = self._cib.document.root
        for ticket in root.iterfind("status/tickets/ticket_state"):
            end = lease_end(dict(ticket.items()))
            if not is_true(ticket.get("granted")) or (end is not None and end <= self._cib.wall):
                return True
        return not is_true(root.get("have-quorum")) and self._cib.options().configured_quorum_policy != "ignore"

    def after_result(self, node: str, result: Finished, now: Milliseconds) -> Operation | None:
        """Take note of a recorded result, and return the probe to run next, if any."""
        name = result.operation.resource
        key = (node, name)
        if result.operation.interval_ms:
            return None
        request = self._requests.pop(key, None)
        if not is_tolerated(result):
            self._unanswered.pop(key, None)
            return None
        reason = describe_result(result)
        if key not in self._unanswered or self._unanswered[key].reason != reason:
            text = f"the probe of {name} on {node} {reason}; repeating the probe before it counts as a failure"
            self._outbox.note("warning", "probe.inconclusive", text, node=node, resource=name, reason=reason)
        unanswered = self._unanswered.setdefault(key, _Unanswered(self._retry_end(key, now), reason))
        unanswered.reason = reason
        unanswered.due_at = now + DEFERRED_INTERVAL_MS if is_deferred(result) else None
        if request is None or is_deferred(result) or now >= unanswered.retry_until or self._may_have_to_stop():
            return None
        self._requests[key] = request
        unique_key = f"{_RETRY_ACTION_IDS + result.call_id}:{request.transition_key.partition(':')[2]}"
        return replace(request, start_delay_ms=RETRY_DELAY_MS, transition_key=unique_key)

    def _retry_end(self, key: ClaimKey, now: Milliseconds) -> int:
        """Return when the retries end. Deferrable probes share their node's period, so that a group waits only once."""
        claim = self._ledger.get(*key)
        ends = [now + RETRY_PERIOD_MS]
        if claim is not None and claim.doubtful and self._is_active_elsewhere(key):
            ends += (each.retry_until for (node, _), each in self._unanswered.items() if node == claim.node)
        return min(ends)

    @property
    def needs_review(self) -> bool:
        """Whether a probe is deferred although its resource is no longer active on another node."""
        deferred = (key for key, each in self._unanswered.items() if each.due_at is not None)
        return not all(map(self._is_active_elsewhere, deferred))

    def review(self, now: Milliseconds) -> None:
        """Request the deferred probes that are due, including those of an earlier DC."""
        self._unanswered = {key: each for key, each in self._unanswered.items() if self._ledger.get(*key)}
        for claim in self._ledger:
            if claim.doubtful:
                self._review_claim(claim, now)
            elif claim.key in self._unanswered:
                self._unanswered[claim.key].due_at = None
        if times := [each.due_at for each in self._unanswered.values() if each.due_at is not None]:
            self._outbox.timer(DEFERRED_PROBE_TIMER, min(times))

    def _review_claim(self, claim: Claim, now: Milliseconds) -> None:
        inherited = _Unanswered(now + RETRY_PERIOD_MS, "was inconclusive", now + RETRY_DELAY_MS)
        unanswered = self._unanswered.setdefault(claim.key, inherited)
        if not self._ledger.configured.is_configured(claim.primitive):
            unanswered.due_at = None
            self._ledger.put(replace(claim, doubtful=False))  # A deleted resource is stopped instead of probed.
        elif unanswered.due_at is not None and (now >= unanswered.due_at or not self._is_active_elsewhere(claim.key)):
            unanswered.due_at = None
            self._reprobing.request(*claim.key)

    @property
    def notices(self) -> Notices:
        """One status notice for each node with inconclusive probes."""
        by_node: dict[str, list[str]] = {}
        for node, name in self._unanswered:
            by_node.setdefault(node, []).append(name)
        notices: Notices = {}
        for node, names in by_node.items():
            text = (
                f"The state of {', '.join(names)} on {node} is unknown, because the probe of {names[0]} "
                f"{self._unanswered[node, names[0]].reason}. The cluster repeats the probe. Fix the cause on {node} "
                f"before you stop or move the service, because a failed stop would cause the fencing of {node}."
            )
            notices[text] = Topic("inconclusive-probe", tuple(map(base_name, names)))
        return notices


def _starts(graph: Graph | None, key: ClaimKey) -> bool:
    """Return whether a graph starts a resource on a node."""
    actions = (action for synapse in (graph.synapses if graph else ()) for action in synapse.actions)
    return any(each.task == "start" and each.resource and (each.node_name, each.resource.id) == key for each in actions)
