"""What the controllers of a view tell each other, inside heartbeat's messages.

Each message is delivered within the view it was sent in, in its sender's order, or not at all; so a message never
speaks of another view, and whatever is unfinished when the view changes is told again in the join that follows.
What a DC sends carries its `Term`; a member takes it only from the DC that it accepted.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

import msgspec

from cib.configuration import MachineAddress
from cib.replica_messages import ReplicaMessage, Settled
from cib.replication.history import HistoryPoint
from crmd.messages import ClientReply, ClientRequest
from heartbeat.file_changes import FilesTaken, TakeFiles
from heartbeat.messages import Deaf, Member
from ipc.decoding import msgpack_decoder
from ipc.notice import Topic
from lrmd.messages import Finished, Operation, OrderStamp, ResourceTable
from stonith.messages import FencerMessage


class Term(msgspec.Struct, frozen=True, order=True):
    """The time of one DC: compared by view, then by election round within the view."""

    view: int
    round: int
    dc: str

    def newer(self, other: Term) -> bool:
        """Whether this is a later election than `other`'s; two DCs of one round are not newer than each other."""
        return (self.view, self.round) > (other.view, other.round)


NO_TERM = Term(0, 0, "")
LEFT_RUNNING = "left-running"
"""The ability to heed what a node left running when it stopped."""
FENCING_CHECKS = "fencing-checks"
"""The ability to ask one's fencing devices for another member (`CheckFencing`)."""
DAMPENING = "dampening"
"""The ability to collect changes of an attribute as DC (`UpdateAttribute.dampen_ms`)."""
FILES = "files"
"""The ability to change ha.cf and authkeys, and to go on with them (`FilesOrder`)."""
NODE_NUMBERS = "node-numbers"
"""The ability to keep from giving a node the id that another one has or had."""
PRIVATE_ATTRIBUTES = "private-attributes"
"""The ability to keep private attributes outside of the CIB (`PrivateChanged`)."""
ERRANDS = "errands"
"""The ability to do something for a tool at another node (`crmd.messages.Errand`)."""
REMOTE_NODES = "remote-nodes"
"""The ability to hold connections to remote machines, and to run agents in containers (`ToRemote`, `TryToReach`)."""
DRILLS = "drills"
"""The ability to take back a drill as DC, and to count it as planned (`crmd.drill_mark`)."""
WAITING_VALUES = "waiting-values"
"""The ability to tell tools of values that wait at the DC (`Dampened`)."""
ABILITIES = (
    LEFT_RUNNING, FENCING_CHECKS, DAMPENING, FILES, NODE_NUMBERS, PRIVATE_ATTRIBUTES, ERRANDS, REMOTE_NODES, DRILLS,
    WAITING_VALUES,
)  # fmt: skip
"""What a controller of this version can do that one of release 0.1 can't. What needs all members to be able to do it is
done only when all have said so in their JoinRequest."""


class Vote(msgspec.Struct, frozen=True, tag=True):
    """To whoever counts: I take part in this round, and this is what speaks for me."""

    view: int
    round: int
    incarnation: int
    is_dc: bool
    """I was the acting DC when the election began."""
    served: int
    """Members that I led then; where two partitions met, the larger one's DC stays."""
    uptime_minutes: int
    collector: str = ""
    """Who counts for me; my own name calls for votes. Empty: I vote to all, count for myself, and need all votes."""
    awaited: tuple[str, ...] = ()
    """From a collector: whose votes are overdue."""
    winner: str = ""
    """From a collector, to those that named one: the result."""


class FencingHere(msgspec.Struct, frozen=True):
    """What a member's fencer knows and a DC has to, whoever asked for it."""

    resets: tuple[str, ...]
    """Nodes that are to be reset, from the request to the device's answer."""
    ended: tuple[tuple[str, int], ...]
    """Nodes, each with the life that a device or a person ended, as far as none of them was seen in a later one."""


NO_FENCING = FencingHere((), ())


class PrivateSet(msgspec.Struct, frozen=True):
    """The private attributes of one node."""

    node: str
    life: int | None
    """The generation of the member whose they are; None: they were set while the node was none."""
    version: tuple[int, int, int]
    """View and round of the DC that changed them last, and the number of that change."""
    values: tuple[tuple[str, str], ...] = ()
    counted: tuple[tuple[str, int], ...] = ()
    """The last requests that added to a value, by member and number: those must not be done twice."""


class PrivateChanged(msgspec.Struct, frozen=True, tag=True):
    """DC to the members that have said that they keep them: these nodes have other private attributes."""

    term: Term
    sets: tuple[PrivateSet, ...]


class Dampened(msgspec.Struct, frozen=True, tag=True):
    """DC to the members that have said that they know it: a node's value of an attribute waits for its delay."""

    term: Term
    name: str
    node: str = ""
    """Empty: the wait is over, for all nodes."""
    value: str | None = None


class Offer(msgspec.Struct, frozen=True, tag=True):
    """DC to a member: I am the DC of this term; join me."""

    term: Term
    incarnation: int
    previous: Term
    """The DC's term before this one, if this member's state was recorded in it and nothing was missed since;
    otherwise NO_TERM. A member that served in exactly that term leaves out what the CIB has already."""
    tells_first: bool = False
    """This DC orders nothing before every member's CIB has what it recorded of the nodes."""


class Refuse(msgspec.Struct, frozen=True, tag=True):
    """To a DC whose offer or order is out of date: this is the term that I accepted."""

    term: Term
    accepted: Term


class JoinRequest(msgspec.Struct, frozen=True, tag=True):
    """Answer to Offer: what the DC must know of this node before it decides anything."""

    term: Term
    incarnation: int
    point: HistoryPoint
    """Where the history of this node's CIB stands."""
    table: ResourceTable | None
    """What lrmd knows, all of it; None where the DC's CIB has it (same DC, same controller, nothing missed)."""
    unrecorded: tuple[Finished, ...]
    """Results that were not seen in the CIB, oldest first."""
    in_flight: tuple[Operation, ...]
    """Operations that were ordered here and have no result yet; a new DC waits for them, and repeats none."""
    attributes: tuple[tuple[str, str], ...] | None
    """This node's transient attributes as its own replica has them; they count with a table only. None: it has been
    in no cluster yet."""
    stopping: bool
    """This node was asked to stop."""
    cold: bool
    """This controller has not been in a running cluster since it started."""
    met_quorum: bool = False
    """This controller has taken part in a view with quorum since it started."""
    knows: tuple[str, ...] = ()
    """What this controller can do beyond those of release 0.1, by name (ABILITIES)."""
    fencing: FencingHere | None = None
    """None: this member does not say such things."""
    served: Term = NO_TERM
    """The last term in which this controller took orders, if that DC was one that tells first."""
    private: tuple[PrivateSet, ...] = ()
    """The private attributes of all nodes, as this controller has them."""
    recorded: tuple[Member, ...] = ()
    """The members whose state a DC recorded last, as far as this controller knows: of these lives the CIB speaks."""
    deaf: tuple[Deaf, ...] = ()
    """What this node knows of why nodes were lost that are still heard."""
    connections: tuple[str, ...] = ()
    """The remote machines whose connection it holds or is making: each will join, or be reported."""


class FetchCib(msgspec.Struct, frozen=True, tag=True):
    """DC to the member whose CIB was chosen: send it."""

    term: Term


class CibHere(msgspec.Struct, frozen=True, tag=True):
    """A whole document and where its history stands."""

    term: Term
    document: bytes
    point: HistoryPoint
    settled: tuple[Settled, ...]
    """The writes that the document contains, so that none is carried out twice."""


class JoinAck(msgspec.Struct, frozen=True, tag=True):
    """DC to a member: you are in. The replicas then see to it that all have the agreed document."""

    term: Term
    private: tuple[PrivateSet, ...] | None = None
    """The private attributes of all nodes; None: this DC can't keep them."""
    remote_nodes: bool = False
    """This DC knows the messages about remote machines."""


class JoinConfirm(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: my replica is at the agreed version, and I take orders from you."""

    term: Term


class DcStatus(msgspec.Struct, frozen=True, tag=True):
    """DC to every member: at each change, and regularly as a sign of life."""

    term: Term
    fsa_state: str
    idle: bool
    advice: tuple[str, ...] = ()
    wall: int = 0
    """The DC's wall clock in seconds, in the regular ones; else 0."""
    all_know: tuple[str, ...] = ()
    """The abilities that all members have."""
    topics: tuple[Topic, ...] = ()
    """The topic of each entry of `advice`. Empty if the DC runs an older version."""


class VotersCommitted(msgspec.Struct, frozen=True, tag=True):
    """DC to every member: these nodes have a vote, by a configuration that no crash can undo."""

    term: Term
    nodes: tuple[str, ...]


class Order(msgspec.Struct, frozen=True, tag=True):
    """Run an operation. Its result comes back in Results, with the operation's transition key."""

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
    """Drop what lrmd remembers of a resource. Answered with OrderDone."""

    stamp: OrderStamp
    key: str
    resource: str
    for_good: bool = False
    """Also if it may be active (see `lrmd.messages.Forget`)."""


class LeaveOrder(msgspec.Struct, frozen=True, tag=True):
    """do_shutdown: nothing that is managed runs on the member any more; it may leave."""

    stamp: OrderStamp
    key: str
    leave_running: bool = False
    """What still runs there may go on: every member heeds the mark that says so (`crmd.recorded.left_running`)."""


class OrderDone(msgspec.Struct, frozen=True, tag=True):
    """Answer to an order whose outcome is not kept in the history, or that was not taken."""

    key: str
    outcome: Literal["done", "failed", "refused"]
    reason: str = ""


class Results(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: results to be written into the CIB, oldest first. Sent again until Recorded says so."""

    results: tuple[Finished, ...]
    fencing: FencingHere | None = None
    """What the fencer knows, when that changed; then there may be no results."""


class ResultKey(msgspec.Struct, frozen=True):
    """What tells one result of a node from all others of its lrmd."""

    call_id: int
    exit_code: int
    status: int
    changed_at: int


def result_key(result: Finished) -> ResultKey:
    """The key of a result."""
    return ResultKey(result.call_id, result.exit_code, int(result.status), result.changed_at)


class Recorded(msgspec.Struct, frozen=True, tag=True):
    """DC to member, after the patch that holds them: these results are in the CIB."""

    keys: tuple[ResultKey, ...]


class Forward(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: a tool's request that only the DC can answer."""

    number: int
    request: ClientRequest
    user: str
    asker: str = ""
    """Who asks, for people (`crmd.asker`); empty from a member that does not say it."""


class ForwardAnswer(msgspec.Struct, frozen=True, tag=True):
    """Answer to Forward."""

    number: int
    reply: ClientReply


class FilesOrder(msgspec.Struct, frozen=True, tag=True):
    """DC to member: have your messaging layer change its files. Answered with FilesAnswer."""

    term: Term
    take: TakeFiles


class FilesAnswer(msgspec.Struct, frozen=True, tag=True):
    """Answer to FilesOrder."""

    term: Term
    taken: FilesTaken


class RemoteState(msgspec.Struct, frozen=True, tag=True):
    """A remote machine's join: what a JoinRequest says of a member's executor."""

    life: int
    """Another one after a start of its software, and after it has stopped everything by itself."""
    number: int
    """Grows with each state that it tells."""
    table: ResourceTable
    unrecorded: tuple[Finished, ...]
    in_flight: tuple[Operation, ...]
    stopping: bool


class Stopping(msgspec.Struct, frozen=True, tag=True):
    """A remote machine was asked to stop: its resources are to be moved away."""


class Leased(msgspec.Struct, frozen=True, tag=True):
    """A remote machine will stop what it runs when no owner is heard. Said after each join, and after maintenance."""


class Rival(msgspec.Struct, frozen=True, tag=True):
    """A remote machine has refused this member as its owner."""

    member: str


class Sought(msgspec.Struct, frozen=True, tag=True):
    """The link is lost, and what was on its way. A RemoteState follows, or a result of the connection."""


class TryToReach(msgspec.Struct, frozen=True, tag=True):
    """DC to member: tell `asker` by Reached if this remote machine answers. Within OfRemote: have all others try.

    An asker that gets its own question back knows that they were told.
    """

    node: str
    address: MachineAddress
    asker: str
    for_ms: int
    """How long to go on trying."""


class WasFenced(msgspec.Struct, frozen=True, tag=True):
    """To a remote machine that counts as down: stop everything."""


FromMachine = RemoteState | Results | OrderDone | Stopping | Leased | Rival
ToMachine = Order | CancelOrder | ForgetOrder | Recorded | WasFenced


class OfRemote(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: of a remote machine whose connection it holds."""

    node: str
    message: FromMachine | Sought | TryToReach


class ToRemote(msgspec.Struct, frozen=True, tag=True):
    """DC to the owner of a remote machine: pass this on. `join`: life and number of the state that the DC knows."""

    node: str
    join: tuple[int, int]
    message: ToMachine


class Reached(msgspec.Struct, frozen=True, tag=True):
    """Answer to TryToReach."""

    node: str


class OfReplica(msgspec.Struct, frozen=True, tag=True):
    """A message between replicas of the CIB."""

    message: ReplicaMessage


class OfFencer(msgspec.Struct, frozen=True, tag=True):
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
    | OfReplica
    | OfFencer
)


class PeerMessageError(ValueError):
    """Bytes that are no message of a controller of this version."""


_encoder = msgspec.msgpack.Encoder()
_decode: Callable[[bytes], PeerMessage] = msgpack_decoder(PeerMessage)


def encode(message: PeerMessage) -> bytes:
    """The payload that heartbeat carries."""
    return _encoder.encode(message)


def decode(payload: bytes) -> PeerMessage:
    """Read a payload; raises PeerMessageError."""
    try:
        return _decode(payload)
    except msgspec.MsgspecError as error:
        raise PeerMessageError(f"not a controller's message: {error}") from error
