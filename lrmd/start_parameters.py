"""Decides whether an operation uses the requested parameters or those with which the resource was started.

While a resource runs, its definition can be changed, deleted or given another agent. A stop or probe must address the
running instance. For example, stopping a virtual IP with its new address would leave the old one on the node unnoticed.

| Operation | Parameters |
|---|---|
| stop, demote, notify, reload-service | the start parameters |
| migrate_from | the parameters with which the migration was announced |
| probe | the start parameters, then the requested ones if nothing is running |
| stop after a failed stop and a cleanup | the requested ones, then the start parameters if it still runs |
| all others | the requested ones |

Timeouts and operation attributes always come from the request.

Source: Pacemaker's controller sends a stop with the parameters of the last successful start, reload or probe.
"""

from enum import Enum

import msgspec

from ipc.agent_classes import KEEP_PARAMETER, WITH_PARAMETERS
from lrmd.action_types import (
    OPERATION_PARAMETERS,
    RELOAD_SERVICE,
    RELOADS,
    STARTS,
    STONITH,
    is_probe,
    may_be_active,
    reports_active,
)
from lrmd.events import SavedResource, StartParameters
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.messages import Finished, OcfExit, Operation, OperationStatus

_NAME = "CRM_meta_name"

_OF_THE_INSTANCE = frozenset(
    f"CRM_meta_{name}"
    for name in (
        "clone",
        "clone_max",
        "clone_node_max",
        "globally_unique",
        "master_max",
        "master_node_max",
        "notify",
        "promoted_max",
        "promoted_node_max",
    )
)
"""Meta attributes that identify a clone instance and describe its clone."""


class ExecutionStep(Enum):
    """One agent call within an operation.

    It determines whether the call uses the requested parameters or those with which the resource was started. If the
    two differ, a stop may need several calls.
    """

    ORDERED = "ordered"
    """Use the requested parameters. No step follows."""
    STARTED = "started"
    """Use the parameters with which the resource was started."""
    TRY = "try"
    """Try a stop with the requested parameters, which may differ from those of the running resource."""
    LOOK = "look"
    """After a successful TRY, probe with the start parameters."""
    BEFORE_RELOAD = "before-reload"
    """Probe with the start parameters before a reload. See `lrmd.service_reload`."""
    AFTER_RELOAD = "after-reload"
    """Repeat that probe after the reload."""


PROBE_STEPS = (ExecutionStep.LOOK, ExecutionStep.BEFORE_RELOAD, ExecutionStep.AFTER_RELOAD)


def begun_with(operation: Operation, call_id: int, *, has_run: bool) -> StartParameters | None:
    """Return an operation's agent and parameters, to be saved as those that the resource was started with.

    Return None for a fence device.
    """
    if operation.agent.standard == STONITH:
        return None
    meta = {name: value for name, value in operation.meta.items() if name in _OF_THE_INSTANCE}
    return StartParameters(operation.agent, operation.parameters, meta, operation.secrets_of, call_id, has_run)


def from_history(record: SavedResource) -> StartParameters | None:
    """Work out the parameters with which a resource was started from its saved operation history, or return None if
    that is impossible.

    This is a fallback for state files that do not store those parameters.
    """
    newest = max(
        (result for result in record.history if _shows_parameters(result)), key=lambda each: each.call_id, default=None
    )
    if newest is None:
        return None
    has_run = reports_active(newest.exit_code, newest.status)
    return begun_with(newest.operation, newest.call_id, has_run=has_run)


def first_step(operation: Operation, started: StartParameters | None) -> ExecutionStep:
    """Return how to make an operation's first agent call: with the requested parameters, or with those with which the
    resource was started.
    """
    if operation.action == RELOAD_SERVICE:
        return ExecutionStep.BEFORE_RELOAD
    if started is None:
        return ExecutionStep.ORDERED
    if operation.action == "stop":
        return (
            ExecutionStep.TRY
            if started.ordered_next and _has_other_parameters(operation, started)
            else ExecutionStep.STARTED
        )
    return (
        ExecutionStep.STARTED
        if operation.action in ("demote", "notify", "migrate_from") or is_probe(operation)
        else ExecutionStep.ORDERED
    )


def next_step(
    step: ExecutionStep, operation: Operation, started: StartParameters | None, outcome: ExecutionOutcome
) -> ExecutionStep | None:
    """Return the next agent call that an operation needs after `step` has ended with `outcome`, or None if the
    operation is complete.
    """
    if started is None or not outcome.is_known:
        return None
    match step:
        case ExecutionStep.STARTED if is_probe(operation) and changed(operation, started):
            return None if _may_run(outcome) else ExecutionStep.ORDERED
        case ExecutionStep.TRY if (outcome.status, outcome.exit_code) == (OperationStatus.DONE, OcfExit.OK):
            return ExecutionStep.LOOK
        case ExecutionStep.LOOK if _may_run(outcome):
            return ExecutionStep.STARTED
        case _:
            return None


def operation_for_step(operation: Operation, step: ExecutionStep, started: StartParameters | None) -> Operation:
    """Return the operation with the agent and parameters to use in the given step."""
    if started is None or step in (ExecutionStep.ORDERED, ExecutionStep.TRY):
        return operation
    parameters = {name: value for name, value in started.parameters.items() if name not in OPERATION_PARAMETERS}
    parameters.update((name, value) for name, value in operation.parameters.items() if name in OPERATION_PARAMETERS)
    if started.agent.standard not in WITH_PARAMETERS and KEEP_PARAMETER in operation.parameters:
        # Otherwise, the restart that applies the exemption would end the processes that it is meant to protect.
        parameters[KEEP_PARAMETER] = operation.parameters[KEEP_PARAMETER]
    meta = {name: value for name, value in operation.meta.items() if name not in _OF_THE_INSTANCE}
    action = "monitor" if step in PROBE_STEPS else operation.action
    if _NAME in meta:
        meta[_NAME] = action
    return msgspec.structs.replace(
        operation,
        agent=started.agent,
        action=action,
        parameters=parameters,
        meta={**meta, **started.meta},
        secrets_of=started.secrets_of,
    )


def as_found(operation: Operation, started: StartParameters) -> Operation:
    """Return a probe, demote or migrate_from with its parameter values replaced by those with which the resource was
    started.

    The digest in the operation history then shows the scheduler whether the configuration has changed since the start.
    Parameters that `operation` does not have are not added, because they may be specific to the start action and would
    trigger a needless restart.
    """
    ran = operation_for_step(operation, ExecutionStep.STARTED, started)
    parameters = {name: value for name, value in ran.parameters.items() if name in operation.parameters}
    return msgspec.structs.replace(operation, agent=ran.agent, parameters=parameters)


def changed(operation: Operation, started: StartParameters) -> tuple[str, ...]:
    """Return the sorted names of the parameters that have changed since the resource was started.

    If the resource's agent has changed too, the list begins with the word "agent".
    """
    ordered = operation.parameters
    names = {*ordered, *started.parameters} - OPERATION_PARAMETERS
    differing = tuple(sorted(name for name in names if ordered.get(name) != started.parameters.get(name)))
    return differing if operation.agent == started.agent else ("agent", *differing)


def _has_other_parameters(operation: Operation, started: StartParameters) -> bool:
    """Return whether an operation's agent or parameters differ from those that the resource was started with.

    An operation on a deleted resource has no parameters at all, which does not count as a difference.
    """
    if operation.agent == started.agent and not operation.parameters:
        return False
    return bool(changed(operation, started))


def _may_run(outcome: ExecutionOutcome) -> bool:
    """Return whether a probe with the start parameters shows that the old instance may still be running.

    A failed probe counts, because the instance may be half started or half stopped.
    """
    return bool(may_be_active(outcome.exit_code, outcome.status))


def _shows_parameters(result: Finished) -> bool:
    operation = result.operation
    if operation.action in STARTS:
        return True
    return reports_active(result.exit_code, result.status) and (operation.action in RELOADS or is_probe(operation))
