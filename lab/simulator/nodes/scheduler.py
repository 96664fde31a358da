"""Runs the real scheduler worker for a simulated controller, using the same messages as the daemon."""

from __future__ import annotations

from collections.abc import Callable

from cib.patches.patch import Patch
from crmd.events import Scheduled, ScheduleFailed, ToPolicyEngine
from lab.simulator.checks.invariant import Invariant, Watch
from pengine.wire import ApplyPatch, LoadDocument, Outcome, Refused, WorkerRequest, decode_reply, encode_request
from pengine.wire import Schedule as Question
from pengine.worker import Worker


class SchedulerProcess:
    """A scheduler worker that receives the whole CIB once and then only patches.

    Its CIB must always match the controller's. A mismatch violates the replica-agreement invariant.
    """

    def __init__(self, node: str, document: Callable[[], bytes], watch: Watch) -> None:
        self._node = node
        self._document = document
        self._watch = watch
        self._worker: Worker | None = None

    def patched(self, patch: Patch) -> None:
        """Forward a change of the controller's CIB to the worker."""
        if self._worker is not None:
            self._send(ApplyPatch(patch))

    def replaced(self) -> None:
        """Discard the worker, so that the next run loads the whole CIB again."""
        self._worker = None

    def schedule(self, wanted: ToPolicyEngine) -> Scheduled | ScheduleFailed:
        """Run the scheduler and return its result."""
        if self._worker is None:
            self._worker = Worker(as_run=True)
            self._send(LoadDocument(self._document()))
        question = Question(wanted.request, wanted.at, wanted.version, wanted.configuration, wanted.busy, wanted.lost)
        answer = self._send(question)
        assert answer is not None
        match decode_reply(answer):
            case Outcome(_, graph, notes, plans, topics):
                return Scheduled(wanted.request, graph, notes, plans, topics)
            case Refused(_, reason, is_invalid):
                if not is_invalid:
                    self._watch.fail(
                        Invariant.REPLICA_AGREEMENT,
                        f"{self._node}: the scheduler's CIB differs from the controller's: {reason}",
                    )
                return ScheduleFailed(wanted.request, reason)
            case other:
                raise AssertionError(f"unexpected reply from the scheduler: {other}")

    def _send(self, request: WorkerRequest) -> bytes | None:
        assert self._worker is not None
        return self._worker.handle(encode_request(request))
