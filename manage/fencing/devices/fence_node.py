"""Fence a node on request and report the result, even if the target is the DC."""

from __future__ import annotations

import time
from collections.abc import Callable

from crmd.client import Client, ClientError
from crmd.messages import FenceRecord
from ipc import exit_codes
from ipc.system.waiting import wait_for
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.common.error_conversion import client_errors_as
from stonith.device import FenceAction

_OUTCOME_S = 180
"""How long to wait for the device to finish after the DC is lost."""
_POLL_S = 0.5
"""The polling interval."""
_CLOCK_SKEW_S = 5
"""The tolerance for another node's timestamps. Older records may arrive late, and confirm nothing."""
_NOTICED_S = 300
"""How long to wait for the other nodes to detect the loss. It exceeds any deadtime."""


def request_fencing(
    client: Client, target: str, action: FenceAction = "reboot", timeout_ms: int = 60_000, skip_delays: bool = False
) -> str:
    """Fence a node, and return a description of the confirmed result. Raises ClientError.

    If the DC is lost during the request, usually because it is the target, the reply is lost too. The result is then
    taken from the fencing history.
    """
    # Note the finished operations before the request. A timestamp alone cannot exclude an earlier fencing that ended
    # within the tolerance for clock skew.
    earlier = {record for record in client.fence_history(target) if record.state.is_over}
    since = time.time() - _CLOCK_SKEW_S
    try:
        return client.fence(target, action, timeout_ms, skip_delays).text
    except ClientError as error:
        # The controller returns NO_SUCH if it loses the DC during the request. The fencing may still have succeeded.
        if error.rc != exit_codes.NO_SUCH:
            raise
    return _result_from_history(client, target, action, earlier, since)


def _result_from_history(
    client: Client, target: str, action: FenceAction, earlier: set[FenceRecord], since: float
) -> str:
    """Wait for the result of a fencing action to appear in the fencing history.

    Only a new, successful entry confirms the fencing. Raises ClientError.
    """

    def result() -> str:
        records = [each for each in client.fence_history(target) if each.action == action and each not in earlier]
        if done := next((each for each in records if each.state.succeeded and each.completed_at >= since), None):
            return f"{target} was fenced ({action}) by {done.device}"
        # The target's own request may be recorded as failed merely because the target is gone.
        failed = next((each for each in records if each.state.failed and each.origin != target), None)
        if failed is not None and all(each.state.is_over for each in records):
            raise ClientError(exit_codes.ERROR, f"{target} could not be fenced: {failed.reason}")
        return ""

    if confirmed := wait_for(result, _OUTCOME_S, _POLL_S):
        return confirmed
    text = f"The DC was lost before it replied, and it is unknown whether {target} was fenced"
    raise ClientError(exit_codes.NO_SUCH, text, (f"Check the result with: stonith_admin --history {target}",))


def fence_now(backend: Backend, target: str, wait_until_idle: Callable[[], None]) -> str:
    """Reset a node, and return a description of the result once the other nodes have noticed. Raises ActionError."""
    client = backend.client()
    before = client.state()
    with client_errors_as(ActionError):
        result = request_fencing(client, target)
    if target in before.members:
        # Recovery begins only when the membership changes. Until then, the cluster appears to be idle.
        wait_for(lambda: client.state().view != before.view, _NOTICED_S, _POLL_S)
    if target == before.dc:
        wait_until_idle()  # The callers' next requests need the new DC.
    return result
