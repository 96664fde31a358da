"""Decides which failures of a recurring monitor are tolerated. docs/design/executor.md gives the reasons."""

from msgspec.structs import replace

from ipc.tolerated_failures import TOLERATED_FAILURES, ToleratedFailures, parse_limit
from lrmd.action_types import expected_exit
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.messages import OcfExit, Operation, OperationStatus
from lrmd.resource_state import Recurring

_HEALTHY = (OcfExit.OK, OcfExit.RUNNING_PROMOTED)
_INCONCLUSIVE = (OperationStatus.DONE, OperationStatus.TIMEOUT, OperationStatus.ERROR)
"""With the generic exit code: the agent reported an unspecified error, timed out, or was killed or not started."""


def tolerated_after(recurring: Recurring, outcome: ExecutionOutcome) -> ToleratedFailures | None:
    """Return a monitor's tolerated failures after a run. The run itself is tolerated if `consecutive` is not 0."""
    operation, earlier = recurring.operation, recurring.tolerated
    limit = parse_limit(operation.parameters.get(TOLERATED_FAILURES, ""))
    if not limit or operation.action != "monitor":
        return None
    expected = expected_exit(operation.transition_key)
    success = (expected, OperationStatus.DONE)
    if expected not in _HEALTHY or (recurring.last_exit_code, recurring.last_status) != success:
        return None
    if (outcome.exit_code, outcome.status) == success:
        return replace(earlier, consecutive=0) if earlier else None
    if outcome.exit_code != OcfExit.GENERIC or outcome.status not in _INCONCLUSIVE or outcome.is_stuck:
        return None
    consecutive, total = (earlier.consecutive, earlier.total) if earlier else (0, 0)
    if consecutive >= limit:
        return None
    last_success = earlier.last_success if earlier and consecutive else recurring.last_run or recurring.last_change
    return ToleratedFailures(consecutive + 1, limit, total + 1, outcome.started_at, last_success)


def for_agent(operation: Operation) -> Operation:
    """Return the operation without the parameter, which a fence agent could reject as an unknown option."""
    if TOLERATED_FAILURES not in operation.parameters:
        return operation
    parameters = {name: value for name, value in operation.parameters.items() if name != TOLERATED_FAILURES}
    return replace(operation, parameters=parameters)
