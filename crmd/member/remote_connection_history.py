"""The operation history of the remote node connections that this controller runs in place of the executor.

Like the links, the history is lost when the controller exits. The next controller's probes find the connections
stopped, and they are started again.
"""

from __future__ import annotations

from crmd.member.recorder import Recorder
from crmd.recorded.cib_view import CibView
from crmd.recorded.remote_connection_results import CONNECTION, ConnectionOutcome
from ipc.time_units import Milliseconds
from lrmd.action_types import CHANGES_STATE, is_expected
from lrmd.messages import AgentTraits, Finished, OcfExit, Operation, OperationStatus, ResourceState

FIRST_CALL = 1_000_000_000
"""The first call ID. It is far above the executor's IDs, because acknowledgements do not name the resource."""
_TRAITS = AgentTraits(restart_parameters=("addr", "port", "server"))


class ConnectionHistories:
    """Keeps the operation history of the remote node connection resources on this member.

    The controller runs these resources itself, so this class creates their operation results. It keeps the latest
    result of each kind, which this node reports when it next joins a DC.
    """

    def __init__(self, cib: CibView, recorder: Recorder) -> None:
        self._cib = cib
        self._recorder = recorder
        self._call = FIRST_CALL
        self._kept: dict[str, dict[tuple[str, int, bool], Finished]] = {}
        """The latest results by resource, then by action, interval and whether the result was expected."""

    def __contains__(self, resource: str) -> bool:
        return resource in self._kept

    def ended(
        self,
        operation: Operation,
        code: OcfExit,
        now: Milliseconds,
        told: ConnectionOutcome | None = None,
        reason: str = "",
        took_ms: int = 0,
    ) -> None:
        """Record the result of an operation on a remote node's connection resource.

        If `code` is UNKNOWN, erase the resource's history instead, so that the scheduler probes it again.
        """
        self._call += 1
        wall = self._cib.wall
        status = OperationStatus.ERROR if code in (OcfExit.GENERIC, OcfExit.UNKNOWN) else OperationStatus.DONE
        started_at = 0 if operation.interval_ms else wall
        output = "" if told is None else str(told)
        result = Finished(
            0, self._call, operation, None, int(code), status, reason, output, started_at, wall, took_ms, 0, _TRAITS
        )
        if code is OcfExit.UNKNOWN:
            self.forget(operation.resource)
        else:
            kept = self._kept.setdefault(operation.resource, {})
            if operation.action in CHANGES_STATE:
                for ended in [key for key in kept if key[1] and key[2]]:
                    del kept[ended]
            kept[operation.action, operation.interval_ms, is_expected(result)] = result
        self._recorder.keep(result, now)

    def monitor(self, resource: str) -> Operation | None:
        """Return the recurring monitor operation that last found a remote connection resource running, or None."""
        results = (each for (_, interval, good), each in self._kept.get(resource, {}).items() if interval and good)
        return next((each.operation for each in results if each.succeeded), None)

    def cancel(self, resource: str, action: str, interval_ms: int) -> None:
        """Remove the results of a cancelled recurring operation."""
        for good in (True, False):
            self._kept.get(resource, {}).pop((action, interval_ms, good), None)

    def forget(self, resource: str) -> None:
        """Erase the history of one connection."""
        self._kept.pop(resource, None)

    def states(self) -> tuple[ResourceState, ...]:
        """Return the state of all remote connection resources, in the format in which lrmd reports ordinary
        resources.
        """
        return tuple(
            ResourceState(name, CONNECTION, tuple(kept.values()), (), (), unknown=False)
            for name, kept in self._kept.items()
        )
