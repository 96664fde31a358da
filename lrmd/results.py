"""From the end of a process to the result that the controller is told."""

import msgspec

from ipc.complaint import complaint
from ipc.note import Note
from ipc.secret_files import MARK
from ipc.units import Milliseconds
from lrmd.assumed_state import NO_STATUS
from lrmd.events import AgentExited, AgentNotRun
from lrmd.messages import AgentName, Cancel, Finished, OcfExit, Operation, OperationStatus
from lrmd.outcome import ExecutionOutcome, printable
from lrmd.resource import QueuedOperation
from lrmd.running_agents import ProcessRun

_NO_FAILURES = (OcfExit.OK, OcfExit.NOT_RUNNING, OcfExit.RUNNING_PROMOTED)
_SAID_LINES = 5
_SAID_LENGTH = 1000
_REASON_LENGTH = 200


def outcome_of(event: AgentExited | AgentNotRun, run: ProcessRun) -> ExecutionOutcome:
    """Judge the end of a run. A run over its limit is TIMEOUT, a signal from elsewhere an ERROR, as in Pacemaker."""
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
        reason = f"the agent was ended by signal {event.signal}"
        exit_code, status = OcfExit.GENERIC, OperationStatus.ERROR
    elif event.exit_code == OcfExit.UNKNOWN:
        # other nodes and the policy engine read this code as "no result"
        reason = event.exit_reason or f"the agent exited with {event.exit_code}, which has no meaning"
        exit_code, status = OcfExit.GENERIC, OperationStatus.DONE
    else:
        exit_code, status, reason = event.exit_code, OperationStatus.DONE, event.exit_reason
        # Whoever may read the CIB sees it: an agent that has secrets could let one slip.
        if not reason and exit_code not in _NO_FAILURES and MARK not in run.operation.parameters.values():
            is_device = run.operation.agent.standard == "stonith"
            reason = printable(complaint(event.errors))[:_REASON_LENGTH] if is_device else ""
            reason = reason or _last_words(event)
    return ExecutionOutcome(
        exit_code, status, reason, output, event.exec_ms, event.started_at, event.traits, error_lines=event.error_lines
    )


def _last_words(event: AgentExited) -> str:
    """What an agent said last that gave no reason: many services name the cause themselves, and the agent does not."""
    for text in (event.errors, event.output):
        lines = [line.strip() for line in text.splitlines() if line.strip() and not line.startswith("+")]
        if lines:
            return printable(lines[-1])[:_REASON_LENGTH]
    return ""


def finished(job: QueuedOperation, outcome: ExecutionOutcome) -> Finished:
    """The report of a job's end."""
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
    )


def lost(job: QueuedOperation, reason: str, at: int) -> Finished:
    """The report of an operation whose result nobody will ever know."""
    return finished(job, ExecutionOutcome(OcfExit.UNKNOWN, OperationStatus.ERROR, reason, "", 0, at))


def stuck(run: ProcessRun, now: Milliseconds, begun_at: Milliseconds, at: int) -> ExecutionOutcome:
    """The outcome of an agent that outlived SIGKILL."""
    reason = f"{run.operation.action} did not complete within {run.operation.timeout_ms} ms and can't be killed"
    return ExecutionOutcome(OcfExit.GENERIC, OperationStatus.TIMEOUT, reason, "", now - begun_at, at)


def nothing_to_cancel(order: Cancel, agent: AgentName | None) -> Finished:
    """The answer to Cancel where no such operation is known; `agent`: the resource's, if that is."""
    agent = agent or AgentName("", "", "")
    return cancelled(order, 0, Operation(order.resource, agent, order.action, order.interval_ms, 0, {}))


def cancelled(order: Cancel, call_id: int, operation: Operation) -> Finished:
    """The answer to Cancel. `call_id` 0: there was nothing to cancel."""
    key = order.transition_key or operation.transition_key
    return without_result(order.request, call_id, msgspec.structs.replace(operation, transition_key=key))


def without_result(request: int, call_id: int, operation: Operation) -> Finished:
    """The answer that a recurring operation has ended, which is no part of a history."""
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
    """What the log of the node has to say of a result: what the agent said when it failed, or that it can't tell.

    The configuration only has room for an exit reason, and many agents say what is wrong just on their standard error.
    """
    name = result.operation.resource
    if result.exit_reason == NO_STATUS:
        return Note("warning", "agent.no_status", f"{name}: {NO_STATUS}", {"resource": name})
    if result.status in (OperationStatus.CANCELLED, OperationStatus.NOT_INSTALLED) or not result.output:
        return None
    if result.answered(*_NO_FAILURES):
        return None
    said = " | ".join(printable(line).strip() for line in result.output.splitlines()[-_SAID_LINES:] if line.strip())
    text = f"{name}: {result.operation.action} failed ({result.exit_code}); {agent} said: {said}"
    return Note("warning", "operation.failed", text[:_SAID_LENGTH], {"resource": name})


def without_request(result: Finished) -> Finished:
    """The same report for a controller that did not order it."""
    return msgspec.structs.replace(result, request=0)
