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
    """Return an operation's outcome, adjusted for agents that cannot report a resource's state.

    For such an agent's monitor, report the resource as running if the executor has recorded it as started
    (`is_active`), and as stopped otherwise. `standard` is the agent's resource class.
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
    """Return whether a monitor's result says nothing about whether the resource is running.

    This is so for the probe of a fence device, because the probe does not contact the device. It is also so for scripts
    that have no status action.
    """
    if standard == STONITH:
        return is_probe(operation)
    silent = (outcome.status, outcome.exit_code) == (OperationStatus.DONE, OcfExit.UNIMPLEMENTED)
    return standard in SCRIPTS and operation.action == "monitor" and silent
