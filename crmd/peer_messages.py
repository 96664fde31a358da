"""The messages that controllers exchange over the cluster stack.

A message is delivered in the view in which it was sent and in its sender's order, or not at all. Anything unfinished at
a view change is reported again in the next join. A DC's messages carry its `Term`, and a member accepts them only from
the DC that it has accepted.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

import msgspec

from cib.configuration import MachineAddress
from cib.replica_messages import ReplicaMessage, Settled
from cib.replication.version_history import CommitMark, HistoryPoint
from crmd.messages import ClientReply, ClientRequest
from heartbeat.file_changes import ReloadResult, TakeFiles
from heartbeat.messages import Deaf, Member
from ipc.node_options import StartState
from ipc.status_notices import Topic
from ipc.transport.safe_decoding import msgpack_decoder
from lrmd.messages import Finished, Operation, OrderStamp, ResourceTable
from stonith.messages import FencerMessage


class Term(msgspec.Struct, frozen=True, order=True):
    """Identifies one DC's period in office. Terms are ordered by membership number, then by election round."""

    view: int
    round: int
    dc: str

    def newer(self, other: Term) -> bool:
        """Return whether this DC term comes from a later election than `other`.

        The result is False if both come from the same election round, even if they name different DCs.
        """
        return (self.view, self.round) > (other.view, other.round)


NO_TERM = Term(0, 0, "")
ABILITIES = (
    "left-running", "fencing-checks", "dampening", "files", "node-numbers", "private-attributes", "errands",
    "remote-nodes", "drills", "waiting-values", "service-reloads", "transient-utilization", "claims", "race-rules",
)  # fmt: skip
"""The capabilities that every supported release has. Release 1.2 uses a feature only if its peers list it."""


class Vote(msgspec.Struct, frozen=True, tag=True):
    """A member's vote in a DC election. It carries the data by which the sender is ranked as a candidate for DC."""

    view: int
    round: int
    incarnation: int
    is_dc: bool
    """Whether the sender was the acting DC when the election began."""
    served: int
    """The number of members that the sender led. When partitions merge, the larger partition's DC wins."""
    uptime_minutes: int
    collector: str = ""
    """The sender's collector. Its own name requests votes. If empty, the sender broadcasts and counts for itself."""
    awaited: tuple[str, ...] = ()
    """In a collector's message, the members whose votes are overdue."""
    winner: str = ""
    """In a collector's final message, the winner of the election."""


class RemoteJoin(msgspec.Struct, frozen=True):
    """Identifies one period during which the CIB records a remote node as up."""

    node: str
    life: int
    joined_at: int


class FencingHere(msgspec.Struct, frozen=True):
    """A member's report to the DC of its running and completed fencing operations, including those that the DC did not
    request.
    """

    resets: tuple[str, ...]
    """The nodes for which fencing has been requested and has not finished."""
    ended: tuple[tuple[str, int], ...]
    """The nodes that were fenced or confirmed as down and have not returned, each with its generation."""
    remotes: tuple[RemoteJoin, ...] = ()
    """For each remote node that this member has fenced, the join that was recorded when the last fencing began."""


NO_FENCING = FencingHere((), ())


class PrivateSet(msgspec.Struct, frozen=True):
    """The private attributes of one node."""

    node: str
    life: int | None
    """The generation that the attributes belong to, or None if they were set while the node was not a member."""
    version: tuple[int, int, int]
    """The view and round of the DC that made the last change, and a change counter."""
    values: tuple[tuple[str, str], ...] = ()
    counted: tuple[tuple[str, int], ...] = ()
    """The member and number of recent increment requests, so that none is applied twice."""


class AttributeVersion(msgspec.Struct, frozen=True, order=True, array_like=True):
    """Orders the changes of one node attribute. A change has a higher version than each change that it has replaced."""

    overrides: int = 0
    """The number of changes in the node's absence. They win over changes that the node made at the same time."""
    view: int = 0
    round: int = 0
    position: tuple[int, int, int] = (0, 0, 0)
    """The CIB version or, for a private attribute, a counter."""


class AttributeChange(msgspec.Struct, frozen=True, array_like=True):
    """The latest change of a transient or private node attribute."""

    node: str
    name: str
    value: str | None
    """None if the attribute was deleted."""
    is_private: bool
    life: int
    """The node's generation at the time, or 0 if it was unknown. For a remote node, the time of its join."""
    version: AttributeVersion
    was_missed: bool = False
    """Whether the node has been absent ever since the change."""
    is_unwritten: bool = False
    """Whether the DC's CIB lacked the change when the DC acknowledged the joins."""


class PrivateChanged(msgspec.Struct, frozen=True, tag=True):
    """A message in which the DC distributes updated private node attributes."""

    term: Term
    sets: tuple[PrivateSet, ...]
    attribute_changes: tuple[AttributeChange, ...] = ()


class Dampened(msgspec.Struct, frozen=True, tag=True):
    """A message in which the DC announces a node attribute value that will be written to the CIB after its dampening
    delay.
    """

    term: Term
    name: str
    node: str = ""
    """The node that the value belongs to. An empty name means that the delay has ended for all nodes."""
    value: str | None = None


class Offer(msgspec.Struct, frozen=True, tag=True):
    """A join offer, in which the elected DC invites a member to accept it as DC and report its state."""

    term: Term
    incarnation: int
    previous: Term
    """The DC's previous term if it recorded this member's state and has missed nothing since, or `NO_TERM`.

    A member that served in exactly that term omits its resource table.
    """
    tells_first: bool = False
    """Always set, for release 1.2: the DC replicates the node states to every member before it requests any action."""


class Refuse(msgspec.Struct, frozen=True, tag=True):
    """A message in which a member rejects a DC's join offer or action request, because the member has accepted a DC
    from another election.
    """

    term: Term
    accepted: Term


class JoinRequest(msgspec.Struct, frozen=True, tag=True):
    """Answer to Offer: the member's state, which the DC needs before it runs the scheduler."""

    term: Term
    incarnation: int
    point: HistoryPoint
    """The position of the member's CIB in the CIB's history."""
    table: ResourceTable | None
    """The executor's full resource table, or None if the DC's CIB is already up to date."""
    unrecorded: tuple[Finished, ...]
    """The results that no DC has acknowledged, oldest first."""
    in_flight: tuple[Operation, ...]
    """The operations that have no result yet. A new DC waits for them and does not repeat them."""
    attributes: tuple[tuple[str, str], ...] | None
    """The node's transient attributes in its own replica, used only with `table`.

    None before its first recorded join, unless the DC would erase attributes that must survive.
    """
    stopping: bool
    """Whether the node is shutting down."""
    cold: bool
    """Whether this is the controller's first join since it started."""
    met_quorum: bool = False
    """Whether the controller has been part of a quorate partition since it started."""
    knows: tuple[str, ...] = ()
    """`ABILITIES`, for a DC of release 1.2."""
    fencing: FencingHere | None = None
    """The status of the member's fencer."""
    served: Term = NO_TERM
    """The last term in which the controller accepted action requests."""
    private: tuple[PrivateSet, ...] = ()
    """The controller's copy of the private attributes of all nodes."""
    recorded: tuple[Member, ...] = ()
    """The incarnations that a DC last recorded in the CIB, as far as this controller knows."""
    deaf: tuple[Deaf, ...] = ()
    """The one-way connectivity failures that explain why nodes were lost although their heartbeats still arrive."""
    connections: tuple[str, ...] = ()
    """The remote nodes that the member is connected or connecting to. Each will join or produce a result."""
    start_state: StartState = ""
    """The node's PCMK_node_start_state, until a DC has replied with `StartStateSettled`."""
    action_limit: int | None = None
    """The node's PCMK_node_action_limit."""
    commit_mark: CommitMark | None = None
    attribute_changes: tuple[AttributeChange, ...] | None = None
    """The attribute changes that the controller has seen. Empty without `table`, and None from release 1.2."""
    first_generation: int = 0
    """The node's generation at this controller's first join, or 0 from release 1.2."""


class StartStateSettled(msgspec.Struct, frozen=True, tag=True):
    """DC to a node that reported a start state: do not report that state again.

    A controller passes this on to its I/O shell, so that the next controller does not report the state either.
    """


class FetchCib(msgspec.Struct, frozen=True, tag=True):
    """DC to member: send your whole CIB, because it was chosen as the most up to date."""

    term: Term


class CibHere(msgspec.Struct, frozen=True, tag=True):
    """Answer to FetchCib: the whole CIB and its position in the CIB's history."""

    term: Term
    document: bytes
    point: HistoryPoint
    settled: tuple[Settled, ...]
    """The recent writes that the CIB contains, so that none is applied twice."""


class JoinAck(msgspec.Struct, frozen=True, tag=True):
    """DC to member: the join request was accepted. The replicas then synchronise the CIB.

    The flags are always set. A member of release 1.2 reads them as the DC's capabilities.
    """

    term: Term
    private: tuple[PrivateSet, ...] | None = None
    """The private attributes of all nodes."""
    remote_nodes: bool = False
    start_states: bool = False
    keeps_attributes: bool = False
    attribute_changes: tuple[AttributeChange, ...] = ()
    """The merged attribute changes, which replace those that the member has seen. Release 1.2 sends none."""


class JoinConfirm(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: the member's CIB is in sync, and it now accepts action requests."""

    term: Term


class DcStatus(msgspec.Struct, frozen=True, tag=True):
    """DC to all members: the DC's status, sent on every change and periodically as a keepalive."""

    term: Term
    fsa_state: str
    idle: bool
    advice: tuple[str, ...] = ()
    wall: int = 0
    """The DC's Unix time in periodic messages, and otherwise 0."""
    all_know: tuple[str, ...] = ()
    """`ABILITIES` once every member has answered the join offer, and empty until then."""
    topics: tuple[Topic, ...] = ()
    """The topic of each entry of `advice`."""
    commit_mark: CommitMark | None = None


class VotersCommitted(msgspec.Struct, frozen=True, tag=True):
    """DC to all members: a configuration with this list of voting nodes is now stored on enough disks."""

    term: Term
    nodes: tuple[str, ...]


class Order(msgspec.Struct, frozen=True, tag=True):
    """A message in which the DC asks a node to run a resource operation.

    The node returns the result in a `Results` message, identified by the operation's transition key.
    """

    stamp: OrderStamp
    operation: Operation


class CancelOrder(msgspec.Struct, frozen=True, tag=True):
    """Stop a recurring operation. Answered with OrderDone."""

    stamp: OrderStamp
    key: str
    """The transition key of the cancel action."""
    resource: str
    action: str
    interval_ms: int


class ForgetOrder(msgspec.Struct, frozen=True, tag=True):
    """Erase a resource's history in lrmd. Answered with OrderDone."""

    stamp: OrderStamp
    key: str
    resource: str
    for_good: bool = False
    """Whether to stop tracking the resource even if it may be active (see `lrmd.messages.Forget`)."""


class LeaveOrder(msgspec.Struct, frozen=True, tag=True):
    """A message in which the DC allows a member to shut down, because all of the member's managed resources have
    stopped.

    It corresponds to Pacemaker's do_shutdown action.
    """

    stamp: OrderStamp
    key: str
    leave_running: bool = False
    """Whether remaining resources may keep running, because all members have joined and will receive the mark."""


class OrderDone(msgspec.Struct, frozen=True, tag=True):
    """A node's reply to a DC request that produces no entry in the operation history, such as cancelling a monitor.

    It is also sent when the node rejects a request.
    """

    key: str
    outcome: Literal["done", "failed", "refused"]
    reason: str = ""
    exit_code: int | msgspec.UnsetType = msgspec.UNSET
    """The OCF exit code of a service reload."""


class Results(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: operation results for the CIB, oldest first. They are resent until Recorded acknowledges them."""

    results: tuple[Finished, ...]
    fencing: FencingHere | None = None
    """The fencer's status if it has changed, in which case `results` is empty."""


class ResultKey(msgspec.Struct, frozen=True):
    """Uniquely identifies an operation result among those of one executor."""

    call_id: int
    exit_code: int
    status: int
    changed_at: int


def result_key(result: Finished) -> ResultKey:
    """Return the key by which a result is acknowledged."""
    return ResultKey(result.call_id, result.exit_code, int(result.status), result.changed_at)


class Recorded(msgspec.Struct, frozen=True, tag=True):
    """DC to member: these operation results are now in the CIB. It is sent after the CIB patch that contains them."""

    keys: tuple[ResultKey, ...]


class Forward(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: a tool's request that only the DC can answer."""

    number: int
    request: ClientRequest
    user: str
    asker: str = ""
    """A description of the client (`crmd.request_origin`)."""


class ForwardAnswer(msgspec.Struct, frozen=True, tag=True):
    """The reply to a forwarded client request."""

    number: int
    reply: ClientReply


class FilesOrder(msgspec.Struct, frozen=True, tag=True):
    """DC to member: change ha.cf or authkeys. Answered with FilesAnswer."""

    term: Term
    take: TakeFiles


class FilesAnswer(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: the result of changing ha.cf or authkeys."""

    term: Term
    taken: ReloadResult


class RemoteState(msgspec.Struct, frozen=True, tag=True):
    """A remote node's join request, which reports the state of its executor."""

    life: int
    """The node's generation. It changes when `remoted` restarts or stops all resources by itself."""
    number: int
    """A sequence number that increases with each state report."""
    table: ResourceTable
    unrecorded: tuple[Finished, ...]
    in_flight: tuple[Operation, ...]
    stopping: bool
    knows: tuple[str, ...] = ()
    """The part of `ABILITIES` that a DC of release 1.2 expects from a remote node."""
    start_state: StartState = ""
    """The node's PCMK_node_start_state, until a DC has replied with `StartStateSettled`."""
    action_limit: int | None = None
    """The node's PCMK_node_action_limit."""


class Stopping(msgspec.Struct, frozen=True, tag=True):
    """A remote node is shutting down, so its resources must be moved away."""


class Leased(msgspec.Struct, frozen=True, tag=True):
    """A message in which a remote node confirms that it will stop its resources if it loses its connection to the
    cluster.

    It is sent after each join, and when the node leaves maintenance mode.
    """


class Rival(msgspec.Struct, frozen=True, tag=True):
    """A remote node reports that it rejected an attempt by `member` to take over its connection."""

    member: str


class Sought(msgspec.Struct, frozen=True, tag=True, omit_defaults=True):
    """A message in which a member notifies the DC that it lost its connection to a remote node and is trying to
    reconnect. Messages in transit may have been lost.

    If the member reconnects, the DC next receives the node's `RemoteState`. Otherwise it receives an operation result
    for the connection resource.
    """

    left_empty: bool = False
    """Whether the node announced a clean shutdown without resources, so that it needs no fencing."""


class TryToReach(msgspec.Struct, frozen=True, tag=True):
    """A request from the DC to a member to ping a remote node. If the node answers, the member sends `Reached` to the
    member named in `asker`.

    A member that cannot connect to a remote node can originate this request by sending it to the DC inside `OfRemote`.
    The DC forwards it to all members, including the originator, which thereby learns that it was forwarded.
    """

    node: str
    address: MachineAddress
    asker: str
    for_ms: int
    """How long to keep trying."""


class WasFenced(msgspec.Struct, frozen=True, tag=True):
    """A message in which the DC orders a remote node to stop all its resources, because the cluster has recorded the
    node as down.
    """


FromMachine = RemoteState | Results | OrderDone | Stopping | Leased | Rival
ToMachine = Order | CancelOrder | ForgetOrder | Recorded | WasFenced | StartStateSettled


class OfRemote(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: a message from or about a remote node whose connection the member holds."""

    node: str
    message: FromMachine | Sought | TryToReach


class ToRemote(msgspec.Struct, frozen=True, tag=True):
    """A message for a remote node, which the DC sends to the member that is connected to that node for relaying.

    `join` identifies the remote node's latest join request (`RemoteState`) that the DC had received when it sent the
    message.
    """

    node: str
    join: tuple[int, int]
    message: ToMachine


class Reached(msgspec.Struct, frozen=True, tag=True):
    """Answer to TryToReach: the remote node is reachable from the sender."""

    node: str


class ReplicaEnvelope(msgspec.Struct, frozen=True, tag="OfReplica"):
    """A message between replicas of the CIB."""

    message: ReplicaMessage


class FencerEnvelope(msgspec.Struct, frozen=True, tag="OfFencer"):
    """A message between fencers."""

    message: FencerMessage


PeerMessage = (
    Vote
    | Offer
    | Refuse
    | JoinRequest
    | FetchCib
    | CibHere
    | JoinAck
    | JoinConfirm
    | StartStateSettled
    | DcStatus
    | VotersCommitted
    | PrivateChanged
    | Dampened
    | Order
    | CancelOrder
    | ForgetOrder
    | LeaveOrder
    | OrderDone
    | Results
    | Recorded
    | Forward
    | ForwardAnswer
    | FilesOrder
    | FilesAnswer
    | OfRemote
    | ToRemote
    | TryToReach
    | Reached
    | ReplicaEnvelope
    | FencerEnvelope
)


class PeerMessageError(ValueError):
    """Raised if a payload is not a controller message that this version understands."""


_encoder = msgspec.msgpack.Encoder()
_decode: Callable[[bytes], PeerMessage] = msgpack_decoder(PeerMessage)


def encode(message: PeerMessage) -> bytes:
    """Encode a message as a payload for the cluster stack."""
    return _encoder.encode(message)


def decode(payload: bytes) -> PeerMessage:
    """Decode a payload, or raise `PeerMessageError`."""
    try:
        return _decode(payload)
    except msgspec.MsgspecError as error:
        raise PeerMessageError(f"invalid controller message: {error}") from error
