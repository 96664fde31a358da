"""Checks a configuration file, writes it, waits for the services, and rolls back on request."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Literal

from cib.tree.xml import Element
from cib.values.attribute_names import base_name
from cib.values.scalars import is_false
from cib.values.validation_reports import Report
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.actions.configuration_switch import (
    reject_unmanaged,
    removals_of,
    switch_configuration,
    try_change,
    with_stopped,
    without_temporary_stops,
)
from manage.actions.failure_cleanup import clean_up_new_failures
from manage.actions.undo import reversed_change
from manage.actions.wait_idle import OperationFailed, PendingActions, wait_until_idle
from manage.apply.impact_limits import reject_interruptions, reject_other_cluster, reject_oversized
from manage.apply.request import ApplyMessage, ApplyOptions, ApplyReport
from manage.cib_backend import Backend, read_cib
from manage.configuration.apply_plan import declared_differences, plan_apply
from manage.configuration.commit import Conflict, rebased, touched_names
from manage.configuration.declared_file import DeclaredFile
from manage.configuration.precommit_checks import find_problems
from manage.configuration.predicted_actions import format_step
from manage.configuration.running_resource_removal import not_configured, predict_removal
from manage.configuration.sections import object_id
from manage.configuration.working_copy import WorkingCopy
from manage.drill.change_forecast import new_risks
from manage.drill.forecast_inputs import gather
from manage.effects.affected_services import interruption_warnings
from manage.effects.goals import Goal, Wanted
from manage.effects.prediction import PredictedEffects
from manage.effects.service_states import DownResource, ServiceStates
from manage.effects.verdict import Verdict
from manage.effects.watching import ChangeWatch
from manage.simulation.json_output import planned_actions
from manage.text_diff import exact_differences

SETTLE_MONITORS, SETTLE_MAX_S = 2, 90
"""The default settling period of --rollback, in monitor intervals of the started resources, and its upper limit."""
_ALL_AVAILABLE = (Goal(Wanted.AVAILABLE),)
_NO_STATUS = "the CIB has no status. To save a CIB that includes the status, use 'cibadmin --query'"


class ApplyRun:
    """One run of `apply`. `report` is also valid after a failure."""

    def __init__(
        self, backend: Backend, file: DeclaredFile, options: ApplyOptions, on_message: Callable[[ApplyMessage], None]
    ) -> None:
        self._backend, self._file, self._options, self._on_message = backend, file, options, on_message
        self._first_cib: Element | None = None
        self._sent: set[str] = set()
        self.report = ApplyReport()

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
        if options.check:
            if (change := self._prepare(current := read_cib(backend))) is not None:
                self._predict(WorkingCopy.between(current, change.cib))
        elif backend.is_dry_run:
            switch_configuration(backend, self._prepare, None, force=options.force)
        else:
            watch = ChangeWatch(backend) if options.wait else None
            await_stop = self._await_stop if options.stop_removed else None
            change = switch_configuration(backend, self._prepare, await_stop, force=options.force)
            self.report.applied = change is not None
            if change is not None and options.names_interruptions:
                self._send("warning", interruption_warnings(change))
            if watch is not None:
                self._verify(change, watch)

    def _prepare(self, current: Element) -> WorkingCopy | None:
        """Compute, show and check the change to a CIB. This is repeated if the CIB changes before the write."""
        report, options, is_first = self.report, self._options, self._first_cib is None
        cib, unfinished = without_temporary_stops(current)
        plan = plan_apply(self._file, cib, discard=options.discard, obscure=options.obscure)
        if self._first_cib is None:
            self._first_cib = cib
            self._send("warning", (f"{each.text}; this change ends that stop" for each in unfinished))
        elif plan.change is not None:
            names = declared_differences(self._first_cib, cib)
            if names := names + [each.text for each in plan.lost if each not in report.overridden]:
                raise Failure(
                    exit_codes.TRY_AGAIN,
                    f"{self._file.name} was not applied, because another client changed {', '.join(names)} at the "
                    "same time. Review the difference with --check, then try again",
                )
        if self._backend.live and is_false(cib.get("have-quorum")):
            self._send("warning", ["this node has no quorum, so its copy of the configuration may be outdated"])
        report.kept, report.overridden = plan.kept, plan.lost
        self._send("info", [*plan.notices, *(f"keeping {each.text}" for each in plan.kept)])
        self._send("warning", self._file.warnings)
        self._send("warning", (f"this change removes or overrides {each.text}" for each in plan.lost))
        if plan.change is None and not unfinished:
            report.result, report.diff = "unchanged", ""
            return None
        change = plan.change or WorkingCopy(cib)
        self._check_objects(change)
        labels = self._backend.name, self._file.name
        lines = exact_differences(current if is_first else cib, change.cib, labels, options.obscure)
        report.result, report.diff = "changed", "".join(f"{line}\n" for line in lines)
        if is_first and (options.check or not self._backend.is_dry_run):  # A dry run prints its own diff.
            self._send("output", [report.diff])
        self._check_impact(change)
        return change

    def _check_objects(self, change: WorkingCopy) -> None:
        reject_oversized(change, self._file.name)
        errors, options = [], self._options
        for each in find_problems(change, self._backend, options.checks, since_base=True, as_live=options.check):
            if each.severity == "error" and not options.force:
                errors.append(self._with_position(each, change))
            else:
                self._send("warning", [self._with_position(each, change)])
        if errors:
            raise _error(f"{self._file.name} has errors and was not applied", errors)

    def _with_position(self, problem: Report, change: WorkingCopy) -> str:
        element = change.index.with_id(problem.id)
        around = () if element is None else (element, *element.iterancestors())
        line = next(filter(None, (self._file.line_of(object_id(each)) for each in around)), 0)
        return problem.at(line).of_file(self._file.name).sentence()

    def _check_impact(self, change: WorkingCopy) -> None:
        if not self._options.force:
            reject_other_cluster(change, self._file.name)
        self._check_removals(change)
        if self._options.may_interrupt is not None:
            if change.base.find("status/node_state") is None:
                raise _error(f"apply: cannot check --may-interrupt, because {_NO_STATUS}")
            effects = self._effects(change)
            self._record_interruptions(effects)
            reject_interruptions(change, effects, self._options.may_interrupt, self._file.name)

    def _check_removals(self, change: WorkingCopy) -> None:
        removals, backend, options = removals_of(change), self._backend, self._options
        if removals.running and options.stop_removed and not (backend.live or options.check or backend.is_dry_run):
            raise _error(
                f"apply: cannot stop {', '.join(removals.running)}, because {backend.name} is not a running "
                "cluster. Apply the file to the live cluster, or use --check"
            )
        active = [] if options.stop_removed else [*removals.running, *removals.fence_devices]
        if not options.force:
            reject_unmanaged(removals)
            if active:
                advice = (
                    "Stop resources before you remove or rename them, or add --stop-removed. Entering or leaving a "
                    "bundle or a globally unique clone counts as renaming"
                )
                raise _error(f"{self._file.name} was not applied: {not_configured(active)}. {advice}")
        elif names := [*active, *removals.unmanaged]:
            self._send("warning", [predict_removal(names, change.document).of_all])

    def _effects(self, change: WorkingCopy) -> PredictedEffects:
        if self._options.stop_removed and (running := removals_of(change).running):
            return PredictedEffects(change.base, with_stopped(change.base, running).cib, change.cib)
        return PredictedEffects(change.base, change.cib)

    def _record_interruptions(self, effects: PredictedEffects) -> None:
        self.report.interrupts = sorted(
            {*self.report.interrupts, *(base_name(e.subject) for e in effects.interruptions)}
        )

    def _predict(self, change: WorkingCopy) -> None:
        """Report the actions, outages and new risks that a change would cause."""
        try_change(self._backend, change, force=self._options.force)
        if change.base.find("status/node_state") is None:
            self._send("warning", [f"no effects were predicted, because {_NO_STATUS}"])
            return
        report, effects = self.report, self._effects(change)
        report.actions = planned_actions(effects.steps)
        self._record_interruptions(effects)
        self._send("output", ["\n".join(map(format_step, effects.steps)) or "the cluster would take no action"])
        report.down = _new_outages(effects.states_before, effects.verdict(_ALL_AVAILABLE).down)
        report.risks = new_risks(effects.before, effects.after, gather(self._backend, replication=False), effects.at)
        for each in report.down:
            self._send("warning", [f"{each.resource} {'may' if each.pending else 'would'} be down: {each.reason}"])
        self._send("warning", (f"after this change, {each.text}" for each in report.risks))

    def _await_stop(self, resources: list[str]) -> None:
        self._on_message(ApplyMessage("info", f"stopping {', '.join(resources)} before the removal"))
        wait_until_idle(self._backend, self._progress, int(self._options.limit_s * 1000))

    def _verify(self, change: WorkingCopy | None, watch: ChangeWatch) -> None:
        """Wait for the services. If any fails, roll back on request and raise Failure."""
        try:
            failures = self._await_services(change, watch)
        except Failure as error:
            failures = [error.text]
        details = (*(each.text for each in self.report.down), *failures)
        if not details:
            return
        if change is None:
            raise _error(f"the configuration matches {self._file.name}, but not all services run", details)
        text = (
            f"{self._file.name} was applied, but {'not all services run' if self.report.down else 'failures occurred'}"
        )
        if not self._options.rollback:
            raise _error(text, details)
        if not failures and not _is_caused_by(change, watch.before, self.report.down):
            why = "those services were already down before it was applied"
            raise _error(f"{text}. The change was not rolled back, because {why}", details)
        self._on_message(ApplyMessage("error", text, details))
        self._roll_back(change)

    def _await_services(self, change: WorkingCopy | None, watch: ChangeWatch) -> list[str]:
        """Wait for the services and for the settling period. Record the outages, and return the other failures."""
        verdict = watch.wait(_ALL_AVAILABLE, self._progress, self._options.limit_s)
        failures = verdict.mishaps if change is not None else []
        has_failed = failures or (
            verdict.down and (change is None or _is_caused_by(change, watch.before, verdict.down))
        )
        if not has_failed and (seconds := self._settling_period(change, verdict)):
            self._send("info", [f"watching the services for {seconds:g} s"])
            observed = watch.observe(_ALL_AVAILABLE, seconds)
            failures = [*observed.mishaps, *observed.failed_monitors]
            # A crashing service may never let the cluster become idle.
            verdict = observed if failures else watch.wait(_ALL_AVAILABLE, self._progress, self._options.limit_s)
        self.report.down = verdict.down
        if change is not None:
            self._send(
                "warning", (each for each in (*verdict.failed_monitors, *verdict.unserved) if each not in failures)
            )
            self._send("info", verdict.others)
        return failures

    def _settling_period(self, change: WorkingCopy | None, verdict: Verdict) -> float:
        """Return how long to watch the services, and warn about started resources that no monitor checks by then."""
        seconds = self._options.settle_s
        if change is None or seconds == 0 or (seconds is None and not self._options.rollback):
            return seconds or 0
        started = {base_name(step.subject) for step in self._effects(change).steps if step.brings_up}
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

        def prepare(current: Element) -> WorkingCopy:
            cib, _ = without_temporary_stops(current)
            reverse, _ = reversed_change(change.base, change.cib, cib)
            undone = WorkingCopy.between(cib, rebased(reverse, cib).root)
            reject_unmanaged(removals_of(undone))
            return undone

        try:
            switch_configuration(self._backend, prepare, self._await_stop, force=self._options.force)
        except Conflict as error:
            raise _error(
                f"the change was not rolled back, because another client has since changed {', '.join(error.objects)}"
            ) from None
        except Failure as error:
            raise _error(f"the rollback failed: {error.text}", error.details) from None
        self.report.rolled_back = True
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


def _new_outages(before: ServiceStates, down: list[DownResource]) -> list[DownResource]:
    known = [(each.resource, each.nodes) for each in before.down()] if down else []
    return [each for each in down if (each.resource, each.nodes) not in known]


def _is_caused_by(change: WorkingCopy, before: ServiceStates, down: list[DownResource]) -> bool:
    """Return whether any outage is new, or concerns a resource that the change edits."""
    return bool(_new_outages(before, down)) or not {each.resource for each in down}.isdisjoint(touched_names(change))


def _error(text: str, details: Iterable[str] = ()) -> Failure:
    return Failure(exit_codes.ERROR, text, tuple(details))
