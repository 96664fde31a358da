"""Classifies an operation result for the running transition, and decides how it changes the fail count."""

from __future__ import annotations

from typing import Literal

import msgspec

from cib.status import recorded_task
from cib.values.scalars import INFINITY, parse_score
from crmd.dc.transition import Progress, Transition
from crmd.recorded.inconclusive_probes import is_tolerated
from crmd.recorded.operation_history import NOT_KEPT
from crmd.recorded.transition_actions import TransitionKey, meta
from lrmd.messages import Finished, OcfExit, OperationStatus

DONE = OperationStatus.DONE
_MEANINGS = {int(code): code.name.lower().replace("_", " ") for code in OcfExit} | {int(OcfExit.GENERIC): "error"}


class Judgement(msgspec.Struct, frozen=True):
    """The effect of an operation result on the transition and the fail count."""

    action: int | None
    """The ID of the action in flight that the result belongs to, or None."""
    verdict: Literal["expected", "failed", "unexpected", "known"]
    """"expected" confirms the action, "failed" fails it, "unexpected" aborts the transition, and "known" does
    nothing.
    """
    count: str
    """How the fail count changes: `value++`, `INFINITY`, or empty for not at all."""


class FailureOffsets(msgspec.Struct, frozen=True):
    """The fail count increments for a failed start and a failed stop, each `1` or `INFINITY`."""

    start: str = "INFINITY"
    stop: str = "INFINITY"


def judge(result: Finished, transition: Transition | None, uuid: str, offsets: FailureOffsets) -> Judgement:
    """Determine how an operation result affects the current transition and the resource's fail count.

    Source: Pacemaker's rules for unexpected results and fail counts.
    """
    key = TransitionKey.parse(result.operation.transition_key)
    good = result.status is DONE and key is not None and result.exit_code == key.expected_rc
    action = transition.action(key.action) if transition is not None and key is not None else None
    ours = (
        key is not None
        and transition is not None
        and action is not None
        and key.uuid == uuid
        and key.transition == transition.number
    )
    if not ours or transition is None or action is None:
        if good and result.tolerated:
            return Judgement(None, "known", "")  # Only the number of tolerated failures has changed.
        return Judgement(None, "unexpected", "" if good else failure_value(result, offsets))
    if transition.progress(action.id) is not Progress.IN_FLIGHT:
        # This is a later result of a recurring operation, which matters only if it is a failure.
        return Judgement(None, "known" if good else "unexpected", "" if good else failure_value(result, offsets))
    if good:
        return Judgement(action.id, "expected", "")
    ignored = meta(action, "on_fail") == "ignore" and not is_tolerated(result)
    if ignored:
        return Judgement(action.id, "expected", failure_value(result, offsets))
    return Judgement(action.id, "failed", failure_value(result, offsets))


def describe_result(result: Finished) -> str:
    """Describe an operation result for the log, such as `returned 6 (not configured): the reason`."""
    if result.status is not DONE:
        ended = f"ended with status '{result.status.name.lower().replace('_', ' ')}'"
    else:
        ended = f"returned {result.exit_code} ({_MEANINGS.get(result.exit_code, 'not an OCF exit code')})"
    return f"{ended}: {result.exit_reason}" if result.exit_reason else ended


def failure_value(result: Finished, offsets: FailureOffsets) -> str:
    """Return the fail count update for a failed operation, or an empty string if the failure is not counted.

    A failed probe is not counted, because it only discovers the resource's state. An operation that was lost because
    the executor died is not counted either, and the resource is probed instead. A failed start or stop uses the value
    in `offsets`, which is normally INFINITY (see `start-failure-is-fatal`).
    """
    operation = result.operation
    if result.exit_code == OcfExit.UNKNOWN:
        return ""
    if operation.action == "monitor" and operation.interval_ms == 0:
        return ""
    if operation.action in NOT_KEPT or result.was_cancelled:
        return ""
    task = recorded_task(operation.action, int(result.status))
    offset = {"start": offsets.start, "stop": offsets.stop}.get(task, "1")
    return "INFINITY" if parse_score(offset) >= INFINITY else "value++"
