"""Waits for the controller of a node that is starting."""

from __future__ import annotations

from contextlib import suppress

from ipc.system.waiting import wait_for
from manage.cib_backend import Backend, BackendError

START_S_MAX = 60.0


def wait_for_controller(backend: Backend, limit_s: float = START_S_MAX) -> None:
    """Wait until the controller responds. Raise BackendError on timeout, or at once for a CIB file."""

    def responds() -> bool:
        with suppress(BackendError):
            backend.client().state()
            return True
        return False

    if not (backend.live and wait_for(responds, limit_s)):
        backend.client().state()  # Raises the error that explains why.
