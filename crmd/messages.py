"""The client API: what tools ask the controller of their node, and what it answers.

Every request carries `id`, chosen by the client; the answer carries it back. A subscription's events carry the id of
the request that made it. On the wire each is a msgpack map whose `type` is the class name.
"""

from typing import Literal

import msgspec

from cib.access.own_rights import Part
from cib.requests import Request as CibRequest
from cib.requests import Write
from heartbeat.file_changes import FileChange, FilesTaken
from heartbeat.messages import Status
from ipc.notice import Topic
from stonith.messages import DeviceAnswer, FencingState
from stonith.messages import FenceRecord as KeptRecord


class QueryCib(msgspec.Struct, frozen=True, tag=True):
    """Read the local replica: what the XPath matches, a section, or where neither is named all. Answered with
    CibContent."""

    id: int
    xpath: str = ""
    no_children: bool = False
    user: str = ""
    """Let the access lists of this user hold. Only root and hacluster may act for another; for all others those of
    their own hold whatever stands here."""
    section: str = ""
    node_path: bool = False
    """See `cib.requests.Request`."""


class QueryNode(msgspec.Struct, frozen=True, tag=True):
    """Read the replica of the node that is named, to compare it with others. Answered with CibContent."""

    id: int
    node: str
    request: CibRequest
    """A query."""
    user: str = ""
    """See `QueryCib`."""


class ApplyCib(msgspec.Struct, frozen=True, tag=True):
    """Change the CIB, all requests or none, as one patch. Answered with CibApplied."""

    id: int
    requests: tuple[CibRequest, ...]
    force: bool = False
    """Write although the partition may not write configuration (the operator's word)."""
    user: str = ""
    """See `QueryCib`."""


class TryWrites(msgspec.Struct, frozen=True, tag=True):
    """Apply writes to a copy of the CIB, with the checks of ApplyCib. Answered with WritesTried.

    This is not an option of ApplyCib, because an older controller would ignore the option and make the change.
    """

    id: int
    writes: tuple[Write, ...]
    user: str = ""
    """See `QueryCib`."""


class Subscribe(msgspec.Struct, frozen=True, tag=True):
    """Answered with ClusterState and CibContent at once; CibChanged and ClusterState follow at every change."""

    id: int
    user: str = ""
    """See `QueryCib`; the connection is that user's from then on."""


class AskClusterState(msgspec.Struct, frozen=True, tag=True):
    """Answered with ClusterState."""

    id: int


class WaitIdle(msgspec.Struct, frozen=True, tag=True):
    """Answered with ClusterState when the DC has nothing left to do, or with Failed (rc 124) after the time."""

    id: int
    timeout_ms: int


class CleanupResource(msgspec.Struct, frozen=True, tag=True):
    """Forget failures (and, with `refresh`, the whole history) and probe again. Empty strings mean all."""

    id: int
    resource: str = ""
    node: str = ""
    operation: str = ""
    interval_ms: int = -1
    refresh: bool = False


class UpdateAttribute(msgspec.Struct, frozen=True, tag=True):
    """Set (or with None delete) a node attribute; `value` may be `value++` or `value+=N`. Answered with Done."""

    id: int
    node: str
    """Empty: the node where the request is made; a client on another machine has to name one."""
    name: str
    value: str | None
    lifetime: Literal["forever", "reboot"]
    set_name: str = ""
    user: str = ""
    """See `QueryCib`."""
    dampen_ms: int = 0
    """How long to wait for further changes of this attribute, on any node, before it counts; only until reboot."""
    private: bool = False
    """Keep it out of the CIB, unless the node has it there already; only until reboot. Such a one counts at once, and
    stays private until it is deleted, whatever later requests say."""


class QueryPrivate(msgspec.Struct, frozen=True, tag=True):
    """Read private attributes as this node has them. Empty strings mean all. Answered with PrivateValues."""

    id: int
    node: str = ""
    name: str = ""
    user: str = ""
    """See `QueryCib`."""


class Fence(msgspec.Struct, frozen=True, tag=True):
    """Fence a node now, by its devices. Answered with Done or Failed when the outcome is known."""

    id: int
    target: str
    action: Literal["off", "on", "reboot"]
    timeout_ms: int = 60_000


class ConfirmFenced(msgspec.Struct, frozen=True, tag=True):
    """The operator's word that a node is down (`stonith_admin --confirm`). Answered with Done."""

    id: int
    target: str


class FenceHistory(msgspec.Struct, frozen=True, tag=True):
    """Answered with FenceRecords, newest first."""

    id: int
    target: str = ""
    cleanup: bool = False
    """Forget on all members what is over; the answer is what is left."""


class CheckFencing(msgspec.Struct, frozen=True, tag=True):
    """Let a member ask its fencing devices whether they are there, and how each node is that they reach. Switches
    nothing. Answered with FencingChecked."""

    id: int
    node: str
    """A member."""
    last: bool = False
    """Ask no device; tell what came of it the last time."""


class QueryDevices(msgspec.Struct, frozen=True, tag=True):
    """Query the fencing devices from this node, without switching anything. Answered with DevicesQueried."""

    id: int
    question: Literal["devices", "targets", "monitor"]
    """The devices that can fence a node, the nodes of a device, or whether a device responds."""
    name: str
    timeout_ms: int = 0
    """The limit for each agent call. 0 selects the device's own timeout."""


class ChangeFiles(msgspec.Struct, frozen=True, tag=True):
    """Change ha.cf or authkeys on all members while they run, on all or none; only for root and the daemons' user.

    Answered with FilesChanged. Without a change each member reads its files again.
    """

    id: int
    change: FileChange | None = None
    trial: bool = False
    """Only say what would come of it, and which keys the members have."""
    force: bool = False
    """Also in a partition that may not write configuration."""


class ListDivergences(msgspec.Struct, frozen=True, tag=True):
    """Histories of the CIB that lost when partitions met. Answered with Divergences."""

    id: int


class ReadMetadata(msgspec.Struct, frozen=True, tag=True):
    """Run an agent's meta-data action on this node. `agent` as in a primitive: ocf:heartbeat:IPaddr2."""

    id: int
    agent: str


class AskMessaging(msgspec.Struct, frozen=True, tag=True):
    """Votes and links, as `heartbeat status` has them. Answered with Messaging."""

    id: int


class AskDisks(msgspec.Struct, frozen=True, tag=True):
    """What sbd and DRBD say on this node. For those from whom nothing is hidden; answered with Disks."""

    id: int


class AskOutline(msgspec.Struct, frozen=True, tag=True):
    """What is known at a glance, without the document. For those from whom nothing is hidden; answered with Outline."""

    id: int
    known: str = ""
    """The `stamp` of the last answer."""


class RunCommand(msgspec.Struct, frozen=True, tag=True):
    """Have a member run a program, as the user of its daemons; only for root and that user. Answered with Output.

    Failed with UNAVAILABLE or NO_HOST: it was not run. With another code: that is not known.
    """

    id: int
    node: str
    key: int
    """A random number by which its output is asked for."""
    words: tuple[str, ...]
    given: bytes
    """Its standard input, which no log has."""
    timeout_ms: int


class ReadOutput(msgspec.Struct, frozen=True, tag=True):
    """More of what a command has printed, once it has ended. Answered with Output."""

    id: int
    node: str
    key: int
    offset: int


class LookAround(msgspec.Struct, frozen=True, tag=True):
    """Have a member look for what its monitors can't see; only for root and the daemons' user. Answered with Output."""

    id: int
    node: str
    topic: str = "surroundings"
    """Selects a program of `crmd.daemon.inspector`."""
    question: bytes = b""
    """The program's standard input."""


class ReadIncidents(msgspec.Struct, frozen=True, tag=True):
    """What a member has kept (`crmd.incidents.files.NodeIncidents`, JSON packed by zlib). Answered with Output.

    For those from whom nothing of the CIB is hidden.
    """

    id: int
    node: str
    since_ms: int


Errand = RunCommand | ReadOutput | LookAround | ReadIncidents
"""What the shell of a member's controller does for a tool at any node."""


class Login(msgspec.Struct, frozen=True, tag=True):
    """The first message of a client on another machine. Answered with Done or Failed.

    With a certificate `password` stays empty, and `user` may.
    """

    id: int
    user: str
    password: str
    program: str
    """See `ActFor`."""


class ActFor(msgspec.Struct, frozen=True, tag=True):
    """Hand the connection over to a user on another machine, who has logged in; only root and hacluster may.

    Answered with Done. From then on it is that user's, and no node is `this` one: see `UpdateAttribute`.
    """

    id: int
    user: str
    program: str
    """What that user runs, for the record of who changed the CIB last."""
    address: str = ""
    """Of the other machine, for the log."""


class FromBundle(msgspec.Struct, frozen=True, tag=True):
    """All that follows on this connection comes from the inside of a container. It has no answer."""

    id: int
    node: str
    """The replica's."""


ClientRequest = (
    QueryCib
    | QueryNode
    | ApplyCib
    | TryWrites
    | Subscribe
    | AskClusterState
    | WaitIdle
    | CleanupResource
    | UpdateAttribute
    | QueryPrivate
    | Fence
    | ConfirmFenced
    | FenceHistory
    | CheckFencing
    | QueryDevices
    | ChangeFiles
    | ListDivergences
    | ReadMetadata
    | ActFor
    | FromBundle
    | AskMessaging
    | AskDisks
    | AskOutline
    | Errand
)


class CibContent(msgspec.Struct, frozen=True, tag=True, omit_defaults=True):
    """XML of what was asked for; several matches of an XPath come wrapped in <xpath-query>."""

    id: int
    xml: bytes
    part: Part | None = None
    """Told to subscribers from whom access lists may hide something."""


class CibApplied(msgspec.Struct, frozen=True, tag=True):
    """The change is in force and kept. `kept_on` of `members` nodes have it on disk (0 for status changes)."""

    id: int
    version: tuple[int, int, int]
    kept_on: int
    members: int
    results: tuple[bytes, ...] = ()
    """For each request, the XML that it returns (empty for most)."""


class WritesTried(msgspec.Struct, frozen=True, tag=True):
    """Answer to TryWrites: the resulting CIB as the user may read it, and the outcome of the last write."""

    id: int
    xml: bytes
    results: tuple[bytes, ...] = ()
    kept_on: int = 0


class CibChanged(msgspec.Struct, frozen=True, tag=True):
    """A patch was applied to the local replica (XML, `diff` format 2); empty when it was replaced as a whole."""

    id: int
    patch: bytes
    version: tuple[int, int, int]


class ClusterState(msgspec.Struct, frozen=True, tag=True):
    """The controller's own state."""

    id: int
    node: str
    dc: str
    """Empty while there is none."""
    fsa_state: str
    """S_IDLE, S_TRANSITION_ENGINE, S_NOT_DC …"""
    view: int
    """0: in no view."""
    members: tuple[str, ...]
    quorate: bool
    quorum_basis: str
    config_writes: bool
    cib_version: tuple[int, int, int]
    advice: tuple[str, ...] = ()
    """Sentences about risks of the configuration, and what is waited for."""
    idle: bool = False
    """The DC has nothing to do (on a node that is not DC: as the DC last said)."""
    all_know: tuple[str, ...] = ()
    """The abilities that every member has."""
    node_ids: tuple[tuple[str, int], ...] = ()
    """Each node's name with its id in Corosync's list; empty where that is not the engine."""
    topics: tuple[Topic, ...] = ()
    """The topic of each entry of `advice`. Empty if the DC runs an older version."""


class Done(msgspec.Struct, frozen=True, tag=True):
    """It was done."""

    id: int
    text: str = ""
    changed: bool = True
    """False: it was so already."""


class Failed(msgspec.Struct, frozen=True, tag=True):
    """It was refused or failed and nothing changed. `rc` is Pacemaker's exit code (crm_error knows them)."""

    id: int
    rc: int
    text: str
    details: tuple[str, ...] = ()


class PrivateValues(msgspec.Struct, frozen=True, tag=True):
    """Answer to QueryPrivate: node, name and value of each that the user may read."""

    id: int
    values: tuple[tuple[str, str, str], ...]
    waiting: tuple[tuple[str, str, str], ...] = ()
    """The same of values that are not in the CIB before their delay is over."""
    deleted: tuple[tuple[str, str], ...] = ()
    """Node and name of attributes of either kind that this node knows to have been deleted."""


class FenceRecord(msgspec.Struct, frozen=True):
    """One fencing action of the cluster's history, as tools see it."""

    target: str
    action: str
    state: FencingState
    origin: str
    executed_by: str
    device: str
    client: str
    completed_at: int
    """Wall clock seconds, 0 while pending."""
    reason: str = ""
    asked_at: int = 0
    """Wall clock seconds; 0: not told."""
    why: str = ""
    """Why the cluster wanted it; empty: not told."""

    @classmethod
    def of(cls, record: KeptRecord) -> "FenceRecord":
        """What the fencers' record has under the same names."""
        return msgspec.convert(record, cls, from_attributes=True)


class FenceRecords(msgspec.Struct, frozen=True, tag=True):
    """Answer to FenceHistory."""

    id: int
    records: tuple[FenceRecord, ...]
    fenced_until: int = 0
    """Of one target: what had failed there by then was ended by a fencing. Seconds on this node's wall clock."""


class FencingChecked(msgspec.Struct, frozen=True, tag=True):
    """Answer to CheckFencing: each device itself, and each way from the member over a device to another node."""

    id: int
    node: str
    answers: tuple[DeviceAnswer, ...]
    checked_at: int
    """Wall clock seconds; 0: it was never tested since the controller of that member started."""


class DevicesQueried(msgspec.Struct, frozen=True, tag=True):
    """Answer to QueryDevices: the devices or nodes that were found, and the errors of the agents."""

    id: int
    names: tuple[str, ...]
    problems: tuple[str, ...]


class NodeFiles(msgspec.Struct, frozen=True):
    """What came of a change of files on one member."""

    node: str
    taken: FilesTaken


class FilesChanged(msgspec.Struct, frozen=True, tag=True):
    """Answer to ChangeFiles. After the trial that comes first a member may still fail, as with a full disk."""

    id: int
    members: tuple[NodeFiles, ...]
    off: tuple[str, ...]
    """Configured nodes that are no members now, and have their files as they were."""

    @property
    def problems(self) -> tuple[str, ...]:
        """Of the members that did not do it, each behind its name."""
        return tuple(f"{one.node}: {text}" for one in self.members if not one.taken.ok for text in one.taken.problems)


class Divergence(msgspec.Struct, frozen=True):
    """A CIB that was set aside."""

    path: str
    version: tuple[int, int, int]
    digest: str
    reason: str
    kept_at: int
    is_empty: bool = False
    """Whether it holds only what a DC writes by itself, so that no change was lost."""


class Divergences(msgspec.Struct, frozen=True, tag=True):
    """Answer to ListDivergences."""

    id: int
    kept: tuple[Divergence, ...]


class Metadata(msgspec.Struct, frozen=True, tag=True):
    """Answer to ReadMetadata."""

    id: int
    xml: bytes


class Messaging(msgspec.Struct, frozen=True, tag=True):
    """Answer to AskMessaging."""

    id: int
    status: Status


class Disks(msgspec.Struct, frozen=True, tag=True):
    """Answer to AskDisks. None: that program is not installed."""

    id: int
    sbd: dict[str, dict[str, int]] | None = None
    """The timeouts on each disk, in seconds; none where it can't be read."""
    drbd: bytes | None = None
    """What `drbdsetup status --json` prints; empty where it fails."""
    split_brains: tuple[str, ...] = ()
    """Each as RESOURCE-VOLUME."""


class Outline(msgspec.Struct, frozen=True, tag=True):
    """Answer to AskOutline. Where the `stamp` is the known one, or the cluster is not large, it has nothing else."""

    id: int
    stamp: str
    """Empty: the cluster is small enough to be read whole, or its services are not known yet."""
    xml: bytes = b""
    """See `Document.to_outline_bytes`."""
    services: bytes = b""
    """`pengine.explain.service_values.Service`s as MessagePack, as this node saw them last."""
    state: str = ""
    """The version of the document that these are of."""


class Output(msgspec.Struct, frozen=True, tag=True):
    """What came of an errand."""

    id: int
    code: int
    out: bytes
    err: bytes = b""
    more: bool = False
    """ReadOutput has the rest."""


ClientReply = (
    CibContent
    | CibApplied
    | WritesTried
    | CibChanged
    | ClusterState
    | Done
    | Failed
    | PrivateValues
    | FenceRecords
    | FencingChecked
    | DevicesQueried
    | FilesChanged
    | Divergences
    | Metadata
    | Messaging
    | Disks
    | Outline
    | Output
)
