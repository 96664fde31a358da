"""Resources whose agent cannot report a status are assumed to be running on the node that started them."""

from lrmd.action_types import STONITH, is_probe
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.exit_code_mapping import SCRIPTS
from lrmd.messages import OcfExit, Operation, OperationStatus

NO_STATUS = "the script has no status action, so it is assumed to be running and failures will not be detected"
"""The exit reason for scripts that cannot be monitored."""


def with_assumed_state(
    operation: Operation, standard: str, outcome: ExecutionOutcome, *, is_active: bool
) -> ExecutionOutcome:
    """Return the outcome, replacing an inconclusive monitor result with the executor's own record, `is_active`.

    `standard` is the class of the agent that ran.
    """
    if not _is_inconclusive(operation, standard, outcome):
        return outcome
    return outcome._replace(
        exit_code=OcfExit.OK if is_active else OcfExit.NOT_RUNNING,
        status=OperationStatus.DONE,
        reason=NO_STATUS if is_active and standard != STONITH else "",
        is_known=True,
    )


def _is_inconclusive(operation: Operation, standard: str, outcome: ExecutionOutcome) -> bool:
    """Return whether a monitor gives no information about the resource's state.

    This applies to the probe of a fence device, which is not contacted, and to scripts without a status action.
    """
    if standard == STONITH:
        return is_probe(operation)
    silent = (outcome.status, outcome.exit_code) == (OperationStatus.DONE, OcfExit.UNIMPLEMENTED)
    return standard in SCRIPTS and operation.action == "monitor" and silent
