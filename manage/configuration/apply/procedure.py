"""Checks a configuration file, writes it, waits for the services, and rolls back on request."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Literal

from cib.errors import CibError
from cib.tree.xml import Element, to_line, without_status
from cib.values.attribute_names import base_name
from cib.values.validation_reports import Report
from crmd.client_errors import ClientError
from ipc import exit_codes
from ipc.change_intent import Intent, intending
from ipc.tool_error import Failure
from manage.cib_backend import Backend, read_cib
from manage.configuration.apply.apply_plan import declared_differences, plan_apply
from manage.configuration.apply.declared_file import DeclaredFile
from manage.configuration.apply.impact_limits import (
    reject_ended_operator_state,
    reject_interruptions,
    reject_other_cluster,
    reject_oversized,
)
from manage.configuration.apply.request import ApplyMessage, ApplyOptions, ApplyReport
from manage.configuration.change.operation import ChangeRejected, Dialogue, make_change, rehearse_change
from manage.configuration.change.removals import describe_removed
from manage.configuration.change.review import Review
from manage.configuration.change.stopping import without_temporary_stops
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.merge_documents import Conflict
from manage.configuration.editing.sections import object_id
from manage.configuration.editing.text_diff import exact_differences
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.versions.outdated_copy import require_current_copy
from manage.configuration.versions.recorded_changes import RecordedChange
from manage.configuration.versions.undo import UndoConflict, undo_change
from manage.drill.change_forecast import new_risks
from manage.drill.failover_inputs import can_affect_failover
from manage.drill.forecast_inputs import gather
from manage.procedures.wait_idle import OperationFailed, PendingActions, wait_until_idle
from manage.resources.operations.failure_cleanup import clean_up_new_failures
from manage.state.command_outcomes.goals import Goal, Wanted
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.command_outcomes.preview_lines import preview_lines
from manage.state.command_outcomes.service_states import DownResource, ServiceStates
from manage.state.command_outcomes.verdict import Verdict
from manage.state.command_outcomes.watching import ChangeWatch
from manage.state.simulation.json_output import planned_actions

SETTLE_MONITORS, SETTLE_MAX_S = 2, 90
"""The default settling period of --rollback, in monitor intervals of the started resources, and its upper limit."""
_ALL_AVAILABLE = (Goal(Wanted.AVAILABLE),)
_INTENT = "applied a configuration file"
_NO_STATUS = "the CIB has no status. To save a CIB that includes the status, use 'cibadmin --query'"


class ApplyRun(Dialogue):
    """One run of `apply`. `result` is also valid after a failure."""

    def __init__(
        self, backend: Backend, file: DeclaredFile, options: ApplyOptions, on_message: Callable[[ApplyMessage], None]
    ) -> None:
        self._backend, self._file, self._options, self._on_message = backend, file, options, on_message
        self._planned_on: Element | None = None
        """The CIB with which the file was compared."""
        self._sent: set[str] = set()
        self.stop_limit_s = options.limit_s
        self.result = ApplyReport()

    def run(self) -> None:
        """Check or apply the file. Raises Failure."""
        backend, options = self._backend, self._options
        if options.wait and not (backend.live or options.check):
            raise _error(f"apply: cannot wait for services, because {backend.name} is not a running cluster")
        if backend.is_filtered():
            raise Failure(
                exit_codes.NO_PERMISSION,
                "apply needs read access to the whole CIB, but your ACLs hide part of it. To change individual "
                "objects, use 'crm configure load update'",
            )
        if not options.force:
            require_current_copy(backend)
        # The watch must record the state before the commit, to distinguish new failures from earlier ones.
        watch = ChangeWatch(backend) if options.wait and not (options.check or backend.is_dry_run) else None
        with intending(_INTENT):
            review = None if (edit := self._plan()) is None else self._change(edit)
        if review is None:
            self.result.result, self.result.diff = "unchanged", ""
        elif options.check:
            self._predict(review)
        elif not backend.is_dry_run:
            self.result.applied = True
            if options.names_interruptions and review.effects is not None:
                self._send("warning", review.effects.warnings)
        if watch is not None:
            self._verify(review, watch)

    def _plan(self) -> WorkingCopy | None:
        """Return the edit that makes the current configuration equal to the file, or None if they are equal."""
        self._planned_on = current = read_cib(self._backend)
        cib, unfinished = without_temporary_stops(current)
        plan = plan_apply(self._file, without_status(cib), discard=self._options.discard, obscure=self._options.obscure)
        self._send("warning", (f"{each.text}; this change ends that stop" for each in unfinished))
        self.result.kept = plan.kept
        self.result.overridden = plan.lost
        self._send("info", [*plan.notices, *(f"keeping {each.text}" for each in plan.kept)])
        self._send("warning", self._file.warnings)
        if not (self._options.discard or self._options.force):
            reject_ended_operator_state(plan, self._file.name)
        self._send("warning", (f"this change removes or overrides {each.text}" for each in plan.lost))
        if unfinished:
            return WorkingCopy.between(current, cib if plan.change is None else plan.change.cib)
        return plan.change

    def _change(self, edit: WorkingCopy) -> Review | None:
        """Commit the edit, or only review it for --check. Return None if it changes nothing."""
        backend, options, name = self._backend, self._options, self._file.name
        reject_oversized(edit, name)
        try:
            return (rehearse_change if options.check else make_change)(
                backend, edit, options.checks, self, force=options.force
            )
        except Conflict as error:
            raise self._concurrent_edit(error.objects) from None
        except ChangeRejected as error:
            if error.cause == "removal":
                raise self._removal_error(error.review) from None
            errors = (self._with_position(each, error.review.change) for each in error.review.errors)
            raise _error(f"{name} has errors and was not applied", errors) from None

    def report(self, review: Review) -> None:
        """Show the warnings and the diff. A file declares the whole configuration, so any other edit is a conflict."""
        change, options = review.change, self._options
        assert self._planned_on is not None
        if change.base is not self._planned_on and (names := declared_differences(self._planned_on, change.base)):
            raise self._concurrent_edit(names)
        warnings = (each for each in review.problems if options.force or each not in review.errors)
        self._send("warning", (self._with_position(each, change) for each in warnings))
        if review.errors and not options.force:
            return
        lines = exact_differences(change.base, change.cib, (self._backend.name, self._file.name), options.obscure)
        is_first = not self.result.diff
        self.result.result = "changed"
        self.result.diff = "".join(f"{line}\n" for line in lines)
        if is_first and (options.check or not self._backend.is_dry_run):  # A dry run prints its own diff.
            self._send("output", [self.result.diff])
        if not options.force:
            reject_other_cluster(change, self._file.name)
        self._check_impact(review)

    def accepts_removal(self, review: Review) -> bool:
        return self._options.stop_removed and not (review.removals and review.removals.unmanaged)

    def show_progress(self, text: str) -> None:
        self._on_message(ApplyMessage("info", text))

    def _concurrent_edit(self, names: list[str]) -> Failure:
        return Failure(
            exit_codes.TRY_AGAIN,
            f"{self._file.name} was not applied, because another client changed {', '.join(names)} at the "
            "same time. Review the difference with --check, then try again",
        )

    def _with_position(self, problem: Report, change: WorkingCopy) -> str:
        element = change.index.with_id(problem.id)
        around = () if element is None else (element, *element.iterancestors())
        line = next(filter(None, (self._file.line_of(object_id(each)) for each in around)), 0)
        return problem.at(line).of_file(self._file.name).sentence()

    def _check_impact(self, review: Review) -> None:
        backend, options = self._backend, self._options
        running = review.removals.running if review.removals else []
        if running and options.stop_removed and not (backend.live or options.check or backend.is_dry_run):
            raise _error(
                f"apply: cannot stop {', '.join(running)}, because {backend.name} is not a running "
                "cluster. Apply the file to the live cluster, or use --check"
            )
        if review.removals and options.force and not self.accepts_removal(review):
            self._send("warning", [review.removal_summary])
        elif review.removals and not backend.live and not self.accepts_removal(review):
            raise self._removal_error(review)  # A CIB file with a status gets the verdict of its cluster.
        if options.may_interrupt is not None:
            if review.change.base.find("status/node_state") is None or review.effects is None:
                raise _error(f"apply: cannot check --may-interrupt, because {_why_unpredictable(review)}")
            self._record_interruptions(review.effects)
            reject_interruptions(review.change, review.effects, options.may_interrupt, self._file.name)

    def _removal_error(self, review: Review) -> Failure:
        if review.removals and review.removals.unmanaged:
            return _unmanaged_error(review.removals.unmanaged)
        advice = (
            "Stop resources before you remove or rename them, or add --stop-removed. Entering or leaving a "
            "bundle or a globally unique clone counts as renaming"
        )
        return _error(f"{self._file.name} was not applied: {describe_removed(review.unconfirmed_removals)}. {advice}")

    def _record_interruptions(self, effects: PredictedEffects) -> None:
        self.result.interrupts = sorted({base_name(each.subject) for each in effects.interruptions})

    def _predict(self, review: Review) -> None:
        """Report the outages, actions and new risks that a change would cause."""
        if review.change.base.find("status/node_state") is None or review.effects is None:
            self._send("warning", [f"no effects were predicted, because {_why_unpredictable(review)}"])
            return
        result, effects = self.result, review.effects
        result.actions = planned_actions(effects.steps)
        self._record_interruptions(effects)
        self._send("output", ["\n".join(line.text for line in preview_lines(effects))])
        if not can_affect_failover(effects):
            return  # Every resource keeps its node and role, so no outage is new either.
        result.down = _new_outages(effects.states_before, effects.states_after.down(effects.states_before))
        result.risks = new_risks(effects, gather(self._backend, replication=False))
        for each in result.down:
            self._send("warning", [f"{each.resource} {'may' if each.pending else 'would'} be down: {each.reason}"])
        self._send("warning", (f"after this change, {each.text}" for each in result.risks))

    def _verify(self, review: Review | None, watch: ChangeWatch) -> None:
        """Wait for the services. If any fails, roll back on request and raise Failure."""
        change = None if review is None else review.change
        try:
            failures = self._await_services(review, watch)
        except CibError, ClientError:
            raise  # The state of the services is unknown, which does not justify a rollback.
        except Failure as error:
            failures = [error.text]
        details = (*(each.text for each in self.result.down), *failures)
        if not details:
            return
        if change is None:
            raise _error(f"the configuration matches {self._file.name}, but not all services run", details)
        text = (
            f"{self._file.name} was applied, but {'not all services run' if self.result.down else 'failures occurred'}"
        )
        if not self._options.rollback:
            raise _error(text, details)
        if not failures and not _is_caused_by(change, watch.before, self.result.down):
            why = "those services were already down before it was applied"
            raise _error(f"{text}. The change was not rolled back, because {why}", details)
        self._on_message(ApplyMessage("error", text, details))
        self._roll_back(change)

    def _await_services(self, review: Review | None, watch: ChangeWatch) -> list[str]:
        """Wait for the services and for the settling period. Record the outages, and return the other failures."""
        change = None if review is None else review.change
        verdict = watch.wait(_ALL_AVAILABLE, self._progress, self._options.limit_s)
        failures = verdict.mishaps if change is not None else []
        has_failed = failures or (
            verdict.down and (change is None or _is_caused_by(change, watch.before, verdict.down))
        )
        if not has_failed and (seconds := self._settling_period(review, verdict)):
            self._send("info", [f"watching the services for {seconds:g} s"])
            observed = watch.observe(_ALL_AVAILABLE, seconds)
            failures = [*observed.mishaps, *observed.failed_monitors]
            # A crashing service may never let the cluster become idle.
            verdict = observed if failures else watch.wait(_ALL_AVAILABLE, self._progress, self._options.limit_s)
        self.result.down = verdict.down
        if change is not None:
            self._send(
                "warning", (each for each in (*verdict.failed_monitors, *verdict.unserved) if each not in failures)
            )
            self._send("info", verdict.others)
        return failures

    def _settling_period(self, review: Review | None, verdict: Verdict) -> float:
        """Return how long to watch the services, and warn about started resources that no monitor checks by then."""
        seconds = self._options.settle_s
        if review is None or review.effects is None or seconds == 0 or (seconds is None and not self._options.rollback):
            return seconds or 0
        started = {base_name(step.subject) for step in review.effects.steps if step.brings_up}
        parts = (part for each in verdict.after.status.services for part in each.parts)
        intervals = {part.name: part.interval_ms / 1000 for part in parts if not started.isdisjoint(part.primitives)}
        if seconds is None:
            seconds = min(SETTLE_MONITORS * max(intervals.values(), default=0), SETTLE_MAX_S)
        if seconds and (names := [name for name, interval in intervals.items() if not 0 < interval < seconds]):
            self._send(
                "warning", [f"no monitor of {', '.join(names)} runs within {seconds:g} s, so a crash may go unnoticed"]
            )
        return seconds

    def _roll_back(self, change: WorkingCopy) -> None:
        """Undo only this run's change, and raise Failure with the result."""
        before, after = (to_line(without_status(each)).encode() for each in (change.base, change.cib))
        applied = RecordedChange(before, after, Intent(text=_INTENT))
        try:
            undo_change(self._backend, applied, dialogue=_Rollback(self), force=self._options.force)
        except UndoConflict as error:
            raise _error(
                f"the change was not rolled back, because another client has since changed {', '.join(error.objects)}"
            ) from None
        except Failure as error:
            raise _error(f"the rollback failed: {error.text}", error.details) from None
        self.result.rolled_back = True
        try:
            # A cleanup before the restart would erase the record that the service runs with the wrong parameters.
            wait_until_idle(self._backend, self._progress, int(self._options.limit_s * 1000))
            clean_up_new_failures(self._backend, change.base)
            remaining = ChangeWatch(self._backend).wait(_ALL_AVAILABLE, self._progress, self._options.limit_s).problems
        except Failure as error:
            remaining = (error.text,)
        raise _error(f"the change was rolled back{', but problems remain' if remaining else ''}", remaining)

    def _progress(self, event: PendingActions | OperationFailed) -> None:
        if isinstance(event, PendingActions):
            self._on_message(ApplyMessage("info", event.text))

    def _send(self, level: Literal["output", "info", "warning"], texts: Iterable[str]) -> None:
        """Send the messages that have not been sent yet."""
        for text in texts:
            if text not in self._sent:
                self._sent.add(text)
                self._on_message(ApplyMessage(level, text))


class _Rollback(Dialogue):
    """The dialogue of --rollback, which stops the resources that the file has added."""

    def __init__(self, run: ApplyRun) -> None:
        self._run = run
        self.stop_limit_s = run.stop_limit_s

    def report(self, review: Review) -> None:
        if review.removals and review.removals.unmanaged:
            raise _unmanaged_error(review.removals.unmanaged)

    def show_progress(self, text: str) -> None:
        self._run.show_progress(text)


def _unmanaged_error(names: list[str]) -> Failure:
    return _error(
        "cannot remove resources that are unmanaged, in maintenance or in an unknown state: "
        f"{', '.join(names)}. Let the cluster manage them again first"
    )


def _why_unpredictable(review: Review) -> str:
    return _NO_STATUS if review.change.base.find("status/node_state") is None else "the configuration is invalid"


def _new_outages(before: ServiceStates, down: list[DownResource]) -> list[DownResource]:
    known = [(each.resource, each.nodes) for each in before.down()] if down else []
    return [each for each in down if (each.resource, each.nodes) not in known]


def _is_caused_by(change: WorkingCopy, before: ServiceStates, down: list[DownResource]) -> bool:
    """Return whether any outage is new, or concerns a resource that the change edits."""
    return bool(_new_outages(before, down)) or not {each.resource for each in down}.isdisjoint(touched_names(change))


def _error(text: str, details: Iterable[str] = ()) -> Failure:
    return Failure(exit_codes.ERROR, text, tuple(details))
