"""Manages the life cycle of console actions: preview, confirmation, execution and undo."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from threading import Lock

from msgspec import Struct
from msgspec.structs import replace

from cib.requests import Write
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.checks.precommit_checks import CheckPolicy
from manage.configuration.versions.undo import ReportingProgress, undo_change
from manage.frontend.actions.audit_log import AuditLogger, Requester, end_record, start_record
from manage.frontend.actions.catalogue import kind_of
from manage.frontend.actions.confirmation import Confirmation, Signer, Version
from manage.frontend.actions.definitions import (
    ActionDefinition,
    Order,
    ProgressCallback,
    needs_cluster,
    simulate_action,
)
from manage.frontend.actions.dry_run import MemoryBackend
from manage.frontend.actions.execution import UNDO_JOB as UNDO_JOB  # re-exported
from manage.frontend.actions.execution import run_job
from manage.frontend.actions.job_records import DONE as DONE
from manage.frontend.actions.job_records import FAILED as FAILED
from manage.frontend.actions.job_records import WORKING as WORKING
from manage.frontend.actions.job_records import Job as Job
from manage.frontend.actions.job_records import Jobs
from manage.frontend.actions.preview import Preview, approval_of, configuration_version, preview, unsimulated_preview
from manage.frontend.cluster_snapshot import Snapshot

AT_ONCE_MAX = 16
"""The maximum number of jobs that run concurrently. Further jobs wait."""

UNKNOWN: Version = (0, 0, 0)


class Shown(Struct, frozen=True):
    """The preview of an action that is shown to a console user. `expect` is the token that the browser sends back to
    confirm the action.

    If the user has confirmed once and must confirm again, `why` gives the reason. "more" means that the action would
    now interrupt more resources. "changed" means that its diff or its errors are now different.
    "late" means that the previous token expired. "slow" means that the new preview is not
    ready.
    """

    preview: Preview
    expect: str
    why: str = ""


class DryRunResult(Struct, frozen=True):
    """An action's preview, and the CIB writes that the controller has yet to validate.

    The writes may contain secrets.
    """

    shown: Shown
    writes: tuple[Write, ...]


class ConfirmedAction(Struct, frozen=True):
    """A confirmed action that may start, because it does only what its preview has shown."""

    agreement: Confirmation
    preview: Preview


def version_of(snapshot: Snapshot) -> Version:
    """Return the CIB version of a live cluster.

    Return UNKNOWN for a CIB file, because a file can be edited without changing its version.
    """
    return snapshot.reading.document.version if snapshot.reading.live is not None else UNKNOWN


class ActionQueue:
    """Previews, confirms and runs the cluster actions that console users request.

    Methods that receive a snapshot must run in the page rendering thread.
    """

    def __init__(
        self,
        say: AuditLogger,
        others: Mapping[str, Callable[[Order, str], ActionDefinition]] | None = None,
        memory: int | None = None,
    ) -> None:
        """Create the queue of actions requested by console users.

        `others` registers actions that have no fixed definition. It maps each action name to a function that builds the
        definition for a given request and user, or raises Failure. `say` is the callback that logs audit records.
        `memory` is the descriptor of the file that preserves jobs across restarts.
        """
        self._others, self._say = others or {}, say
        self._signer = Signer()
        self._threads = ThreadPoolExecutor(AT_ONCE_MAX, "orders")
        self._one = Lock()
        """Serialises changes to a CIB file, which has no controller to do so."""
        self._jobs = Jobs(memory)

    def job(self, name: str, user: str) -> Job:
        """Return a user's job. Raise Failure if it is unknown or has been dropped."""
        return self._jobs.job(name, user)

    def kind(self, order: Order, user: str) -> ActionDefinition:
        """Return the definition of the requested action. Raise Failure if the request is invalid."""
        if order.action in self._others:
            return self._others[order.action](order, user)
        if order.action != UNDO_JOB:
            return kind_of(order)
        change = self._jobs.change(order.name, user)

        def work(backend: Backend, order: Order, tell: ProgressCallback) -> None:
            for warning in undo_change(backend, change, CheckPolicy(), ReportingProgress(tell)):
                tell(warning)

        return ActionDefinition("Undo", f"Undo: {self.job(order.name, user).title}", "", work)

    def preview(self, snapshot: Snapshot, order: Order, user: str) -> Shown:
        """Return the preview and confirmation token for an action. Raise Failure if it cannot run."""
        return self.dry_run(snapshot, order, user).shown

    def dry_run(self, snapshot: Snapshot, order: Order, user: str) -> DryRunResult:
        """Return the result of `preview` together with the writes that the action would send to the cluster."""
        writes: list[Write] = []

        def record(trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
            simulate_action(kind, trial, order, tell)
            writes.extend(trial.writes)

        is_live = snapshot.reading.live is not None
        if snapshot.read_only:
            raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, f"changes are not possible: {snapshot.read_only}")
        kind = self.kind(order, user)
        if needs_cluster(kind) and not is_live:
            text = f"{order.action} needs a running cluster, but {snapshot.reading.name} is a saved configuration"
            raise Failure(exit_codes.UNIMPLEMENTED, text)
        try:
            found = preview(snapshot, order, replace(kind, rehearsal=record))
        except LanguageError as error:
            raise Failure(exit_codes.DATA_ERROR, str(error)) from None
        if not is_live:
            note = f"The change will be written to {snapshot.reading.name}. No running cluster is affected."
            found = replace(found, notes=(*found.notes, note))
        approval = approval_of(found, configuration_version(snapshot.reading.document.root))
        if kind.ends_itself:
            approval = replace(approval, changes=0)  # The temporary constraint contains the time.
        shown = Shown(found, self._signer.sign(user, found, approval, int(time.time()), version_of(snapshot)))
        return DryRunResult(shown, tuple(writes) if is_live else ())

    def skip_preview(self, order: Order, user: str) -> Shown:
        """Return a confirmation token without simulating the action. Raise Failure if the request is invalid."""
        found = unsimulated_preview(order, self.kind(order, user))
        return Shown(found, self._signer.sign(user, found, None, int(time.time())))

    def verify_token(self, expect: str, user: str) -> Confirmation:
        """Verify and decode the confirmation token `expect`. Raise Failure if it was not issued to this user."""
        agreement = self._signer.read(expect)
        if agreement is None or agreement.user != user:
            raise Failure(
                exit_codes.USAGE, "the confirmation is not valid for this console and user: preview the action again"
            )
        return agreement

    def existing_job(self, agreement: Confirmation) -> Job | None:
        """Return the job that was started when the user first submitted this confirmation, or None if no job was
        started yet.
        """
        return self.job(agreement.number, agreement.user) if agreement.number in self._jobs else None

    def confirm_if_unchanged(self, agreement: Confirmation, version: Version) -> ConfirmedAction | None:
        """Return the action that the user confirmed, or None if it must be previewed again before it starts.

        A new preview is needed if the confirmation has expired. It is also needed if the CIB, now at `version`, has
        changed since the first preview, unless the user chose to skip previewing.
        """
        if agreement.until < time.time() or not (agreement.approval is None or version == agreement.version != UNKNOWN):
            return None
        found = unsimulated_preview(agreement.order, self.kind(agreement.order, agreement.user))
        return ConfirmedAction(agreement, replace(found, promised=agreement.promised, is_partial=agreement.is_partial))

    def compare_with_preview(self, agreement: Confirmation, shown: Shown) -> ConfirmedAction | Shown:
        """Check what the user confirmed against a fresh preview of the same action.

        Return the confirmed action, or the preview if the user must confirm again.
        """
        approved = agreement.approval
        current = self.verify_token(shown.expect, agreement.user).approval
        objection = approved.objection_to(current) if approved and current else ""
        if objection or agreement.until < time.time():
            return replace(shown, why=objection or "late")
        return ConfirmedAction(agreement, shown.preview)

    def begin(self, agreed: ConfirmedAction, backend: Backend, asker: Requester | None = None) -> Job:
        """Start the job for a confirmed action, at most once. `asker` identifies the user in the audit log."""
        agreement, shown = agreed.agreement, agreed.preview
        known = self.existing_job(agreement)
        if known is not None:
            if backend.live:
                backend.client().close()
            return known
        job = Job(agreement.number, agreement.user, shown.order, shown.title, shown.command, int(time.time()))
        job.promised, job.sees_a_part = shown.promised, shown.is_partial
        kind = self.kind(job.order, job.user)
        if kind.approved_work is not None:
            kind = replace(kind, work=kind.approved_work(agreement.approval), rehearsal=kind.rehearsal or kind.work)
        self._jobs.add(job)
        begun_job = replace(job)
        self._threads.submit(self._carry_out, backend, job, kind, asker or Requester(job.user))
        return begun_job

    def _carry_out(self, backend: Backend, job: Job, kind: ActionDefinition, asker: Requester) -> None:
        """Run a job in a worker thread and write its audit records."""
        if backend.live:
            self._say(start_record(job, asker))
        try:
            with nullcontext() if backend.live else self._one:
                run_job(backend, job, kind, lambda change: self._jobs.keep(job, change))
        finally:
            self._jobs.save()
            if backend.live:
                self._say(end_record(job, asker))
