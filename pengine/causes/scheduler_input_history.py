"""Keeps the recent inputs of the scheduler. Successive inputs share all unchanged parts, so each costs little."""

from __future__ import annotations

from collections import deque

from msgspec import Struct
from msgspec.structs import replace

from cib.patches.patch import Create, Modify, Patch
from cib.typed_views.claims import LEDGER_PATH
from pengine.document.cluster_state import ClusterState

LENGTH_MAX = 256
DOCUMENTS_MAX = 3
"""Inputs from separately read documents share nothing, so only those of the last few documents are kept."""
RESOURCES_PER_SECOND = 2000
"""Limits the time spent on reading inputs during a burst of changes. Skipped changes appear in the next input."""
FAILURE_SUFFIX = "_last_failure_0"


class Input(Struct, frozen=True, eq=False):
    """A recorded scheduler input: the cluster state at one point in time, given in milliseconds since the epoch."""

    at: int
    state: ClusterState


class Timeline:
    """The recent scheduler inputs, oldest first."""

    def __init__(self) -> None:
        self.inputs: deque[Input] = deque(maxlen=LENGTH_MAX)
        self._document_starts: deque[int] = deque(maxlen=DOCUMENTS_MAX)
        self._document: object = None
        self._second = self._spent = 0

    def wants(self, patch: Patch, at: int) -> bool:
        """Return whether the CIB state after this patch should be recorded for root cause tracing."""
        has_budget = at // 1000 != self._second or self._spent < RESOURCES_PER_SECOND
        return has_budget and _may_be_a_cause(patch)

    def add(self, state: ClusterState, at: int, document: object) -> None:
        """Record a scheduler input for the time `at`.

        `document` is the CIB that the input came from. Only its identity is used, to detect that the whole CIB was
        reloaded.
        """
        if self.inputs and at < self.inputs[-1].at:  # the clock was set back
            self.inputs.clear()
            self._document_starts.clear()
            self._document = None
        self.inputs.append(Input(at, replace(state, source=None)))
        if document is not self._document:
            self._document = document
            self._document_starts.append(at)
            self.forget(self._document_starts[0])
        if at // 1000 != self._second:
            self._second, self._spent = at // 1000, 0
        self._spent += max(len(state.resources), 50)

    def forget(self, before: int) -> None:
        """Discard the scheduler inputs that a newer input had already replaced at the time `before`."""
        while len(self.inputs) > 1 and self.inputs[1].at < before:
            self.inputs.popleft()


def _may_be_a_cause(patch: Patch) -> bool:
    """Return whether a CIB patch could be the cause of a service interruption.

    It cannot if it only records claims and expected operation results, as most patches of a failover do.
    """
    for change in patch.changes:
        if change.path == "/cib" and isinstance(change, Modify):
            if any(name == "have-quorum" for name, _ in change.changed):
                return True
        elif change.path.startswith(LEDGER_PATH):
            continue
        elif (
            "/lrm" not in change.path
            or FAILURE_SUFFIX in change.path
            or (isinstance(change, Create) and FAILURE_SUFFIX.encode() in change.xml)
        ):
            return True
    return False
