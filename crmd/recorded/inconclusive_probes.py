"""Recognises inconclusive probes, and marks the probes whose inconclusive result is not a failure.

The mark is a meta attribute of the operation. Every executor returns it with the result, so a new DC reads the result
in the same way as the DC that requested the probe. `crmd.dc.probe_retries` chooses the mark.
"""

from __future__ import annotations

from enum import StrEnum

from msgspec.structs import replace

from lrmd.action_types import ACTIVE_EXITS, is_probe
from lrmd.emergency_resource_stop import SELF_PROBE_KEY
from lrmd.messages import Finished, OcfExit, Operation, OperationStatus

_MARK = "CRM_meta_on_inconclusive"
_CANNOT_RUN_EXITS = (OcfExit.ARGS, OcfExit.NOT_INSTALLED)


class Tolerance(StrEnum):
    """The treatment of an inconclusive result."""

    RETRY = "retry"
    """The history stays empty, and the probe is repeated."""
    RETRY_ACTIVE = "retry-active"
    """The same on a node where the resource was active. There, missing software is inconclusive too."""
    DEFER = "defer"
    """The probe is recorded as cancelled, which bans the resource from the node."""


def with_tolerance(probe: Operation, tolerance: Tolerance) -> Operation:
    """Return a probe with a mark."""
    return replace(probe, meta={**probe.meta, _MARK: tolerance.value})


def is_inconclusive_probe(result: Finished) -> bool:
    """Return whether a probe failed without showing whether the resource is active."""
    return (
        is_probe(result.operation)
        and result.exit_code != OcfExit.UNKNOWN
        and result.status in (OperationStatus.DONE, OperationStatus.TIMEOUT, OperationStatus.ERROR)
        and not result.answered(OcfExit.NOT_RUNNING, *ACTIVE_EXITS, *_CANNOT_RUN_EXITS)
    )


def is_inconclusive_self_probe(result: Finished) -> bool:
    """Return whether an inconclusive probe is one that the executor ran without a request."""
    return result.operation.transition_key == SELF_PROBE_KEY and is_inconclusive_probe(result)


def is_tolerated(result: Finished) -> bool:
    """Return whether a result is an inconclusive probe that must not be recorded as a failure."""
    operation = result.operation
    # The executor's own operations inherit the meta attributes of the last request.
    if _MARK not in operation.meta or not is_probe(operation) or operation.transition_key == SELF_PROBE_KEY:
        return False
    cannot_run = result.status is OperationStatus.NOT_INSTALLED or result.answered(*_CANNOT_RUN_EXITS)
    return is_inconclusive_probe(result) or (cannot_run and operation.meta[_MARK] == Tolerance.RETRY_ACTIVE)


def is_deferred(result: Finished) -> bool:
    """Return whether a result is recorded as a cancelled probe."""
    return is_tolerated(result) and result.operation.meta[_MARK] == Tolerance.DEFER


def leaves_state_unknown(result: Finished) -> bool:
    """Return whether a result erases the resource's history, so that the resource is probed again."""
    return result.exit_code == OcfExit.UNKNOWN or (is_tolerated(result) and not is_deferred(result))
