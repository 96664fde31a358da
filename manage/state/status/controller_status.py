"""Fetches the status information that is not in the CIB: the controller's notices and the fencing history."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from msgspec.structs import replace

from ipc.status_notices import STARTUP_WAIT, Topic, claim_notices
from ipc.version import NAME, VERSION
from manage.cib_backend import Backend, BackendError
from manage.common.error_conversion import client_errors_as
from manage.state.status.model import UNKNOWN, ClusterStatus, FencingView
from manage.state.status.pending_actions import describe_pending
from pengine.explain.availability_types import Service

if TYPE_CHECKING:
    from crmd.messages import FenceRecord


class ControllerStatus:
    """Status information that comes from the controller rather than the CIB.

    It includes notices for the administrator, and the fencing history with the newest entry first.
    """

    __slots__ = ("advice", "fencing", "stack", "topics")

    def __init__(
        self, advice: list[str], fencing: list[FencingView], stack: str = NAME, topics: tuple[Topic, ...] = ()
    ) -> None:
        self.advice, self.fencing, self.stack = advice, fencing, stack
        self.topics = dict(zip(advice, topics, strict=False))

    def merge_into(self, status: ClusterStatus) -> None:
        """Add the controller's notices and fencing history to a cluster status that was read from the CIB.

        Also fill in the name and version of the cluster stack if they are missing. A node that is running alone may not
        have written them to the CIB yet.
        """
        status.advice = list(dict.fromkeys([*self.advice, *status.advice]))
        status.topics = status.topics | self.topics
        status.services = [self._with_startup_wait(self._with_claims(each)) for each in status.services]
        status.fencing = self.fencing
        status.is_known = bool(status.summary.coordinator.name)
        status.activity = describe_pending(status, int(time.time()))
        if status.summary.stack == UNKNOWN:
            status.summary.stack = self.stack
        if status.summary.coordinator.version == UNKNOWN:
            status.summary.coordinator.version = VERSION

    def _with_startup_wait(self, service: Service) -> Service:
        """Name the missing nodes as the reason why a starting cluster does not run a service."""
        nodes = next((each.subjects for each in self.topics.values() if each.code == STARTUP_WAIT), ())
        if not nodes or service.state not in ("down", "unknown"):
            return service
        return replace(service, cause=f"the cluster is waiting for {', '.join(nodes)} to start (initdead in ha.cf)")

    def _with_claims(self, service: Service) -> Service:
        """Correct the state of a service whose planned start the DC rejects."""
        names = (name for part in service.parts for name in part.primitives if claim_notices(self.topics, (name,)))
        if service.state != "changing" or (name := next(names, None)) is None:
            return service
        blocked = replace(service, cause=f"{name} may still be active elsewhere; see 'crm explain {name}'", targets=())
        if service.is_served:
            return replace(blocked, state="troubled", text=f"runs on {', '.join(service.nodes)}")
        return replace(blocked, state="down", text="is blocked", actual=replace(service.actual, condition="blocked"))


def query_controller_status(backend: Backend) -> ControllerStatus | None:
    """Return the controller's notices and fencing history, or None if the backend is a CIB file.

    Raises BackendError.
    """
    if not backend.live:
        return None
    client = backend.client()
    with client_errors_as(BackendError):
        state = client.state()
        stack = "corosync" if state.node_ids else NAME
        return ControllerStatus(list(state.advice), fencing_views(client.fence_history()), stack, state.topics)


def fencing_views(records: tuple[FenceRecord, ...]) -> list[FencingView]:
    """Convert fencing records to the status model."""
    return [
        FencingView(
            r.target, r.action, r.state, r.origin, r.executed_by, r.client, r.device, r.reason, r.completed_at,
            r.asked_at, r.why, r.cancelled,
        )
        for r in records
    ]  # fmt: skip
