"""Finds out whether this node's copy of the configuration may lack changes that the cluster has acknowledged."""

from ipc import exit_codes
from ipc.system.waiting import wait_for
from ipc.tool_error import BackendError, Failure
from manage.cib_backend import Backend
from manage.common.error_conversion import client_errors_as

ELECTION_S_MAX = 10.0


def outdated_reason(backend: Backend) -> str:
    """Return why a copy that is read now may be outdated, or an empty string. Raises BackendError."""
    if not backend.live:
        return ""
    with client_errors_as(BackendError):
        state = backend.client().state()
    if not state.quorate:
        return "this node has no quorum, so its copy of the configuration may be outdated"
    if not state.has_joined:
        return "this node is still joining the cluster, so its copy of the configuration may be outdated"
    return ""


def require_current_copy(backend: Backend) -> None:
    """Raise Failure unless this node has the cluster's configuration. Wait for an election that is in progress."""
    if not backend.live:
        return
    with client_errors_as(BackendError):
        client = backend.client()
        wait_for(lambda: (state := client.state()).has_joined or not state.quorate, ELECTION_S_MAX, 0.1)
    if reason := outdated_reason(backend):
        raise Failure(exit_codes.QUORUM, f"{reason}. Run the command on a node with quorum, or use 'crm -F'")
