"""Answers the questions of `make_change` from the preview that the user has confirmed."""

from __future__ import annotations

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.configuration.change.review import Review
from manage.frontend.actions.approval import Approval, checksums
from manage.frontend.actions.definitions import Order, ProgressCallback, ProgressDialogue
from manage.frontend.actions.preview import Preview, approval_of, configuration_version, with_review


class JobDialogue(ProgressDialogue):
    """Rejects a change if it would do something that `approval` does not cover.

    Without an approval, every change is accepted unless it has errors.
    """

    def __init__(self, tell: ProgressCallback, approval: Approval | None) -> None:
        super().__init__(tell)
        self._approval = approval

    def report(self, review: Review) -> None:
        version = configuration_version(review.change.base)
        if self._approval is None or version == self._approval.configuration:
            return
        current = with_review(Preview(Order(""), "", "", (), (), (), (), ()), review, review.effects)
        if self._approval.objection_to(approval_of(current, version)):
            text = "nothing was changed, because another change was made after the preview: preview it again"
            raise Failure(exit_codes.TRY_AGAIN, text)

    def overrides_errors(self, review: Review) -> bool:
        errors = checksums(each.sentence() for each in review.errors)
        return self._approval is not None and errors <= self._approval.errors
