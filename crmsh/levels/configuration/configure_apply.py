"""`crm configure apply`: make the configuration equal to a file."""

from __future__ import annotations

import time
from functools import partial
from typing import Literal

from msgspec import Struct

from cib.document import Document
from cib.tree.xml import Element
from cib.values.scalars import is_false
from cib.values.validation_reports import Report
from crmsh.levels.configuration.configure_commit import find_problems
from crmsh.levels.configuration.configure_load_save import read_source
from crmsh.levels.framework.command_framework import DRY_RUN_OPTIONS, WAIT, CommandError, ShellSession
from crmsh.levels.framework.command_progress import print_unless_failure, report_outcome
from crmsh.levels.framework.dry_run import run_dry
from ipc import exit_codes
from manage.actions.await_services import DownResource, await_services, down_resources
from manage.actions.change_result_summary import StateBeforeChange
from manage.actions.configuration_switch import (
    reject_unmanaged,
    removals_of,
    switch_configuration,
    try_change,
    with_stopped,
)
from manage.actions.failure_cleanup import clean_up_new_start_failures
from manage.actions.undo import reversed_change
from manage.actions.wait_idle import wait_until_idle
from manage.common.durations import seconds
from manage.common.option_parser import REQUIRED, Option, Parsed, parse
from manage.common.tool_error import Failure
from manage.configuration.apply_plan import declared_differences, plan_apply
from manage.configuration.commit import Conflict, rebased, touched_names
from manage.configuration.declared_file import DeclaredFile
from manage.configuration.predicted_actions import format_step, steps_of
from manage.configuration.running_resource_removal import not_configured, predict_removal
from manage.configuration.sections import object_id
from manage.configuration.undeclared_values import OperatorState
from manage.configuration.working_copy import WorkingCopy
from manage.drill.change_forecast import NewRisk, new_risks
from manage.drill.forecast_inputs import gather
from manage.simulation.json_output import PlannedAction, planned_actions
from manage.simulation.settled_cib import settled
from manage.text_diff import exact_differences

OPTIONS = (
    Option("check", ("--check", *DRY_RUN_OPTIONS)),
    Option("wait", WAIT),
    Option("rollback", ("--rollback",)),
    Option("timeout", ("--timeout",), value=REQUIRED),
    Option("stop-removed", ("--stop-removed",)),
    Option("discard", ("--discard-operator-state",)),
)
DEFAULT_TIMEOUT = "10min"


class ApplyReport(Struct):
    """The result of `crm configure apply`."""

    result: Literal["changed", "unchanged"] = "unchanged"
    """Whether the configuration differed from the file."""
    applied: bool = False
    """Whether the cluster confirmed the change. It stays true if a service then fails to start."""
    rolled_back: bool = False
    """Whether --rollback undid the change."""
    diff: str = ""
    """A unified diff, with secrets masked."""
    kept: list[OperatorState] = []
    """The operator state that remains although the file does not contain it."""
    overridden: list[OperatorState] = []
    """The operator state that the change removes or overrides."""
    actions: list[PlannedAction] = []
    """With --check: the actions that the change would cause."""
    risks: list[NewRisk] = []
    """With --check: the node failures that the cluster would no longer survive."""
    down: list[DownResource] = []
    """With --wait: the resources that did not start. With --check: those that the change would leave down."""


def apply(session: ShellSession, arguments: list[str]) -> None:
    """Make the configuration equal to a file, or show the effects of doing so."""
    given = parse(OPTIONS, arguments)
    if len(given.words) != 1:
        raise CommandError("apply: expected one file name, or - for standard input")
    if session.has_copy and session.copy.changed:
        raise CommandError("apply: there are pending changes: run 'commit' or 'refresh' first")
    session.drop_copy()
    report = ApplyReport()
    try:
        if session.dry_run and not given.has("check"):
            run_dry(session, lambda: _ApplyRun(session, given, report).run(), cumulative=True)
        else:
            _ApplyRun(session, given, report).run()
    finally:
        session.report(report)
    if not session.json:
        session.out(report.result)


class _ApplyRun:
    """One run of `apply`."""

    def __init__(self, session: ShellSession, given: Parsed, report: ApplyReport) -> None:
        self._session, self._backend, self._given = session, session.backend, given
        self._is_check = given.has("check")
        self._waits = given.has("wait") or given.has("rollback") or (session.wait and self._backend.live)
        if self._waits and not (self._backend.live or self._is_check):
            raise CommandError(
                f"apply: cannot wait for services, because {self._backend.name} is not a running cluster"
            )
        if given.has("timeout") and not (self._waits or given.has("stop-removed")):
            raise CommandError("apply: --timeout needs --wait, --rollback or --stop-removed")
        self._limit_s = seconds(given.get("timeout", DEFAULT_TIMEOUT), "--timeout")
        name = given.words[0]
        self._file = DeclaredFile(read_source(name), "standard input" if name == "-" else name)
        self._progress = partial(print_unless_failure, session)
        self._first_cib: Element | None = None
        self._printed: set[str] = set()
        self._report = report

    def run(self) -> None:
        """Check or apply the file. Raises Failure."""
        backend = self._backend
        if backend.is_filtered():
            raise CommandError(
                "apply needs read access to the whole CIB, but your ACLs hide part of it. To change individual "
                "objects, use 'crm configure load update'",
                rc=exit_codes.NO_PERMISSION,
            )
        if self._is_check:
            if (change := self._prepare(self._session.read_cib())) is not None:
                self._predict(change)
            return
        if self._session.dry_run:
            switch_configuration(backend, self._prepare, None, force=self._session.force)
            return
        before = StateBeforeChange.now(self._backend) if self._waits else None
        await_stop = self._await_stop if self._given.has("stop-removed") else None
        change = switch_configuration(self._backend, self._prepare, await_stop, force=self._session.force)
        self._report.applied = change is not None
        if before is not None:
            self._verify(change, before)

    def _prepare(self, cib: Element) -> WorkingCopy | None:
        """Compute, show and check the change to a CIB. This is repeated if the CIB changes before the write."""
        report, is_first = self._report, self._first_cib is None
        plan = plan_apply(self._file, cib, discard=self._given.has("discard"), obscure=self._session.obscured)
        if self._first_cib is None:
            self._first_cib = cib
        elif plan.change is not None:
            names = declared_differences(self._first_cib, cib)
            if names := names + [each.text for each in plan.lost if each not in report.overridden]:
                raise CommandError(
                    f"{self._file.name} was not applied, because another client changed {', '.join(names)} at the "
                    "same time. Review the difference with --check, then try again",
                    rc=exit_codes.TRY_AGAIN,
                )
        if self._backend.live and is_false(cib.get("have-quorum")):
            self._warn(["this node has no quorum, so its copy of the configuration may be outdated"])
        report.kept, report.overridden = plan.kept, plan.lost
        for text in self._unprinted([*plan.notices, *(f"keeping {each.text}" for each in plan.kept)]):
            self._session.info(text)
        self._warn([*self._file.warnings, *(f"this change removes or overrides {each.text}" for each in plan.lost)])
        if plan.change is None:
            report.result, report.diff = "unchanged", ""
            return None
        self._check_objects(plan.change)
        lines = exact_differences(cib, plan.change.cib, (self._backend.name, self._file.name), self._session.obscured)
        report.result, report.diff = "changed", "".join(f"{line}\n" for line in lines)
        if is_first and (self._is_check or not self._session.dry_run):  # A dry run prints its own diff.
            self._print(report.diff)
        self._check_removals(plan.change)
        return plan.change

    def _check_objects(self, change: WorkingCopy) -> None:
        errors = []
        for each in find_problems(self._session, change, since_base=True, asks_agents=True):
            if each.severity == "error" and not self._session.force:
                errors.append(self._with_position(each, change))
            else:
                self._warn([self._with_position(each, change)])
        if errors:
            raise CommandError(f"{self._file.name} has errors and was not applied", tuple(errors))

    def _with_position(self, problem: Report, change: WorkingCopy) -> str:
        element = change.index.with_id(problem.id)
        around = () if element is None else (element, *element.iterancestors())
        line = next(filter(None, (self._file.line_of(object_id(each)) for each in around)), 0)
        return problem.at(line).of_file(self._file.name).sentence()

    def _check_removals(self, change: WorkingCopy) -> None:
        removals = removals_of(change)
        can_stop = self._backend.live or self._is_check or self._session.dry_run
        if removals.running and self._given.has("stop-removed") and not can_stop:
            raise CommandError(
                f"apply: cannot stop {', '.join(removals.running)}, because {self._backend.name} is not a running "
                "cluster. Apply the file to the live cluster, or use --check"
            )
        active = [] if self._given.has("stop-removed") else [*removals.running, *removals.fence_devices]
        if not self._session.force:
            reject_unmanaged(removals)
            if active:
                advice = (
                    "Stop resources before you remove or rename them, or add --stop-removed. Entering or leaving a "
                    "bundle or a globally unique clone counts as renaming"
                )
                raise CommandError(f"{self._file.name} was not applied: {not_configured(active)}. {advice}")
        elif names := [*active, *removals.unmanaged]:
            self._warn([predict_removal(names, change.document).of_all])

    def _predict(self, change: WorkingCopy) -> None:
        """Report the actions, outages and new risks that a change would cause."""
        try_change(self._backend, change, force=self._session.force)
        if change.base.find("status/node_state") is None:
            self._warn(
                [
                    "no effects were predicted, because the CIB has no status. To save a CIB that includes the "
                    "status, use 'cibadmin --query'"
                ]
            )
            return
        report, now, stages = self._report, int(time.time()), [change.cib]
        if self._given.has("stop-removed") and (running := removals_of(change).running):
            stopping = with_stopped(change.base, running).cib
            stages = [stopping, WorkingCopy.between(settled(stopping, now), change.cib).cib]
        known = set(steps_of(Document(change.base)))
        steps = [step for cib in stages for step in steps_of(Document(cib)) if step not in known]
        report.actions = planned_actions(steps)
        self._print("\n".join(map(format_step, steps)) or "the cluster would take no action")
        before, after = settled(change.base, now), settled(stages[-1], now)
        already = {each.resource for each in down_resources(Document(before))}
        report.down = [each for each in down_resources(Document(after)) if each.resource not in already]
        report.risks = new_risks(before, after, gather(self._backend, replication=False), now)
        self._warn(
            [f"{each.resource} {'may' if each.pending else 'would'} be down: {each.reason}" for each in report.down]
        )
        self._warn([f"after this change, {each.text}" for each in report.risks])

    def _await_stop(self, resources: list[str]) -> None:
        self._session.info(f"stopping {', '.join(resources)} before the removal")
        wait_until_idle(self._backend, self._progress, int(self._limit_s * 1000))

    def _verify(self, change: WorkingCopy | None, before: StateBeforeChange) -> None:
        """Wait for the services. If any fails, roll back on request and raise CommandError."""
        problems: list[str] = []
        try:
            self._report.down = await_services(self._backend, self._progress, self._limit_s)
            if change is not None and report_outcome(self._session, before):
                problems.append("an operation failed or a node was fenced: run 'crm status' for details")
        except Failure as error:
            problems.append(error.text)
        details = (*_sentences(self._report.down), *problems)
        if not details:
            return
        if change is None:
            raise CommandError(f"the configuration matches {self._file.name}, but not all services run", details)
        text = f"{self._file.name} was applied, but not all services started"
        if not self._given.has("rollback"):
            raise CommandError(text, details)
        unrelated = {each.resource for each in down_resources(Document.of(before.data))} - set(touched_names(change))
        if not problems and all(each.resource in unrelated for each in self._report.down):
            raise CommandError(
                f"{text}. The change was not rolled back, because those services were already down before it "
                "was applied",
                details,
            )
        self._session.error(text, details)
        self._roll_back(change)

    def _roll_back(self, change: WorkingCopy) -> None:
        """Undo only this run's change, and raise CommandError with the result."""

        def prepare(cib: Element) -> WorkingCopy:
            reverse, _ = reversed_change(change.base, change.cib, cib)
            undone = WorkingCopy.between(cib, rebased(reverse, cib).root)
            reject_unmanaged(removals_of(undone))
            return undone

        try:
            switch_configuration(self._backend, prepare, self._await_stop, force=self._session.force)
        except Conflict as error:
            raise CommandError(
                f"the change was not rolled back, because another client has since changed {', '.join(error.objects)}"
            ) from None
        except Failure as error:
            raise CommandError(f"the rollback failed: {error.text}", error.details) from None
        self._report.rolled_back = True
        try:
            clean_up_new_start_failures(self._backend, change.base)
            remaining = _sentences(await_services(self._backend, self._progress, self._limit_s))
        except Failure as error:
            remaining = (error.text,)
        raise CommandError(f"the change was rolled back{', but problems remain' if remaining else ''}", remaining)

    def _print(self, text: str) -> None:
        if not self._session.json:
            self._session.out_stream.write(text.removesuffix("\n") + "\n")  # A pager would delay the write.
            self._session.out_stream.flush()

    def _warn(self, texts: list[str]) -> None:
        for text in self._unprinted(texts):
            self._session.warning(text)

    def _unprinted(self, texts: list[str]) -> list[str]:
        new = [text for text in dict.fromkeys(texts) if text not in self._printed]
        self._printed.update(new)
        return new


def _sentences(down: list[DownResource]) -> tuple[str, ...]:
    return tuple(f"{each.resource} is down: {each.reason}" for each in down)
