"""Which requests of the client API change nothing."""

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
    """Whether a request leaves the cluster as it is."""
    match request:
        case QueryCib() | QueryNode() | QueryPrivate() | Subscribe() | AskOutline() | ReadIncidents():
            return True
        case AskClusterState() | AskDisks() | AskMessaging() | ListDivergences() | ReadMetadata() | WaitIdle():
            return True
        case FenceHistory():
            return not request.cleanup
        case CheckFencing():
            return request.last  # else it keeps a device busy
    return False
