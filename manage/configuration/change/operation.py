"""Makes a change: merges it into the current configuration, reviews it, stops what it removes, and commits it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

from cib.editing.replication_records import keep_records
from cib.tree.xml import Element
from ipc import exit_codes
from ipc.change_intent import intending
from ipc.lazy_import import on_demand
from ipc.tool_error import Failure
from manage.cib_backend import Backend, BackendError, read_cib
from manage.configuration.change.review import Review
from manage.configuration.change.writing import try_write, write
from manage.configuration.editing.merge_documents import rebased
from manage.configuration.editing.working_copy import WorkingCopy

if TYPE_CHECKING:
    from manage.configuration.change import stopping
    from manage.configuration.checks.precommit_checks import CheckPolicy
    from manage.procedures import wait_idle
else:
    stopping = on_demand("manage.configuration.change.stopping")
    wait_idle = on_demand("manage.procedures.wait_idle")

ATTEMPTS = 100
"""How often a change is merged again. Each repetition means that another writer made progress."""


class ChangeRejected(Failure):
    """A change has errors, or removes active resources without consent. Nothing was written."""

    def __init__(self, review: Review, cause: Literal["errors", "removal"]) -> None:
        if cause == "errors":
            first, *others = (each.sentence() for each in review.errors)
            super().__init__(exit_codes.CONFIG, first, tuple(others))
        else:
            super().__init__(exit_codes.UNSAFE, f"{review.removal_summary}; stop resources before you remove them")
        self.review = review
        self.cause = cause


def reject_fencing(review: Review) -> None:
    """Raise Failure if a change has `Review.hazards`. This is for commands that cannot ask about errors."""
    if review.hazards:
        first, *others = (each.sentence() for each in review.hazards)
        raise Failure(exit_codes.CONFIG, first, tuple(others))


class Dialogue:
    """The part of a change that an interface provides. This base class prints nothing and consents to nothing.

    Each method can cancel the change by raising an exception.
    """

    stop_limit_s: float = 3600
    """How long to wait for removed resources to stop."""

    def report(self, review: Review) -> None:
        """Present the problems. This is repeated for each new merge, until something has been written."""

    def overrides_errors(self, review: Review) -> bool:
        return False

    def accepts_removal(self, review: Review) -> bool:
        """Return whether the user agrees to the removal of `review.unconfirmed_removals`."""
        return False

    def confirm(self, review: Review) -> None:
        """Ask for approval. This is repeated only if another writer's change alters the verdict or the effects."""

    def show_progress(self, text: str) -> None:
        """Report the progress of the stops."""


class AcceptingRemovals(Dialogue):
    """The dialogue of a command whose arguments already express the consent to its removals."""

    def accepts_removal(self, review: Review) -> bool:
        return True


def review_change(backend: Backend, edit: WorkingCopy, checks: CheckPolicy | None = None) -> Review:
    """Merge an edit into the current CIB, and return its review. Raises Conflict or BackendError.

    The base of `edit` is the version that the user saw. It needs no status.
    """
    return Review(_merge_into(read_cib(backend), edit), backend, checks)


def make_change(
    backend: Backend,
    edit: WorkingCopy,
    checks: CheckPolicy | None = None,
    dialogue: Dialogue | None = None,
    *,
    force: bool = False,
) -> Review | None:
    """Commit an edit as one recorded change, and return its review, or None if the configuration already has it.

    The base of `edit` is the version that the user saw. Other writers' changes since then are kept. Running resources
    that the edit removes are first stopped under the old configuration, and are started again if the change then
    fails. `force` overrides errors, consents to removals, and allows the write without quorum.

    Raises Conflict, ChangeRejected or another Failure.
    """
    with intending(edit.intent):
        return _Operation(backend, checks, dialogue or Dialogue(), force).run(edit)


def rehearse_change(
    backend: Backend, edit: WorkingCopy, checks: CheckPolicy | None, dialogue: Dialogue, *, force: bool = False
) -> Review | None:
    """Return or raise what `make_change` would, including the cluster's verdict on ACLs and quorum. Write nothing."""
    review = review_change(backend, edit, checks)
    if not review.change.changed:
        return None
    _Operation(backend, checks, dialogue, force).approve(review)
    try_write(backend, review.change, force=force)
    return review


class _Operation:
    """One run of `make_change`."""

    def __init__(self, backend: Backend, checks: CheckPolicy | None, dialogue: Dialogue, force: bool) -> None:
        self._backend = backend
        self._checks = checks
        self._dialogue = dialogue
        self._force = force
        self._approved: Review | None = None
        self._stop: WorkingCopy | None = None
        """The change that stopped the removed resources, until the final commit replaces it."""

    def run(self, edit: WorkingCopy) -> Review | None:
        try:
            return self._commit(edit)
        finally:
            if self._stop is not None:
                self._restore_roles(self._stop)

    def _commit(self, edit: WorkingCopy) -> Review | None:
        backend = self._backend
        for attempt in range(ATTEMPTS):
            # Without checks, the status matters only to a removal. Parsing a large CIB again would be slow.
            is_current = attempt == 0 and self._checks is None and backend.has_configuration_of(edit.base)
            review = Review(_merge_into(edit.base if is_current else read_cib(backend), edit), backend, self._checks)
            if not review.change.changed:
                return None
            is_first = self._approved is None
            self.approve(review)
            removes = backend.live and not backend.is_dry_run and review.removals is not None
            if removes and is_first and read_cib(backend) is not review.change.base:
                continue  # Resources may have started or stopped while the user read the review.
            if removes and self._needs_stop(review):
                edit = self._stop_first(review) or edit
                continue
            # A change without checks or removals is valid on any configuration with which it does not conflict.
            is_guarded = removes or (self._checks is not None and not backend.is_dry_run)
            # The checks and the list of removals hold only for the reviewed configuration, so a guarded change is
            # reviewed again if another writer came first.
            if write(backend, review.change, force=self._force, if_current=is_guarded):
                self._stop = None
                return self._approved
        raise Failure(exit_codes.TRY_AGAIN, "other clients keep changing the configuration: try again later")

    def approve(self, review: Review) -> None:
        """Raise an exception unless the change may be written."""
        dialogue, approved = self._dialogue, self._approved
        new_errors = [each for each in review.errors if approved is None or each not in approved.errors]
        if self._stop is not None:
            if new_errors and not self._force:
                text = "nothing was removed, because another client's change has made this change invalid"
                raise Failure(exit_codes.TRY_AGAIN, text, tuple(each.sentence() for each in new_errors))
            return
        dialogue.report(review)
        if new_errors and not (review.can_be_forced and (self._force or dialogue.overrides_errors(review))):
            raise ChangeRejected(review, "errors")
        if approved is None or _differs(review, approved):
            needs_consent = self._backend.live and not self._force and review.unconfirmed_removals
            if needs_consent and not dialogue.accepts_removal(review):
                raise ChangeRejected(review, "removal")
            dialogue.confirm(review)
        self._approved = review

    def _needs_stop(self, review: Review) -> bool:
        """Return whether resources must be stopped first. Raises Failure if an earlier stop did not succeed."""
        if self._stop is None:
            return bool(review.to_stop)
        awaited = self._approved.to_stop if self._approved else []
        # A resource whose stop has failed is unmanaged, and the resources that it depends on still run.
        if active := [name for name in review.removals.names if name in awaited] if review.removals else []:
            text = f"{', '.join(active)} did not stop, so nothing was removed: run 'crm status' for details"
            raise Failure(exit_codes.ERROR, text)
        if review.to_stop:
            text = f"{', '.join(review.to_stop)} started in the meantime, so nothing was removed: try again"
            raise Failure(exit_codes.TRY_AGAIN, text)
        return False

    def _stop_first(self, review: Review) -> WorkingCopy | None:
        """Stop the removed resources, and return the rest of the change. Return None if another writer came first."""
        backend, change = self._backend, review.change
        # Without this trial, services could be stopped for a change that an ACL or a lack of quorum then rejects.
        try_write(backend, change, force=self._force)
        self._stop = stop = review.stop  # An unconfirmed write may still have taken effect.
        if stop.changed and not write(backend, stop, force=self._force, if_current=True):
            self._stop = None
            return None
        self._dialogue.show_progress(f"stopping {', '.join(review.to_stop)} before the removal")
        limit_ms = int(self._dialogue.stop_limit_s * 1000)
        wait_idle.wait_until_idle(backend, lambda event: self._dialogue.show_progress(event.text), limit_ms)
        # The stop has changed the same objects as the original edit, which would therefore conflict with it.
        rest = WorkingCopy.between(stop.cib, change.cib)
        rest.confirmed_removals = change.confirmed_removals
        return rest

    def _restore_roles(self, stop: WorkingCopy) -> None:
        try:
            if (change := stopping.with_restored_roles(read_cib(self._backend), stop)).changed:
                write(self._backend, change, force=self._force, if_current=False)
        except BackendError as error:
            raise Failure(
                exit_codes.ERROR,
                "resources were stopped so that they could be removed, and may still have "
                f"target-role=Stopped: {error.text}. Repeat the change, or run 'crm resource clear' for each of them",
            ) from None


def _merge_into(current: Element, edit: WorkingCopy) -> WorkingCopy:
    """Return a working copy of `current` that has the changes of `edit`. Raises Conflict.

    Objects that `edit` has only rebuilt keep their current form, so that the patch is minimal.
    """
    change = WorkingCopy(current, with_status=False)
    change.document = rebased(edit, change.cib)
    if (rejections := keep_records(change.document, current)) and not change.changed:
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, rejections[0])
    change.confirmed_removals = edit.confirmed_removals
    return change


def _differs(review: Review, approved: Review) -> bool:
    """Return whether a change needs a new approval, because it would now do more than the user has seen."""
    if not set(review.unconfirmed_removals) <= set(approved.unconfirmed_removals):
        return True
    if not approved.is_predicted or approved.effects is None or review.effects is None:
        return False
    return not set(review.effects.interruptions) <= set(approved.effects.interruptions)
