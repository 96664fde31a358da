"""Read, modify and commit the configuration, retrying on conflicts."""

from __future__ import annotations

from collections.abc import Callable

from ipc import exit_codes
from manage.cib_backend import Backend, read_cib
from manage.common.action_error import ActionError
from manage.configuration.change.operation import ATTEMPTS, AcceptingRemovals, make_change
from manage.configuration.editing.merge_documents import Conflict
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import AttributeSet, Pair, Properties


def read_copy(backend: Backend, *, with_status: bool = True) -> WorkingCopy:
    """Return a working copy of the current configuration. Raises BackendError."""
    return WorkingCopy(read_cib(backend), with_status=with_status)


def set_property(backend: Backend, name: str, value: str, force: bool = False) -> None:
    """Set a cluster property. Raises the same errors as `edit`."""
    edit(backend, lambda copy: put_property(copy, name, value), force)


def put_property(copy: WorkingCopy, name: str, value: str) -> None:
    """Set a cluster property in a working copy."""
    copy.put(Properties("property", AttributeSet("property", pairs=(Pair(name, value),))), update=True)


def edit[Result](
    backend: Backend, change: Callable[[WorkingCopy], Result], force: bool = False, *, with_status: bool = True
) -> Result:
    """Read the configuration, modify it with the callback `change`, and commit the result atomically.

    If another client has changed the same objects in the meantime, retry from the start, because scripts often set many
    options in parallel. The callback checks its own input. On error, change nothing and raise Failure or LanguageError.
    """
    attempts = ATTEMPTS
    while True:
        copy = read_copy(backend, with_status=with_status)
        result = change(copy)
        if not copy.changed:
            return result
        try:
            make_change(backend, copy, dialogue=AcceptingRemovals(), force=force)
        except Conflict as error:
            attempts -= 1
            if not attempts:
                raise ActionError(exit_codes.TRY_AGAIN, str(error)) from None
        else:
            return result
