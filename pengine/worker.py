"""The worker's side of the conversation: keeps one document, decides when asked.

Pure but for what it keeps: bytes of a request in, bytes of the answer (or nothing) out. The process around it is
`pengine.__main__`.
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
from pengine.beside import beside
from pengine.causes.occurrence import Cause
from pengine.causes.results import ResultReader
from pengine.causes.timeline import Timeline
from pengine.causes.tracing import Tracer
from pengine.explain.services import services
from pengine.scheduler import finish
from pengine.status.cluster import read_cluster
from pengine.successive import SuccessiveDecisions
from pengine.transition.announcements import with_announcements, with_early_looks, with_migration_sources
from pengine.unpack import LiveDocument

UNSEEN_MAX = 20_000
"""Patches that are kept until somebody looks."""


class Worker:
    """Answers requests in order.

    Invariant: either there is a document, which contains all patches that came after it, or there is the reason why
    there is none. Patches are applied as they come, while nobody waits; what they touched is read again when something
    is to be decided, once for all of them.
    """

    def __init__(self, zone: tzinfo = UTC, *, as_run: bool = False) -> None:
        """`as_run`: leave alone what Pacekeeper has no runner for, as its clusters have to."""
        self._zone = zone
        self._as_run = as_run
        self._document: LiveDocument | None = None
        self._decisions = SuccessiveDecisions()
        self._broken = "no document has been loaded"
        self._unseen: deque[wire.ApplyPatch] = deque(maxlen=UNSEEN_MAX)
        self._results = ResultReader()
        self._timeline = Timeline()
        self._unrecorded_at = 0
        """The time of the last patch, if the timeline does not have the resulting state."""
        self._tracing: tuple[wire.Trace, Generator[None, None, list[Cause | None]]] | None = None

    def handle(self, payload: bytes) -> bytes | None:
        """Take one request; return the answer where the request has one. Raises `WireError`."""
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
                return wire.encode_reply(self._look(now))
            case wire.Trace():
                return wire.encode_reply(self._trace(request))
            case wire.Schedule():
                self._record(self._unrecorded_at)
                return wire.encode_reply(self._schedule(request))
        return None

    def _record(self, at_ms: int) -> None:
        """Add the current state to the timeline. The next decision reuses what is read for this."""
        self._unrecorded_at = 0
        if at_ms and self._document is not None:
            with suppress(CibError):  # the next decision reports it
                self._timeline.add(self._document.state(), at_ms, self._document.changes)

    def _trace(self, request: wire.Trace) -> wire.Seen:
        self._timeline.forget(request.forget_before)
        if self._tracing is None or self._tracing[0] != request:
            self._tracing = request, Tracer(list(self._timeline.inputs), request.interruptions).causes()
        try:
            next(self._tracing[1])
        except StopIteration as finished:
            self._tracing = None
            return wire.Seen(causes=tuple(finished.value))
        except Exception as error:  # a defect in the search must not end the process that decides
            self._tracing = None
            return wire.Seen(trouble=repr(error), causes=(None,) * len(request.interruptions))
        return wire.Seen()

    def _let_go(self) -> None:
        if self._document is not None:
            self._document.close()
            self._document = None
            self._decisions = SuccessiveDecisions()

    def _load(self, data: bytes) -> None:
        self._let_go()
        try:
            document = LiveDocument(Document.from_bytes(data, "the document"), self._zone, as_run=self._as_run)
            document.state()
            self._document = document
        except CibError as error:
            self._broken = f"the document can't be used: {error}"

    def _apply(self, patch: Patch) -> None:
        if self._document is None:
            return
        try:
            # A document that was loaded may be newer than a patch that was on its way by then.
            if patch.target is None or patch.target > self._document.version:
                self._document.take(patch)
        except CibError as error:
            self._let_go()
            self._broken = f"a patch can't be applied: {error}"

    def _schedule(self, request: wire.Schedule) -> wire.WorkerReply:
        if self._document is not None and (difference := self._difference(self._document, request)):
            self._let_go()
            self._broken = difference
        if self._document is None:
            return wire.Refused(request.request, self._broken)
        try:
            outcome = self._decisions.decide(self._document.state(), request.now)
        except CibError as error:
            return wire.Refused(request.request, f"nothing can be decided: {error}", is_invalid=True)
        # Whoever carries the graph out has no use for what is outside of it.
        graph = msgspec.structs.replace(outcome.graph, outside=())
        graph = with_announcements(beside(graph, outcome.cluster, self._decisions.components, request.busy))
        graph = with_migration_sources(with_early_looks(graph, outcome.cluster), outcome.cluster)
        return wire.Outcome(request.request, graph, tuple(outcome.notes), tuple(outcome.plans), outcome.cluster.topics)

    def _look(self, now: int) -> wire.Seen:
        patches = [(each.at_ms, each.patch) for each in self._unseen]
        self._unseen.clear()
        if self._document is None:
            return wire.Seen(trouble=self._broken)
        try:
            state, document = self._document.state(), self._document.document
            cluster = read_cluster(state, now)
            found = services(cluster, lambda: (cluster, finish(cluster).graph), dated=False)
            results = self._results.read(patches, document, cluster, found)
        except Exception as error:  # whatever is wrong with the telling must not cost a decision
            return wire.Seen(trouble=repr(error))
        return wire.Seen(str(document.version), tuple(found), results)

    def _difference(self, document: LiveDocument, request: wire.Schedule) -> str:
        """Say in what our document is not the asker's; empty where it is.

        Status is compared by its version alone: a patch leads from one exact version to another. A configuration that
        patches have changed is compared by its digest, which the asker has at hand and which is computed here once for
        each version of it. What was loaded whole is the asker's; it may be newer than what was asked for.
        """
        ours, theirs = document.version, CibVersion(*request.version)
        if ours < theirs:
            return f"the document is at version {ours}, the decision is wanted for {theirs}"
        if not request.configuration or ours.configuration != theirs.configuration:
            return ""
        if document.configuration_changed and document.configuration_digest() != request.configuration:
            return f"the configuration at version {ours} is another one than the asker's"
        return ""
