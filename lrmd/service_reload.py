"""The rules for reloading a running service on an administrator's request.

A reload is one job of three steps: a probe, the agent's `reload`, and another probe. The first probe is needed because
some agents start a stopped service when asked to reload it. The second detects a service that the reload broke.
"""

from msgspec.structs import replace

from lrmd.action_types import reports_active
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.exit_code_names import CODE_WORDS
from lrmd.messages import OcfExit, Operation, OperationStatus
from lrmd.resource_state import QueuedOperation, ResourceQueue
from lrmd.start_parameters import ExecutionStep

_OF_OTHER_OPERATION = ("CRM_meta_name", "CRM_meta_interval", "CRM_meta_timeout", "CRM_meta_notify_")
"""Prefixes of the meta attributes that describe the previous operation rather than the resource."""


def refusal(resource: ResourceQueue) -> str:
    """Return why a resource cannot be reloaded now, or an empty string.

    Only recurring operations may precede a reload in the queue, so the resource is still active when the reload begins.
    """
    if resource.started is None or resource.unknown:
        return "the resource is not known to be running"
    jobs = [job for job in (resource.running, *resource.queue) if job is not None]
    if resource.is_stuck or not all(isinstance(job, QueuedOperation) and job.recurring for job in jobs):
        return "another operation of the resource is in progress"
    return ""


def completed(request: Operation, resource: ResourceQueue) -> Operation:
    """Add the resource's agent and meta attributes to a request. Each step adds the start parameters."""
    meta = {name: value for name, value in resource.meta.items() if not name.startswith(_OF_OTHER_OPERATION)}
    return replace(request, agent=resource.agent, meta=meta)


def after_step(step: ExecutionStep, outcome: ExecutionOutcome) -> tuple[ExecutionStep | None, ExecutionOutcome]:
    """Return the next step, or None and the outcome of the whole reload."""
    reason = outcome.reason or CODE_WORDS.get(outcome.exit_code, f"exit code {outcome.exit_code}")
    if step is ExecutionStep.STARTED:
        is_ok = (outcome.status, outcome.exit_code) == (OperationStatus.DONE, OcfExit.OK)
        return ExecutionStep.AFTER_RELOAD if is_ok else None, outcome._replace(reason=reason)
    is_first = step is ExecutionStep.BEFORE_RELOAD
    if reports_active(outcome.exit_code, outcome.status) and outcome.exit_code != OcfExit.FAILED_PROMOTED:
        return ExecutionStep.STARTED if is_first else None, outcome._replace(exit_code=OcfExit.OK, reason="")
    reason = f"the monitor failed {'before' if is_first else 'after'} the reload: {reason}"
    return None, outcome._replace(exit_code=OcfExit.GENERIC, reason=reason)
