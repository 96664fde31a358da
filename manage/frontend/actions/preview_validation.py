"""Asks the controller to validate the writes of a preview, because only it can check ACLs, quorum and votes."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from msgspec.structs import replace

from cib.errors import AccessDeniedError, InvalidRequestError, NoQuorumError, NotKeptError, SchemaError
from cib.requests import Write
from crmd.client import ClientError
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.frontend.actions.action_queue import DryRunResult, Shown

_VERDICTS = {each.rc for each in (AccessDeniedError, InvalidRequestError, NoQuorumError, NotKeptError, SchemaError)}
"""The errors that reject a preview. Other errors can result from an outdated copy of the CIB."""
NOT_CHECKED = "ACLs and quorum were not checked. The cluster may still reject this change."


async def checked(found: DryRunResult, connect: Callable[[], Awaitable[Backend]], within_s: float) -> Shown:
    """Have the controller validate an action's CIB writes in a dry run, and return the action's preview.

    Raise Failure if the controller rejects the writes. If it does not answer in time, the preview states that they were
    not checked.
    """
    if not found.writes:
        return found.shown
    try:
        error = await asyncio.wait_for(asyncio.to_thread(_try, await connect(), found.writes), within_s)
    except Failure, TimeoutError:
        pass
    else:
        if error is None:
            return found.shown
        if error.rc in _VERDICTS:
            raise error
    preview = found.shown.preview
    return replace(found.shown, preview=replace(preview, notes=(*preview.notes, NOT_CHECKED)))


def _try(backend: Backend, writes: Sequence[Write]) -> ClientError | None:
    try:
        with backend.client() as client:
            client.try_writes(writes)
    except ClientError as error:
        return error
    return None
