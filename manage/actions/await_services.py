"""Wait until all resources that should run are running, or until it is clear that some will not start."""

from __future__ import annotations

import time
from collections.abc import Callable

from msgspec import Struct

from cib.document import Document
from manage.actions.wait_idle import OperationFailed, PendingActions, wait_until_idle
from manage.cib_backend import Backend
from manage.configuration.predicted_actions import inactive_reasons_of
from manage.status.service_status import read_status_with_services
from pengine.explain.explanation_types import FAILURE_KINDS

POLL_S = 1.0


class DownResource(Struct, frozen=True):
    """A resource that should be running or promoted but is not."""

    resource: str
    reason: str
    pending: bool
    """Whether the resource may still come up without an administrator."""


def down_resources(document: Document) -> list[DownResource]:
    """Return the resources that are down, except those that are stopped on purpose."""
    status = read_status_with_services(document)
    active = {each.id for top in status.resources for each in top.primitives() if each.nodes and not each.failed}
    pending = {
        part.name: service.state != "down" or part.name in active
        for service in status.services
        for part in service.parts
        if not part.nodes
    }
    # Fence devices and remote connections belong to no service.
    in_services = {name for service in status.services for name in service.resources}
    for top in status.resources:
        if top.id not in in_services and not (top.orphaned or top.internal or top.not_run):
            pending |= {each.id: False for each in top.primitives() if each.id not in active and not each.disabled}
    names = list(pending)
    reasons = inactive_reasons_of(document, names)
    found = []
    for name in names:
        kind, text = (reasons[name].kind, reasons[name].text) if name in reasons else ("", "")
        if name in active and kind not in FAILURE_KINDS:
            text = "no instance is in the required role"
        if name not in reasons or not reasons[name].is_intended:
            found.append(DownResource(name, text or "it is not running", pending[name] and kind not in FAILURE_KINDS))
    return found


def await_services(
    backend: Backend, on_progress: Callable[[PendingActions | OperationFailed], None], limit_s: float
) -> list[DownResource]:
    """Wait for the resources to start and be promoted, and return those that remain down.

    The wait can continue after the cluster becomes idle, because many agents request promotion only in a later monitor.
    Raise ActionError if the cluster does not become idle within `limit_s`.
    """
    deadline = time.monotonic() + limit_s
    while True:
        wait_until_idle(backend, on_progress, int(max(deadline - time.monotonic(), POLL_S) * 1000))
        down = down_resources(backend.parsed())
        if not any(each.pending for each in down) or time.monotonic() >= deadline:
            return down
        time.sleep(POLL_S)
