"""The scheduler worker, which keeps a copy of the CIB and runs the scheduler on request.

It performs no I/O: it receives encoded requests and returns encoded replies. `pengine.__main__` runs it as a process.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Generator
from contextlib import suppress
from datetime import UTC, tzinfo

import msgspec

from cib.document import Document
from cib.errors import CibError
from cib.patches.patch import Patch
from cib.values.version import CibVersion
from pengine import wire
from pengine.causes.incident_events import Cause
from pengine.causes.operation_results import ResultReader
from pengine.causes.root_cause_tracing import Tracer
from pengine.causes.scheduler_input_history import Timeline
from pengine.explain.service_availability import services
from pengine.in_flight_action_filter import without_in_flight_conflicts
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.isolated_stops import stop_times
from pengine.scheduler import finish
from pengine.status.cluster import blocked_in, read_cluster, suspended_in
from pengine.transition.fencing import with_holds
from pengine.transition.migration_announcements import (
    with_announcements,
    with_migration_sources,
    with_possible_arrivals,
    with_resolving_actions,
)
from pengine.transition.unprobed_hosts import with_unprobed_hosts
from pengine.unpack import LiveDocument

UNSEEN_MAX = 20_000
"""The maximum number of patches that are kept for the next `Look` request."""


class Worker:
    """The scheduler worker, which keeps a copy of the CIB and handles the controller's requests in order.

    Invariant: the worker either has a CIB with all received patches applied, or has recorded the error that made the
    CIB unusable. Patches are applied to the XML on arrival, but the changed elements are parsed only when the cluster
    state is needed.
    """

    def __init__(self, zone: tzinfo = UTC, *, as_run: bool = False) -> None:
        """Create a scheduler worker that has no CIB yet.

        `as_run` schedules as a live Pacekeeper cluster does, instead of reproducing Pacemaker's results (see
        `ClusterState.as_run`).
        """
        self._zone = zone
        self._as_run = as_run
        self._document: LiveDocument | None = None
        self._decisions = IncrementalScheduler()
        self._broken = "no CIB has been loaded"
        self._unseen: deque[wire.ApplyPatch] = deque(maxlen=UNSEEN_MAX)
        self._results = ResultReader()
        self._timeline = Timeline()
        self._unrecorded_at = 0
        """The time of the last patch, if the timeline does not have the resulting state."""
        self._tracing: tuple[wire.Trace, Tracer, Generator[None, None, list[Cause | None]]] | None = None

    def handle(self, payload: bytes) -> bytes | None:
        """Handle an encoded request and return its encoded reply, if it has one.

        Raise `WireError` if it is malformed.
        """
        request = wire.decode_request(payload)
        match request:
            case wire.LoadDocument(data, at_ms):
                self._load(data)
                self._record(at_ms)
            case wire.ApplyPatch(patch, at_ms):
                self._apply(patch)
                self._unrecorded_at = at_ms
                if at_ms:
                    self._unseen.append(request)
                    if self._timeline.wants(patch, at_ms):
                        self._record(at_ms)
            case wire.Look(now):
                self._record(self._unrecorded_at)
                return wire.encode_reply(self._report_services(now))
            case wire.Trace():
                return wire.encode_reply(self._trace(request))
            case wire.Schedule():
                self._record(self._unrecorded_at)
                return wire.encode_reply(self._schedule(request))
        return None

    def _record(self, at_ms: int) -> None:
        """Record the current CIB state for later root cause tracing. The next scheduler run reuses the parsed state."""
        self._unrecorded_at = 0
        if at_ms and self._document is not None:
            with suppress(CibError):  # the next scheduler run reports the error
                self._timeline.add(self._document.state(), at_ms, self._document.changes)

    def _trace(self, request: wire.Trace) -> wire.Seen:
        self._timeline.forget(request.forget_before)
        if self._tracing is not None and self._tracing[0] != request:
            (earlier, tracer, _), self._tracing = self._tracing, None
            count = len(tracer.found)
            # In a busy cluster, new interruptions can arrive before any search completes, so progress must be kept.
            if count and earlier.interruptions[:count] == request.interruptions[:count]:
                return wire.Seen(causes=tuple(tracer.found))
        if self._tracing is None:
            tracer = Tracer(list(self._timeline.inputs), request.interruptions)
            self._tracing = request, tracer, tracer.causes()
        try:
            next(self._tracing[2])
        except StopIteration as finished:
            self._tracing = None
            return wire.Seen(causes=tuple(finished.value))
        except Exception as error:  # a bug in cause tracing must not terminate the scheduler
            self._tracing = None
            return wire.Seen(trouble=repr(error), causes=(None,) * len(request.interruptions))
        return wire.Seen()

    def _discard_document(self) -> None:
        if self._document is not None:
            self._document.close()
            self._document = None
            self._decisions = IncrementalScheduler()

    def _load(self, data: bytes) -> None:
        self._discard_document()
        try:
            document = LiveDocument(Document.from_bytes(data, "the CIB"), self._zone, as_run=self._as_run)
            document.state()
            self._document = document
        except CibError as error:
            self._broken = f"cannot load the CIB: {error}"

    def _apply(self, patch: Patch) -> None:
        if self._document is None:
            return
        try:
            # A freshly loaded CIB may already include a patch that was in transit.
            if patch.target is None or patch.target > self._document.version:
                self._document.update(patch)
        except CibError as error:
            self._discard_document()
            self._broken = f"cannot apply a CIB patch: {error}"

    def _schedule(self, request: wire.Schedule) -> wire.WorkerReply:
        if self._document is not None and (difference := self._difference(self._document, request)):
            self._discard_document()
            self._broken = difference
        if self._document is None:
            return wire.Refused(request.request, self._broken)
        try:
            outcome = self._decisions.decide(self._document.state(), request.now)
        except CibError as error:
            return wire.Refused(request.request, f"cannot schedule this configuration: {error}", is_invalid=True)
        # The controller does not need the details of inputs that are not in the graph.
        graph = msgspec.structs.replace(
            outcome.graph,
            outside=(),
            suspended=suspended_in(outcome.cluster),
            blocked=blocked_in(outcome.cluster),
            advice=outcome.cluster.state.advice,
        )
        graph = with_announcements(
            without_in_flight_conflicts(graph, outcome.cluster, self._decisions.components, request.busy)
        )
        graph = with_migration_sources(with_possible_arrivals(graph, outcome.cluster), outcome.cluster)
        graph = with_unprobed_hosts(with_resolving_actions(graph, outcome.cluster), outcome.cluster)
        graph = with_holds(graph, outcome.cluster)
        for node in dict.fromkeys(each.node for each in request.lost):
            resources = [each.resource for each in request.lost if each.node == node]
            times = stop_times(self._document.state(), request.now, node, resources)
            graph = msgspec.structs.replace(graph, stop_times=graph.stop_times | {node: times})
        return wire.Outcome(request.request, graph, tuple(outcome.notes), tuple(outcome.plans), outcome.cluster.topics)

    def _report_services(self, now: int) -> wire.Seen:
        patches = [(each.at_ms, each.patch) for each in self._unseen]
        self._unseen.clear()
        if self._document is None:
            return wire.Seen(trouble=self._broken)
        try:
            state, document = self._document.state(), self._document.document
            cluster = read_cluster(state, now)
            found = services(cluster, lambda: (cluster, finish(cluster).graph), dated=False)
            results = self._results.read(patches, document, cluster, found)
        except Exception as error:  # a bug in status reporting must not terminate the scheduler
            return wire.Seen(trouble=repr(error))
        return wire.Seen(str(document.version), tuple(found), results)

    def _difference(self, document: LiveDocument, request: wire.Schedule) -> str:
        """Describe how the scheduler worker's CIB differs from the controller's, or return "" if they match.

        The versions are always compared, and the worker's may be newer. This is enough for the status section, because
        each patch applies to exactly one version. The configuration digest is compared too, but only if patches have
        changed the configuration since the controller sent the full CIB.
        """
        ours, theirs = document.version, CibVersion(*request.version)
        if ours < theirs:
            return f"the scheduler has CIB version {ours}, but version {theirs} was requested"
        if not request.configuration or ours.configuration != theirs.configuration:
            return ""
        if document.configuration_changed and document.configuration_digest() != request.configuration:
            return f"the scheduler's configuration at version {ours} differs from the controller's"
        return ""
