"""Waits for the controller of a node that is starting."""

from __future__ import annotations

import time

from manage.cib_backend import Backend, BackendError

START_S_MAX = 60.0
_POLL_S = 0.1


def wait_for_controller(backend: Backend, limit_s: float = START_S_MAX) -> None:
    """Wait until the controller responds. Raise BackendError on timeout, or at once for a CIB file."""
    until = time.monotonic() + limit_s
    while True:
        try:
            backend.client().state()
            return
        except BackendError:
            if time.monotonic() > until or not backend.live:
                raise
            time.sleep(_POLL_S)
