"""The verdict on a command that sets or deletes one value of a resource."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ipc import exit_codes
from ipc.lazy_import import on_demand
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.configuration.change.review import Review
from manage.configuration.editing.working_copy import WorkingCopy

if TYPE_CHECKING:
    from manage.configuration.change import mistyped_settings
    from manage.configuration.checks import precommit_checks
else:
    mistyped_settings = on_demand("manage.configuration.change.mistyped_settings")
    precommit_checks = on_demand("manage.configuration.checks.precommit_checks")


def check_parameters(copy: WorkingCopy, backend: Backend, *, force: bool) -> list[str]:
    """Check a single changed value as a commit would, and return the warnings. See `check_single_change`.

    Unless `force` is set, raise ActionError for an error.
    """
    review = Review(copy, backend)
    reports = precommit_checks.check_single_change(copy, backend, lambda: review.interrupts_service)
    reports = mistyped_settings.with_typing_errors(reports, copy.base, copy.cib)
    if not force and (errors := [each.sentence() for each in reports if each.severity == "error"]):
        advice = "Nothing was changed. To make the change regardless, use 'crm -F' or 'crm_resource --force'."
        raise ActionError(exit_codes.CONFIG, errors[0], (*errors[1:], advice))
    return [each.sentence() for each in reports]
