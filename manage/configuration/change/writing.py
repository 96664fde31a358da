"""Writes a change to the CIB as one patch."""

from __future__ import annotations

from cib.patches.diff import compare_by_journal
from cib.patches.patch import Patch
from cib.requests import Request, Write
from ipc import exit_codes
from manage.cib_backend import Backend, BackendError
from manage.configuration.editing.working_copy import WorkingCopy


def write(backend: Backend, change: WorkingCopy, *, force: bool, if_current: bool) -> bool:
    """Write a change, and return whether it was written. Raises BackendError.

    With `if_current`, nothing is written if the configuration has changed since the change's base was read.
    """
    version = {name: change.base.get(name) for name in ("admin_epoch", "epoch")}
    tests = "".join(f"[@{name}='{value}']" for name, value in version.items() if value)
    # A query that matches nothing aborts its transaction. Versions in the patch would also reject status updates.
    guards = [Request("query", xpath=f"/cib{tests}", no_children=True)] if if_current and tests else []
    try:
        backend.apply([*guards, _patch(change)], force)
    except BackendError as error:
        if not guards or error.rc != exit_codes.NO_SUCH:
            raise
        return False
    return True


def try_write(backend: Backend, change: WorkingCopy, *, force: bool) -> None:
    """Raise BackendError if a write would be rejected, for example for lack of quorum or permission."""
    backend.try_writes([Write((_patch(change),), force)])


def _patch(change: WorkingCopy) -> Request:
    return Request("patch", xml=Patch(changes=compare_by_journal(change.base, change.document)).to_xml())
