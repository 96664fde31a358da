"""Stores the drafts of all users and defines the action that applies a draft."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.configuration.change.operation import ChangeRejected, make_change
from manage.configuration.checks.precommit_checks import CheckPolicy
from manage.configuration.editing.merge_documents import Conflict
from manage.frontend.actions.approval import Approval
from manage.frontend.actions.catalogue import ActionDefinition, Order, ProgressCallback
from manage.frontend.actions.job_dialogue import JobDialogue
from manage.frontend.drafts.agent_metadata import KnownAgents
from manage.frontend.drafts.draft import Draft, DraftStage, Submission, copy_of

APPLY = "draft.apply"
"""The action that applies a draft. Its target, `DRAFT.STAGE`, identifies the stage that was previewed."""
OF_EACH_MAX = 20
THROWN_MAX = 100
KEPT_S = 30 * 86400
"""How long an unused draft is kept."""


class Drafts:
    """The in-memory store of configuration drafts.

    After a restart, browsers can restore drafts from their own backups. Only the page rendering thread adds or discards
    drafts. Other threads may look them up.
    """

    def __init__(self) -> None:
        self.agents = KnownAgents()
        self._drafts: dict[str, Draft] = {}
        self._thrown: dict[str, Draft] = {}
        """Recently discarded drafts, which can still be restored."""

    def for_user(self, user: str) -> list[Draft]:
        """Return a user's drafts, most recently used first."""
        oldest = time.time() - KEPT_S
        for each in list(self._drafts.values()):
            if each.used < oldest:
                self._drafts.pop(each.name, None)
        return sorted((each for each in list(self._drafts.values()) if each.user == user), key=lambda each: -each.used)

    def others(self, user: str) -> list[Draft]:
        """Return the unapplied drafts of all other users."""
        return [each for each in list(self._drafts.values()) if each.user != user and not each.is_applied]

    def find(self, name: str, user: str) -> Draft:
        """Return a user's draft by name. Raise Failure if it does not exist."""
        found = next((each for each in self.for_user(user) if each.name == name), None)
        if found is None:
            raise Failure(exit_codes.NO_SUCH, f"draft '{name}' no longer exists or belongs to another user")
        found.used = int(time.time())
        return found

    def sent(self, form: str, user: str) -> tuple[Draft, Submission] | None:
        """Return the last submission of a web form and the draft that received it, or None."""
        found = ((draft, each) for draft in self.for_user(user) for each in reversed(draft.sent) if each.form == form)
        return next(found, None) if form else None

    def duplicate(self, submission: Submission, user: str) -> Draft | None:
        """Return the draft that has already received a form with the same values, or None."""
        found = self.sent(submission.form, user)
        return found[0] if found is not None and found[1].digest == submission.digest else None

    def keep(self, draft: Draft) -> None:
        """Store a new draft. Raise Failure if its user already has the maximum number of drafts."""
        there = self.for_user(draft.user)
        if len(there) >= OF_EACH_MAX:
            done = next((each for each in reversed(there) if each.is_applied), None)
            if done is None:
                text = f"you have reached the limit of {OF_EACH_MAX} drafts: apply or discard one first"
                raise Failure(exit_codes.CANNOT_CREATE, text)
            del self._drafts[done.name]
        self._drafts[draft.name] = draft

    def drop(self, name: str, user: str) -> None:
        """Discard a draft, keeping it restorable for a while. Raise Failure if it does not exist."""
        draft = self.find(name, user)
        del self._drafts[draft.name]
        self._thrown = dict([*self._thrown.items(), (draft.name, draft)][-THROWN_MAX:])

    def discarded(self, name: str, user: str) -> Draft | None:
        """Return a user's discarded draft if it can still be restored."""
        found = self._thrown.get(name)
        return found if found is not None and found.user == user else None

    def restore(self, name: str, user: str) -> None:
        """Restore a discarded draft.

        Raise Failure if it is gone or the user already has the maximum number of drafts.
        """
        draft = self.discarded(name, user)
        if draft is None:
            raise Failure(exit_codes.NO_SUCH, f"draft '{name}' no longer exists")
        self.keep(draft)
        del self._thrown[name]

    def kind(self, order: Order, user: str) -> ActionDefinition:
        """Return the definition of the console action that commits a configuration draft to the cluster.

        Raise Failure if the draft has changed since the user previewed it.
        """
        name, _, number = order.name.partition(".")
        draft = self.find(name, user)
        stage = draft.stage
        if number != str(stage.number):
            raise Failure(exit_codes.OLD, "the draft has changed since the preview: review it again")

        def rehearse(backend: Backend, order: Order, tell: ProgressCallback) -> None:
            with _naming_conflicts():
                make_change(backend, copy_of(stage))

        def apply(approval: Approval | None, backend: Backend, order: Order, tell: ProgressCallback) -> None:
            try:
                with _naming_conflicts():
                    make_change(backend, copy_of(stage), CheckPolicy(), JobDialogue(tell, approval))
            except ChangeRejected as error:
                draft.rejected = stage.number, tuple(each.sentence() for each in error.review.errors)
                raise
            draft.applied = stage.number

        rejected, errors = draft.rejected
        return ActionDefinition(
            "Apply",
            f"Apply {title_of(stage)}",
            "",
            rehearse,
            agents=self.agents,
            errors=errors if rejected == stage.number else (),
            approved_work=lambda approval: partial(apply, approval),
        )


def apply_request(draft: Draft) -> Order:
    """Return the action request that applies a draft, in its current state, to the cluster."""
    return Order(APPLY, f"{draft.name}.{draft.stage.number}")


def title_of(stage: DraftStage) -> str:
    """Return a short title that names the objects in a draft."""
    named, more = ", ".join(stage.names[:3]), len(stage.names) - 3
    return f"the draft of {named}{f' and {more} more' if more > 0 else ''}" if named else "an empty draft"


@contextmanager
def _naming_conflicts() -> Iterator[None]:
    """Convert a conflict into a message that refers to the draft."""
    try:
        yield
    except Conflict as error:
        names = ", ".join(error.objects)
        raise Failure(
            exit_codes.TRY_AGAIN, f"another user has changed {names}: resolve the conflict in the draft"
        ) from None
