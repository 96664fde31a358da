"""Restart resources with an expiring ban, so that they start again even if the caller dies."""

from __future__ import annotations

import datetime
from collections.abc import Callable, Sequence

from cib.tree.xml import children
from ipc.change_intent import intending
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.sections import section_for
from manage.configuration.editing.working_copy import WorkingCopy
from manage.procedures.wait_idle import OperationFailed, PendingActions, wait_until_idle
from manage.resources.operations.resource_parameters import find_resource
from manage.resources.operations.resource_roles import find_unmanaged

PAUSE = datetime.timedelta(minutes=2)
"""The lifetime of the ban. A stop that takes longer still completes before the resource starts."""


def pause(copy: WorkingCopy, name: str, now: datetime.datetime) -> str:
    """Stop a resource by banning it from all nodes, and return the constraint's ID.

    The ban expires by itself after the duration `PAUSE`. Raises ActionError.
    """
    resource = find_resource(copy, name).get("id", "")
    identifier = f"cli-ban-{resource}-on-all-nodes"
    end_pause(copy, identifier)
    section = section_for(copy.document, "rsc_location")
    constraint = copy.document.add(section, "rsc_location", {"id": identifier, "rsc": resource, "role": "Started"})
    rule = copy.document.add(
        constraint, "rule", {"id": f"{identifier}-rule", "score": "-INFINITY", "boolean-op": "and"}
    )
    end = (now + PAUSE).astimezone(datetime.UTC).strftime("%Y-%m-%d %H:%M:%SZ")
    copy.document.add(rule, "date_expression", {"id": f"{identifier}-lifetime", "operation": "lt", "end": end})
    return identifier


def end_pause(copy: WorkingCopy, constraint: str) -> None:
    """Remove the temporary ban, so that the resource can start immediately."""
    section = section_for(copy.document, "rsc_location")
    for element in [each for each in children(section) if each.get("id") == constraint]:
        copy.document.remove(element)


def restart_with_expiring_ban(
    backend: Backend, names: Sequence[str], on_progress: Callable[[PendingActions | OperationFailed], None]
) -> None:
    """Restart resources by briefly banning them from all nodes, without changing their target-role.

    The bans expire by themselves, so the resources start again even if this process dies. With a CIB file, the bans are
    added but not removed. Raises ActionError, BackendError or LanguageError.
    """
    for found in find_unmanaged(backend, list(names)):
        raise ActionError(1, f"'{found.resource}' was not restarted: {found.text}")
    now = datetime.datetime.now(datetime.UTC)
    with intending(f"restarted {', '.join(names)}"):
        constraints = edit(backend, lambda copy: [pause(copy, name, now) for name in names])
        if not backend.live:
            return
        try:
            wait_until_idle(backend, on_progress)
        finally:
            edit(backend, lambda copy: _end_all(copy, constraints))
    wait_until_idle(backend, on_progress)


def _end_all(copy: WorkingCopy, constraints: Sequence[str]) -> None:
    for constraint in constraints:
        end_pause(copy, constraint)
