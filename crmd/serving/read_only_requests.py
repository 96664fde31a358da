"""Identifies the read-only requests of the client API."""

from crmd.messages import (
    AskClusterState,
    AskDisks,
    AskMessaging,
    AskOutline,
    CheckFencing,
    ClientRequest,
    FenceHistory,
    ListDivergences,
    QueryCib,
    QueryNode,
    QueryPrivate,
    ReadIncidents,
    ReadMetadata,
    Subscribe,
    WaitIdle,
)


def only_reads(request: ClientRequest) -> bool:
    """Return whether a request is read-only."""
    match request:
        case QueryCib() | QueryNode() | QueryPrivate() | Subscribe() | AskOutline() | ReadIncidents():
            return True
        case AskClusterState() | AskDisks() | AskMessaging() | ListDivergences() | ReadMetadata() | WaitIdle():
            return True
        case FenceHistory():
            return not request.cleanup
        case CheckFencing():
            return request.last  # A new test occupies the devices.
    return False
