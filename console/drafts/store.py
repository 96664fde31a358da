"""The drafts of all users, and the order that applies one."""

from __future__ import annotations

import time

from console.actions.dry_run import MemoryBackend
from console.actions.orders import Order, OrderKind, Tell
from console.actions.without_status import WithoutStatus
from console.drafts.draft import Draft, DraftStage, copy_of
from console.drafts.masks import masks_left
from ipc import exit_codes
from manage.backend import Backend
from manage.configuration.commit import Conflict, commit
from manage.ground.failure import Failure

APPLY = "draft.apply"
"""The action of the order. Its name is that of a draft and of the stage that somebody was shown: `DRAFT.STAGE`."""
OF_EACH_MAX = 20
THROWN_MAX = 100
KEPT_S = 30 * 86400
"""So long after its last use a draft is forgotten."""


class Drafts:
    """In the memory of this process; a browser that has shown one can bring it back after that.

    Only the thread that makes pictures adds any or takes one away; orders are looked up from elsewhere too.
    """

    def __init__(self) -> None:
        self._drafts: dict[str, Draft] = {}
        self._thrown: dict[str, Draft] = {}
        """Those that were thrown away last: it may have been a slip."""

    def of(self, user: str) -> list[Draft]:
        """Those of a user, the last used first."""
        oldest = time.time() - KEPT_S
        for each in list(self._drafts.values()):
            if each.used < oldest:
                self._drafts.pop(each.name, None)
        return sorted((each for each in list(self._drafts.values()) if each.user == user), key=lambda each: -each.used)

    def others(self, user: str) -> list[Draft]:
        """Those that other users have not applied yet."""
        return [each for each in list(self._drafts.values()) if each.user != user and not each.is_applied]

    def find(self, name: str, user: str) -> Draft:
        """A user's draft. Raises Failure where he has none of that name."""
        found = next((each for each in self.of(user) if each.name == name), None)
        if found is None:
            raise Failure(exit_codes.NO_SUCH, f"there is no draft '{name}' any more, or it is not yours")
        found.used = int(time.time())
        return found

    def sent(self, form: str, user: str) -> Draft | None:
        """The draft that a form has changed already; None where it is sent for the first time."""
        return next((each for each in self.of(user) if form and form in each.sent), None)

    def keep(self, draft: Draft) -> None:
        """Take in a new one. Raises Failure where its user has too many."""
        there = self.of(draft.user)
        if len(there) >= OF_EACH_MAX:
            done = next((each for each in reversed(there) if each.is_applied), None)
            if done is None:
                text = f"you have {OF_EACH_MAX} drafts, and there can't be more: apply one, or throw one away"
                raise Failure(exit_codes.CANNOT_CREATE, text)
            del self._drafts[done.name]
        self._drafts[draft.name] = draft

    def drop(self, name: str, user: str) -> None:
        """Throw one away; for a while it can be had back. Raises Failure where there is none."""
        draft = self.find(name, user)
        del self._drafts[draft.name]
        self._thrown = dict([*self._thrown.items(), (draft.name, draft)][-THROWN_MAX:])

    def thrown(self, name: str, user: str) -> Draft | None:
        """One that its user has thrown away and can have back; None: there is none."""
        found = self._thrown.get(name)
        return found if found is not None and found.user == user else None

    def have_back(self, name: str, user: str) -> None:
        """Take it in again. Raises Failure where it is gone for good, or there are too many."""
        draft = self.thrown(name, user)
        if draft is None:
            raise Failure(exit_codes.NO_SUCH, f"there is no draft '{name}' any more")
        self.keep(draft)
        del self._thrown[name]

    def kind(self, order: Order, user: str) -> OrderKind:
        """How an order is carried out that applies a draft. Raises Failure where it is another one by now."""
        name, _, number = order.name.partition(".")
        draft = self.find(name, user)
        stage = draft.stage
        if number != str(stage.number):
            raise Failure(exit_codes.OLD, "the draft was changed since you were shown what it leads to: look again")

        def work(backend: Backend, order: Order, tell: Tell) -> None:
            apply(stage, backend)
            if not isinstance(backend, MemoryBackend):
                draft.applied = stage.number

        return OrderKind("Apply", f"Apply {title_of(stage)}", "", work)


def order_to_apply(draft: Draft) -> Order:
    """What applies a draft as it is now."""
    return Order(APPLY, f"{draft.name}.{draft.stage.number}")


def title_of(stage: DraftStage) -> str:
    """A draft in a few words."""
    named, more = ", ".join(stage.names[:3]), len(stage.names) - 3
    return f"the draft of {named}{f' and {more} more' if more > 0 else ''}" if named else "an empty draft"


def apply(stage: DraftStage, backend: Backend) -> None:
    """Write it as one change on top of what is in force by then. Raises Failure; then nothing was written."""
    copy = copy_of(stage)
    if masked := masks_left(copy):
        raise Failure(exit_codes.DATA_ERROR, masked[0].text)
    try:
        commit(copy, WithoutStatus(backend))
    except Conflict as error:
        names = ", ".join(error.objects)
        raise Failure(
            exit_codes.TRY_AGAIN, f"somebody else has changed {names} meanwhile: decide in the draft"
        ) from None
