"""Having a node fenced at once, and hearing what came of it even where the node that decides is the one that goes."""

from __future__ import annotations

import time
from collections.abc import Callable

from crmd.client import Client, ClientError
from crmd.messages import FenceRecord
from ipc import exit_codes
from manage.actions.editing import ActionError
from manage.backend import Backend
from manage.status.reader import read_status

_OUTCOME_S = 180
"""How long a device may go on after the node is gone,"""
_LOOK_S = 0.5
"""and how often it is looked whether it has ended."""
_NOTICED_S = 300
"""Longer than any deadtime: then the others know that it is gone."""


def fence_now(backend: Backend, target: str, wait_until_idle: Callable[[], None]) -> str:
    """Have a node reset; returns what is told of it once the others have noticed. Raises ActionError."""
    client, since = backend.client(), int(time.time())
    before = client.state()
    try:
        told = client.fence(target, "reboot").text
    except ClientError as error:
        if error.rc != exit_codes.NO_SUCH or target not in before.members:
            raise ActionError(error.rc, f"{target} was not reset: {error.text}", error.details) from error
        # The node was gone before the device had answered, and with the view the way of the answer.
        return _told_later(backend, target, since, wait_until_idle)
    if target in before.members:
        _wait_for_another_view(client, before.view)
    return told


def _wait_for_another_view(client: Client, view: int) -> None:
    """Before that the cluster has nothing to do on account of it, and seems to be at rest."""
    until = time.monotonic() + _NOTICED_S
    while client.state().view == view and time.monotonic() < until:
        time.sleep(_LOOK_S)


def _told_later(backend: Backend, target: str, since: int, wait_until_idle: Callable[[], None]) -> str:
    record = _record(backend.client(), target, since)
    if record is not None and record.state.succeeded:
        return f"{target} was fenced ({record.action}) by {record.device}"
    if record is not None and record.origin != target:
        raise ActionError(exit_codes.ERROR, f"{target} was not reset: {record.reason}")
    # It was the DC itself. The others recover nothing before they know that it is down.
    wait_until_idle()
    if any(node.name == target and node.unclean for node in read_status(backend.parsed()).nodes):
        raise ActionError(exit_codes.ERROR, f"{target}, which was the DC, is lost and was not fenced")
    return f"{target}, which was the DC, was reset"


def _record(client: Client, target: str, since: int) -> FenceRecord | None:
    """What the history says of this reset, when that is over; None where it says nothing in time."""
    until = time.monotonic() + _OUTCOME_S
    while time.monotonic() < until:
        for record in client.fence_history(target):
            if record.state.is_over and record.completed_at >= since:
                return record
        time.sleep(_LOOK_S)
    return None
