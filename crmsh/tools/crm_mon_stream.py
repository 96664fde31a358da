"""The continuous output of `crm_mon` for pipes, files and dumb terminals: one complete status after another."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable
from typing import NoReturn

from crmd.client import ClientError
from manage.cib_backend import Backend
from manage.state.status.controller_status import ControllerStatus, query_controller_status

PAUSE_S = 0.1
"""The minimum time between reports, which batches bursts of changes."""
BUSY_S, IDLE_S = 1.0, 5.0
"""The maximum time between reports, with and without pending actions."""


def stream(backend: Backend, render: Callable[[bytes, ControllerStatus | None], str]) -> NoReturn:
    """Print the status after each change. Raise BackendError or ClientError when the connection fails."""
    client, changed = backend.client(), threading.Event()
    errors: list[ClientError] = []

    def follow() -> None:
        try:
            for _ in client.watch():
                changed.set()
        except ClientError as error:
            errors.append(error)
            changed.set()

    threading.Thread(target=follow, daemon=True).start()
    data, live = b"", None
    while True:
        is_fencing = live is not None and any(not each.state.is_over for each in live.fencing)
        if changed.wait(BUSY_S if is_fencing or b'op-status="-1"' in data else IDLE_S) or not data:
            changed.clear()
            if errors:
                raise errors[0]
            data, live = backend.read(), query_controller_status(backend)
        sys.stdout.write(render(data, live) + "\n")
        sys.stdout.flush()
        time.sleep(PAUSE_S)
