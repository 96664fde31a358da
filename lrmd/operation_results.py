"""Converts agent exits into the operation results that are reported to the controller."""

import msgspec

from ipc.access.secret_files import MARK
from ipc.access.secret_masking import masked_output
from ipc.log.record import Note
from ipc.text.control_characters import printable
from ipc.text.fence_agent_errors import fence_agent_error
from ipc.time_units import Milliseconds
from lrmd.agent_timeouts import ProcessRun
from lrmd.assumed_resource_state import NO_STATUS
from lrmd.events import AgentExited, AgentNotRun
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.messages import AgentName, Cancel, Finished, OcfExit, Operation, OperationStatus
from lrmd.resource_state import QueuedOperation

_NO_FAILURES = (OcfExit.OK, OcfExit.NOT_RUNNING, OcfExit.RUNNING_PROMOTED)
_LOGGED_LINES = 5
_LOGGED_LENGTH = 1000
_REASON_LENGTH = 200


def outcome_of(event: AgentExited | AgentNotRun, run: ProcessRun) -> ExecutionOutcome:
    """Return the outcome of an agent process that has ended.

    As in Pacemaker, the status is TIMEOUT if the agent exceeded its timeout, and ERROR if a signal from outside the
    cluster killed it.
    """
    if isinstance(event, AgentNotRun):
        return ExecutionOutcome(
            event.exit_code, event.status, event.reason, "", 0, event.at, is_known=not event.is_lost
        )
    output = "\n".join(part for part in (event.output.rstrip("\n"), event.errors.rstrip("\n")) if part)
    exit_code: int
    if run.timed_out:
        reason = event.exit_reason or f"{run.operation.action} did not complete within {run.operation.timeout_ms} ms"
        exit_code, status = OcfExit.GENERIC, OperationStatus.TIMEOUT
    elif event.signal:
        reason = f"the agent was killed by signal {event.signal}"
        exit_code, status = OcfExit.GENERIC, OperationStatus.ERROR
    elif event.exit_code == OcfExit.UNKNOWN:
        # Other nodes and the scheduler interpret this code as "no result".
        reason = event.exit_reason or f"the agent exited with {event.exit_code}, which is a reserved exit code"
        exit_code, status = OcfExit.GENERIC, OperationStatus.DONE
    else:
        exit_code, status, reason = event.exit_code, OperationStatus.DONE, event.exit_reason
        # The reason is visible to every reader of the CIB, and an agent could print a secret.
        if not reason and exit_code not in _NO_FAILURES and MARK not in run.operation.parameters.values():
            is_device = run.operation.agent.standard == "stonith"
            reason = printable(fence_agent_error(event.errors))[:_REASON_LENGTH] if is_device else ""
            reason = reason or _last_output_line(event)
    return ExecutionOutcome(
        exit_code, status, reason, output, event.exec_ms, event.started_at, event.traits,
        error_lines=event.error_lines, watch_lines=event.watch_lines,
    )  # fmt: skip


def _last_output_line(event: AgentExited) -> str:
    """Return an agent's last line of output as a fallback exit reason. Services often print the cause there."""
    for text in (event.errors, event.output):
        lines = [line.strip() for line in text.splitlines() if line.strip() and not line.startswith("+")]
        if lines:
            return printable(lines[-1])[:_REASON_LENGTH]
    return ""


def finished(job: QueuedOperation, outcome: ExecutionOutcome) -> Finished:
    """Build the `Finished` message that reports an operation's result to the controller."""
    return Finished(
        request=job.request,
        call_id=job.call_id,
        operation=job.operation,
        stamp=job.stamp,
        exit_code=outcome.exit_code,
        status=outcome.status,
        exit_reason=outcome.reason,
        output=outcome.output,
        started_at=0 if job.recurring is not None else outcome.started_at,
        changed_at=outcome.started_at,
        exec_ms=outcome.exec_ms,
        queue_ms=max(0, job.begun_at - job.ready_at) if job.begun_at else 0,
        traits=outcome.traits,
        error_lines=outcome.error_lines or msgspec.UNSET,
        tolerated=(job.recurring.tolerated if job.recurring else None) or msgspec.UNSET,
        immediate=job.recurring.is_immediate if job.recurring and job.recurring.targets else msgspec.UNSET,
        is_early=job.is_early or msgspec.UNSET,
    )


def lost(job: QueuedOperation, reason: str, at: int) -> Finished:
    """Return the `Finished` message for an operation whose result was lost."""
    return finished(job, ExecutionOutcome(OcfExit.UNKNOWN, OperationStatus.ERROR, reason, "", 0, at))


def stuck(run: ProcessRun, now: Milliseconds, begun_at: Milliseconds, at: int) -> ExecutionOutcome:
    """Return the timeout outcome for an agent that survived SIGKILL."""
    reason = f"{run.operation.action} did not complete within {run.operation.timeout_ms} ms and cannot be killed"
    return ExecutionOutcome(OcfExit.GENERIC, OperationStatus.TIMEOUT, reason, "", now - begun_at, at, is_stuck=True)


def nothing_to_cancel(order: Cancel, agent: AgentName | None) -> Finished:
    """Return the reply to a `Cancel` for an unknown operation. `agent` is the resource's agent, if known."""
    agent = agent or AgentName("", "", "")
    return cancelled(order, 0, Operation(order.resource, agent, order.action, order.interval_ms, 0, {}))


def cancelled(order: Cancel, call_id: int, operation: Operation) -> Finished:
    """Return the reply to a `Cancel`. A `call_id` of 0 means that there was nothing to cancel."""
    key = order.transition_key or operation.transition_key
    return without_result(order.request, call_id, msgspec.structs.replace(operation, transition_key=key))


def without_result(request: int, call_id: int, operation: Operation) -> Finished:
    """Return the message that a recurring operation was cancelled. It is not added to the history."""
    return Finished(
        request=request,
        call_id=call_id,
        operation=operation,
        stamp=None,
        exit_code=OcfExit.OK,
        status=OperationStatus.CANCELLED,
        exit_reason="",
        output="",
        started_at=0,
        changed_at=0,
        exec_ms=0,
        queue_ms=0,
    )


def warning(result: Finished, agent: AgentName) -> Note | None:
    """Return a log warning about a failed agent, a tolerated failure or a script without a status action, or None.

    Many agents report the cause of a failure only on standard error, and not as an exit reason.
    """
    name = result.operation.resource
    if result.tolerated and (count := result.tolerated.consecutive):
        text = f"{name}: tolerating monitor failure {count} of {result.tolerated.limit}: {result.exit_reason}"
        return Note("warning", "monitor.tolerated", text[:_LOGGED_LENGTH], {"resource": name, "count": count})
    if result.exit_reason == NO_STATUS:
        return Note("warning", "agent.no_status", f"{name}: {NO_STATUS}", {"resource": name})
    if result.status in (OperationStatus.CANCELLED, OperationStatus.NOT_INSTALLED) or not result.output:
        return None
    if result.answered(*_NO_FAILURES):
        return None
    lines = (printable(line).strip() for line in result.output.splitlines()[-_LOGGED_LINES:] if line.strip())
    said = " | ".join(masked_output(line[:_LOGGED_LENGTH]) for line in lines)
    text = f"{name}: {result.operation.action} failed (exit code {result.exit_code}). Output of {agent}: {said}"
    return Note("warning", "operation.failed", text[:_LOGGED_LENGTH], {"resource": name})


def without_request(result: Finished) -> Finished:
    """Return a copy of an operation's result with its request number cleared.

    The copy is for a restarted controller, which did not send the original request.
    """
    return msgspec.structs.replace(result, request=0)
