"""What this controller has done for connections to remote machines: the history that an executor keeps of others.

It ends with the controller, as the links do. The next one's probes find nothing, and the connections are made anew.
"""

from __future__ import annotations

from crmd.member.recorder import Recorder
from crmd.recorded.cib_view import CibView
from crmd.recorded.connection_results import CONNECTION, Told
from ipc.units import Milliseconds
from lrmd.actions import CHANGES_STATE, is_expected
from lrmd.messages import AgentTraits, Finished, OcfExit, Operation, OperationStatus, ResourceState

FIRST_CALL = 1_000_000_000
"""Far above the executor's: the DC's word that a result is recorded names only its call."""
_TRAITS = AgentTraits(restart_parameters=("addr", "port", "server"))


class ConnectionHistories:
    """Makes the results, has them recorded, and keeps the last one of each kind for a join."""

    def __init__(self, cib: CibView, recorder: Recorder) -> None:
        self._cib = cib
        self._recorder = recorder
        self._call = FIRST_CALL
        self._kept: dict[str, dict[tuple[str, int, bool], Finished]] = {}
        """By resource, then by action, interval, and whether it went as expected."""

    def __contains__(self, resource: str) -> bool:
        return resource in self._kept

    def ended(
        self,
        operation: Operation,
        code: OcfExit,
        now: Milliseconds,
        told: Told | None = None,
        reason: str = "",
        took_ms: int = 0,
    ) -> None:
        """An operation has its result. After UNKNOWN the history is gone, and the connection is probed."""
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
        """The recurring operation that expects the connection to stand, if there is one."""
        results = (each for (_, interval, good), each in self._kept.get(resource, {}).items() if interval and good)
        return next((each.operation for each in results if each.succeeded), None)

    def cancel(self, resource: str, action: str, interval_ms: int) -> None:
        """A recurring operation is over."""
        for good in (True, False):
            self._kept.get(resource, {}).pop((action, interval_ms, good), None)

    def forget(self, resource: str) -> None:
        """Drop the history of one."""
        self._kept.pop(resource, None)

    def states(self) -> tuple[ResourceState, ...]:
        """All, as an executor tells them."""
        return tuple(
            ResourceState(name, CONNECTION, tuple(kept.values()), (), (), unknown=False)
            for name, kept in self._kept.items()
        )
