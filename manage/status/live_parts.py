"""What only the running cluster knows of its status: the controller's advice and the fencing history."""

from __future__ import annotations

import time

from crmd.client_errors import ClientError
from crmd.messages import FenceRecord
from ipc.notice import Topic
from ipc.version import NAME, VERSION
from manage.backend import Backend, BackendError
from manage.status.current_work import sentences
from manage.status.model import UNKNOWN, ClusterStatus, FencingView


class LiveParts:
    """The controller's sentences, and its fencing actions, newest first."""

    __slots__ = ("advice", "fencing", "stack", "topics")

    def __init__(
        self, advice: list[str], fencing: list[FencingView], stack: str = NAME, topics: tuple[Topic, ...] = ()
    ) -> None:
        self.advice, self.fencing, self.stack = advice, fencing, stack
        self.topics = dict(zip(advice, topics, strict=False))

    def complete(self, status: ClusterStatus) -> None:
        """Add it to what the CIB says. What runs is known even where the CIB has no mark of it: a node that is alone
        may not have written it yet."""
        status.advice = list(dict.fromkeys([*self.advice, *status.advice]))
        status.topics = status.topics | self.topics
        status.fencing = self.fencing
        status.is_known = bool(status.summary.coordinator.name)
        status.activity = sentences(status, int(time.time()))
        if status.summary.stack == UNKNOWN:
            status.summary.stack = self.stack
        if status.summary.coordinator.version == UNKNOWN:
            status.summary.coordinator.version = VERSION


def live_parts(backend: Backend) -> LiveParts | None:
    """Ask the cluster; None where the backend is a file. Raises BackendError."""
    if not backend.live:
        return None
    client = backend.client()
    try:
        state = client.state()
        stack = "corosync" if state.node_ids else NAME
        return LiveParts(list(state.advice), fencing_views(client.fence_history()), stack, state.topics)
    except ClientError as error:
        raise BackendError(error.rc, error.text, error.details) from error


def fencing_views(records: tuple[FenceRecord, ...]) -> list[FencingView]:
    """Each record as what the renderers show."""
    return [
        FencingView(
            r.target, r.action, r.state, r.origin, r.executed_by, r.client, r.device, r.reason, r.completed_at,
            r.asked_at, r.why,
        )
        for r in records
    ]  # fmt: skip
