"""What a resource runs with, and which operations are given that in the place of what is ordered.

Between a start and its stop the configuration may change, lose the resource, or give its name to another agent. What
ends a running resource, or asks whether it runs, has to speak to what was started. A stop with today's address would
leave yesterday's on the node, for ever and unseen.

| operation | runs with |
|---|---|
| stop, demote, notify | what the resource was started with |
| probe | the same; where that does not run, what is ordered |
| stop after a failed one and a cleanup | what is ordered, then the former if that still runs |
| all others | what is ordered |

Time limits and what an operation says of itself are always the order's.

Source: Pacemaker's controller sends a stop with the parameters of the last good start, reload or probe.
"""

from enum import Enum

import msgspec

from lrmd.actions import RELOADS, STARTS, STONITH, is_probe, may_be_active, says_active
from lrmd.events import AsStarted, SavedResource
from lrmd.messages import Finished, OcfExit, Operation, OperationStatus
from lrmd.outcome import ExecutionOutcome

_OF_OPERATIONS = frozenset({"OCF_CHECK_LEVEL", "trace_ra", "trace_file"})
"""Parameters that tell how an operation is done, and nothing of what runs: always the order's."""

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
"""Meta-attributes that tell an agent which instance of a clone it looks after, and of how many."""


class ExecutionStep(Enum):
    """What one execution of an operation is run with; some operations take several."""

    ORDERED = "ordered"
    """What is ordered; the last step."""
    STARTED = "started"
    """What the resource was started with."""
    TRY = "try"
    """A stop with what is ordered, which may not be what runs."""
    LOOK = "look"
    """A probe with what it was started with, after a good TRY."""


def begun_with(operation: Operation, call_id: int, *, has_run: bool) -> AsStarted | None:
    """What a resource runs with after this operation; None for fence devices, for which nothing runs."""
    if operation.agent.standard == STONITH:
        return None
    meta = {name: value for name, value in operation.meta.items() if name in _OF_THE_INSTANCE}
    return AsStarted(operation.agent, operation.parameters, meta, operation.secrets_of, call_id, has_run)


def from_history(record: SavedResource) -> AsStarted | None:
    """The same from a record that does not say it, if one of its results tells."""
    newest = max((result for result in record.history if _tells(result)), key=lambda each: each.call_id, default=None)
    if newest is None:
        return None
    has_run = says_active(newest.exit_code, newest.status)
    return begun_with(newest.operation, newest.call_id, has_run=has_run)


def first_step(operation: Operation, started: AsStarted | None) -> ExecutionStep:
    """How an operation begins."""
    if started is None:
        return ExecutionStep.ORDERED
    if operation.action == "stop":
        return ExecutionStep.TRY if started.ordered_next and _is_another(operation, started) else ExecutionStep.STARTED
    return (
        ExecutionStep.STARTED
        if operation.action in ("demote", "notify") or is_probe(operation)
        else ExecutionStep.ORDERED
    )


def next_step(
    step: ExecutionStep, operation: Operation, started: AsStarted | None, outcome: ExecutionOutcome
) -> ExecutionStep | None:
    """How an operation goes on after a step that ended so; None: this was its end."""
    if started is None or not outcome.is_known:
        return None
    match step:
        case ExecutionStep.STARTED if is_probe(operation) and changed(operation, started):
            if started.has_run and not started.ordered_next:
                return None if may_be_active(outcome.exit_code, outcome.status) else ExecutionStep.ORDERED
            return None if _may_run(outcome) else ExecutionStep.ORDERED
        case ExecutionStep.TRY if (outcome.status, outcome.exit_code) == (OperationStatus.DONE, OcfExit.OK):
            return ExecutionStep.LOOK
        case ExecutionStep.LOOK if _may_run(outcome):
            return ExecutionStep.STARTED
        case _:
            return None


def given(operation: Operation, step: ExecutionStep, started: AsStarted | None) -> Operation:
    """What the agent is run with in this step."""
    if started is None or step in (ExecutionStep.ORDERED, ExecutionStep.TRY):
        return operation
    parameters = {name: value for name, value in started.parameters.items() if name not in _OF_OPERATIONS}
    parameters.update((name, value) for name, value in operation.parameters.items() if name in _OF_OPERATIONS)
    meta = {name: value for name, value in operation.meta.items() if name not in _OF_THE_INSTANCE}
    action = "monitor" if step is ExecutionStep.LOOK else operation.action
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


def as_found(operation: Operation, started: AsStarted) -> Operation:
    """A probe or a demote of what was started: its history says with what, so that a change since then is noticed.

    A parameter that is not ordered any more may have been one of the start alone; it is no reason for a restart.
    """
    ran = given(operation, ExecutionStep.STARTED, started)
    parameters = {name: value for name, value in ran.parameters.items() if name in operation.parameters}
    return msgspec.structs.replace(operation, agent=ran.agent, parameters=parameters)


def changed(operation: Operation, started: AsStarted) -> tuple[str, ...]:
    """What is ordered and differs from what the resource runs with: names of parameters, sorted, or `agent`."""
    ordered = operation.parameters
    names = {*ordered, *started.parameters} - _OF_OPERATIONS
    differing = tuple(sorted(name for name in names if ordered.get(name) != started.parameters.get(name)))
    return differing if operation.agent == started.agent else ("agent", *differing)


def _is_another(operation: Operation, started: AsStarted) -> bool:
    """Whether an order has values of its own. That of a resource which left the configuration has none."""
    if operation.agent == started.agent and not operation.parameters:
        return False
    return bool(changed(operation, started))


def _may_run(outcome: ExecutionOutcome) -> bool:
    """Where the parameters may be wrong only what plainly runs counts: many agents just fail then."""
    if outcome.status is OperationStatus.TIMEOUT:
        return True
    return says_active(outcome.exit_code, outcome.status)


def _tells(result: Finished) -> bool:
    operation = result.operation
    if operation.action in STARTS:
        return True
    return says_active(result.exit_code, result.status) and (operation.action in RELOADS or is_probe(operation))
