"""The requests and replies of the controller's client API.

The client chooses each request's `id`, and the reply repeats it. Subscription events carry the ID of the `Subscribe`
request. On the wire, each message is a MessagePack map whose `type` is the class name.
"""

from typing import Literal

import msgspec

from cib.access.user_permission_summary import Part
from cib.requests import Request as CibRequest
from cib.requests import Write
from heartbeat.file_changes import FileChange, ReloadResult
from heartbeat.messages import Status
from ipc.change_intent import Intent
from ipc.status_notices import Topic
from stonith.messages import DeviceAnswer, FencingState
from stonith.messages import FenceRecord as KeptRecord


class QueryCib(msgspec.Struct, frozen=True, tag=True):
    """Read the whole local CIB, one section or the matches of an XPath. Answered with CibContent."""

    id: int
    xpath: str = ""
    no_children: bool = False
    user: str = ""
    """The user whose ACLs apply. This is ignored unless the client is root or hacluster."""
    section: str = ""
    node_path: bool = False
    """Whether to return the paths of the matches instead of their XML. See `cib.requests.Request`."""


class QueryNode(msgspec.Struct, frozen=True, tag=True):
    """Read another node's copy of the CIB, for comparison. Answered with CibContent."""

    id: int
    node: str
    request: CibRequest
    """The query to run on that node."""
    user: str = ""
    """The user whose ACLs apply. See `QueryCib`."""


class ApplyCib(msgspec.Struct, frozen=True, tag=True):
    """Apply requests to the CIB atomically, as one patch. Answered with CibApplied."""

    id: int
    requests: tuple[CibRequest, ...]
    force: bool = False
    """Whether to write even if the configuration is read-only in this partition."""
    user: str = ""
    """The user whose ACLs apply. See `QueryCib`."""
    intent: Intent | None = None


class TryWrites(msgspec.Struct, frozen=True, tag=True):
    """A request for a dry run of CIB writes, with the same checks as ApplyCib. Answered with WritesTried."""

    id: int
    writes: tuple[Write, ...]
    user: str = ""
    """The user whose ACLs apply. See `QueryCib`."""


class Subscribe(msgspec.Struct, frozen=True, tag=True):
    """A request to subscribe to cluster changes.

    The controller first sends the current ClusterState and CibContent. It then sends CibChanged for each CIB change,
    and ClusterState for each state change.
    """

    id: int
    user: str = ""
    """The user whose ACLs apply to the connection from now on. See `QueryCib`."""


class AskClusterState(msgspec.Struct, frozen=True, tag=True):
    """Request the controller's state. Answered with ClusterState."""

    id: int


class WaitIdle(msgspec.Struct, frozen=True, tag=True):
    """Wait until the DC is idle. Answered with ClusterState, or with Failed (rc 124) on a timeout."""

    id: int
    timeout_ms: int


class CleanupResource(msgspec.Struct, frozen=True, tag=True):
    """A request to clear resource failures and probe the resources again.

    With `refresh`, the whole operation history is cleared. An empty resource, node or operation name matches all.
    """

    id: int
    resource: str = ""
    node: str = ""
    operation: str = ""
    interval_ms: int = -1
    refresh: bool = False
    abandon: bool = False
    """Forget a deleted `resource` that may be active and that the cluster cannot stop."""


class ReloadResource(msgspec.Struct, frozen=True, tag=True):
    """Reload the service of a primitive on one node. Answered with Done.

    `Failed.rc` is TRY_AGAIN if the reload did not begin because the cluster is busy, and UNIMPLEMENTED if the agent
    cannot reload.
    """

    id: int
    resource: str
    node: str
    timeout_ms: int


class UpdateAttribute(msgspec.Struct, frozen=True, tag=True):
    """Set (or with None delete) a node attribute; `value` may be `value++` or `value+=N`. Answered with Done."""

    id: int
    node: str
    """The target node, by default the local one. Remote clients must specify it."""
    name: str
    value: str | None
    lifetime: Literal["forever", "reboot"]
    set_name: str = ""
    user: str = ""
    """The user whose ACLs apply. See `QueryCib`."""
    dampen_ms: int = 0
    """For a transient attribute, how long it must be unchanged on all nodes before the value takes effect."""
    private: bool = False
    """Whether to keep a transient attribute out of the CIB, unless it is already there.

    A private attribute takes effect immediately, and stays private until it is deleted.
    """
    intent: Intent | None = None


class QueryPrivate(msgspec.Struct, frozen=True, tag=True):
    """Read the local copy of the private attributes. Empty filters match everything. Answered with PrivateValues."""

    id: int
    node: str = ""
    name: str = ""
    user: str = ""
    """The user whose ACLs apply. See `QueryCib`."""


class Fence(msgspec.Struct, frozen=True, tag=True):
    """Fence a node now. Answered with Done or Failed when the outcome is known."""

    id: int
    target: str
    action: Literal["off", "on", "reboot"]
    timeout_ms: int = 60_000
    skip_delays: bool = False
    """Whether to ignore the devices' fencing delays."""


class ConfirmFenced(msgspec.Struct, frozen=True, tag=True):
    """Confirm manually that a node is down (`stonith_admin --confirm`). Answered with Done."""

    id: int
    target: str


class FenceHistory(msgspec.Struct, frozen=True, tag=True):
    """Read or clean up the fencing history. Answered with FenceRecords, newest first."""

    id: int
    target: str = ""
    cleanup: bool = False
    """Whether to delete finished operations on all members first."""


class CheckFencing(msgspec.Struct, frozen=True, tag=True):
    """Test a member's fence devices and query their targets' status, without fencing. Answered with FencingChecked."""

    id: int
    node: str
    """The member that runs the test."""
    last: bool = False
    """Whether to return the previous result instead of running a test."""


class QueryDevices(msgspec.Struct, frozen=True, tag=True):
    """Query the fence devices from this node, without fencing any node. Answered with DevicesQueried."""

    id: int
    question: Literal["devices", "targets", "monitor"]
    """The devices that can fence a node, the nodes of a device, or whether a device responds."""
    name: str
    timeout_ms: int = 0
    """The limit for each agent call. 0 selects the device's own timeout."""


class ChangeFiles(msgspec.Struct, frozen=True, tag=True):
    """A request to change ha.cf or authkeys on all running members. If any member rejects the change, none applies it.

    If the request contains no change, the members only reload their files. The client must be root or the user that
    runs the cluster daemons. Answered with FilesChanged.
    """

    id: int
    change: FileChange | None = None
    trial: bool = False
    """Whether this is a dry run, which only reports the outcome and the members' keys."""
    force: bool = False
    """Whether to proceed even if the configuration is read-only in this partition."""


class ListDivergences(msgspec.Struct, frozen=True, tag=True):
    """List the conflicting copies of the CIB that were saved when partitions merged. Answered with Divergences."""

    id: int


class ReadMetadata(msgspec.Struct, frozen=True, tag=True):
    """Run an agent's meta-data action on this node. `agent` has the form ocf:heartbeat:IPaddr2."""

    id: int
    agent: str


class AskMessaging(msgspec.Struct, frozen=True, tag=True):
    """Request the quorum votes and network link states that `heartbeat status` shows. Answered with Messaging."""

    id: int


class AskDisks(msgspec.Struct, frozen=True, tag=True):
    """Request this node's SBD and DRBD status. Requires read access to the whole CIB. Answered with Disks."""

    id: int


class AskOutline(msgspec.Struct, frozen=True, tag=True):
    """Request a summary of a large cluster. Requires read access to the whole CIB. Answered with Outline."""

    id: int
    known: str = ""
    """The `stamp` of the last answer."""
    with_resources: bool = False
    """Whether to include the configured resources, constraints and tags."""


class RunCommand(msgspec.Struct, frozen=True, tag=True):
    """A request to run a command on a cluster node, as the user that runs the cluster daemons. The client must be that
    user or root.

    The reply is Output or Failed. If Failed has the code UNAVAILABLE or NO_HOST, the command did not run. With any
    other code, it may have run.
    """

    id: int
    node: str
    key: int
    """A random ID that identifies the command in `ReadOutput`."""
    words: tuple[str, ...]
    given: bytes
    """The command's standard input, which is never logged."""
    timeout_ms: int


class ReadOutput(msgspec.Struct, frozen=True, tag=True):
    """Fetch the next chunk of a finished command's output. Answered with Output."""

    id: int
    node: str
    key: int
    offset: int


class InspectNode(msgspec.Struct, frozen=True, tag="LookAround"):
    """A request to run a read-only health inspection on a cluster node.

    The client must be root or the user that runs the cluster daemons. Answered with Output.
    """

    id: int
    node: str
    topic: str = "surroundings"
    """Selects a program of `crmd.daemon.health_inspection_runner`. `crmd.secret_sync.messages` reserves one topic."""
    question: bytes = b""
    """The program's standard input."""


class ReadIncidents(msgspec.Struct, frozen=True, tag=True):
    """Read a member's incident records. Requires read access to the whole CIB.

    Answered with Output, which holds `crmd.incidents.storage.NodeIncidents` as zlib-compressed JSON.
    """

    id: int
    node: str
    since_ms: int


NodeTask = RunCommand | ReadOutput | InspectNode | ReadIncidents
"""A node task: a request that a member's I/O shell performs for a client on any node."""


class Login(msgspec.Struct, frozen=True, tag=True):
    """The login request that a remote administration client must send first. Answered with Done or Failed.

    If the client authenticates with a TLS certificate, `password` is empty and `user` is optional.
    """

    id: int
    user: str
    password: str
    program: str
    """The client's program name."""


class ActFor(msgspec.Struct, frozen=True, tag=True):
    """A request to switch this connection to the identity of an authenticated remote user. Requires root or hacluster.
    Answered with Done.

    Later requests run with that user's permissions. They must name their node explicitly, because the local node is no
    longer the default.
    """

    id: int
    user: str
    program: str
    """The remote client's program name, which the CIB records as the origin of a change."""
    address: str = ""
    """The remote client's network address, for the log."""
    is_limited: bool = False
    """Whether ACLs apply to the user's account even without `enable-acl`."""


class FromBundle(msgspec.Struct, frozen=True, tag=True):
    """Declare that the following requests on this connection come from a bundle's container. There is no reply."""

    id: int
    node: str
    """The name of the bundle node."""


ClientRequest = (
    QueryCib
    | QueryNode
    | ApplyCib
    | TryWrites
    | Subscribe
    | AskClusterState
    | WaitIdle
    | CleanupResource
    | ReloadResource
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
    | NodeTask
)


class CibContent(msgspec.Struct, frozen=True, tag=True, omit_defaults=True):
    """The XML result of a query. Multiple XPath matches are wrapped in <xpath-query>."""

    id: int
    xml: bytes
    part: Part | None = None
    """Additional information for subscribers whose ACLs may hide parts of the CIB."""


class CibApplied(msgspec.Struct, frozen=True, tag=True):
    """Answer to ApplyCib: the change was applied.

    `kept_on` is the number of nodes that have written the change to disk, and `members` is the total number of members.
    `kept_on` is 0 for a change to the status section, which is never written to disk.
    """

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
    """Notifies a subscriber of a CIB change, with the patch as XML in `diff` format 2.

    The patch is empty if the whole CIB was replaced.
    """

    id: int
    patch: bytes
    version: tuple[int, int, int]


class ClusterState(msgspec.Struct, frozen=True, tag=True):
    """The cluster state, such as membership, quorum and DC, as this node's controller reports it to clients."""

    id: int
    node: str
    dc: str
    """The DC's name, or empty while there is no DC."""
    fsa_state: str
    """The controller's state, such as S_IDLE, S_TRANSITION_ENGINE or S_NOT_DC."""
    view: int
    """The membership number, or 0 if this node is not a member."""
    members: tuple[str, ...]
    quorate: bool
    quorum_basis: str
    config_writes: bool
    cib_version: tuple[int, int, int]
    advice: tuple[str, ...] = ()
    """Notices about configuration risks and about what the cluster is waiting for."""
    idle: bool = False
    """Whether the DC is idle, according to its last status."""
    all_know: tuple[str, ...] = ()
    """`crmd.peer_messages.ABILITIES` once every member has answered the DC's join offer, and empty until then."""
    node_ids: tuple[tuple[str, int], ...] = ()
    """The name and Corosync ID of each node. Empty unless Corosync is the cluster stack."""
    topics: tuple[Topic, ...] = ()
    """The topic of each entry of `advice`."""

    @property
    def has_joined(self) -> bool:
        """Whether this node has completed the join, in which the members agree on a CIB."""
        return self.fsa_state in ("S_NOT_DC", "S_POLICY_ENGINE", "S_TRANSITION_ENGINE", "S_IDLE")

    @property
    def all_joined(self) -> bool:
        """Whether this node has a DC, and every member has answered the DC's join offer."""
        return bool(self.all_know)


class Done(msgspec.Struct, frozen=True, tag=True):
    """The request succeeded."""

    id: int
    text: str = ""
    changed: bool = True
    """False if the requested state already existed."""


class Failed(msgspec.Struct, frozen=True, tag=True):
    """The request was rejected or failed. `rc` is a Pacemaker exit code, as listed by crm_error."""

    id: int
    rc: int
    text: str
    details: tuple[str, ...] = ()
    cause: str = ""
    """Why a `Fence` failed (`FencingDone.cause`). `rc` cannot express this, because clients take 105 for a lost DC."""


class PrivateValues(msgspec.Struct, frozen=True, tag=True):
    """Answer to QueryPrivate: the node, name and value of each private attribute that the user may read."""

    id: int
    values: tuple[tuple[str, str, str], ...]
    waiting: tuple[tuple[str, str, str], ...] = ()
    """The node, name and value of dampened attributes that have not been written to the CIB yet."""
    deleted: tuple[tuple[str, str], ...] = ()
    """The node and name of recently deleted private and transient attributes."""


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
    """The Unix time of completion, or 0 while the operation is pending."""
    reason: str = ""
    asked_at: int = 0
    """The Unix time of the request, or 0 if unknown."""
    why: str = ""
    """The cluster's reason for the fencing, if known."""
    cancelled: bool = False
    """Whether the state is `failed` only because the fencing was no longer needed."""

    @classmethod
    def of(cls, record: KeptRecord) -> FenceRecord:
        """Convert the fencer's internal record to the client format."""
        return msgspec.convert(record, cls, from_attributes=True)


class FenceRecords(msgspec.Struct, frozen=True, tag=True):
    """Answer to FenceHistory: the fencing operations, newest first."""

    id: int
    records: tuple[FenceRecord, ...]
    fenced_until: int = 0
    """For a single target, the local Unix time up to which its failures are known to be resolved by fencing."""


class FencingChecked(msgspec.Struct, frozen=True, tag=True):
    """Answer to CheckFencing: the result for each device, and for each node that the device can fence."""

    id: int
    node: str
    answers: tuple[DeviceAnswer, ...]
    checked_at: int
    """The Unix time of the test, or 0 if none has run since the member's controller started."""


class DevicesQueried(msgspec.Struct, frozen=True, tag=True):
    """Answer to QueryDevices: the devices or nodes that were found, and the errors of the agents."""

    id: int
    names: tuple[str, ...]
    problems: tuple[str, ...]


class NodeFiles(msgspec.Struct, frozen=True):
    """The result of changing ha.cf or authkeys on one member."""

    node: str
    taken: ReloadResult


class FilesChanged(msgspec.Struct, frozen=True, tag=True):
    """Answer to ChangeFiles: the result of changing ha.cf or authkeys on each member.

    A member can still fail after the dry run, for example if its disk is full.
    """

    id: int
    members: tuple[NodeFiles, ...]
    off: tuple[str, ...]
    """The configured nodes that are offline, and whose files were therefore not changed."""

    @property
    def problems(self) -> tuple[str, ...]:
        """The errors of the members that failed, each prefixed with the node name."""
        return tuple(f"{one.node}: {text}" for one in self.members if not one.taken.ok for text in one.taken.problems)


class Divergence(msgspec.Struct, frozen=True):
    """A conflicting copy of the CIB that was saved after a network partition."""

    path: str
    version: tuple[int, int, int]
    digest: str
    reason: str
    kept_at: int
    is_empty: bool = False
    """Whether it holds only what a DC writes by itself, so that no change was lost."""
    edit: str = ""
    """For an edit of cib.xml on a running node: `pending`, or `closed` once it is applied or discarded."""


class Divergences(msgspec.Struct, frozen=True, tag=True):
    """Answer to ListDivergences: the saved conflicting copies of the CIB."""

    id: int
    kept: tuple[Divergence, ...]


class Metadata(msgspec.Struct, frozen=True, tag=True):
    """Answer to ReadMetadata: the agent's meta-data XML."""

    id: int
    xml: bytes


class Messaging(msgspec.Struct, frozen=True, tag=True):
    """Answer to AskMessaging: the status of the cluster stack."""

    id: int
    status: Status


class Disks(msgspec.Struct, frozen=True, tag=True):
    """Answer to AskDisks: the SBD and DRBD status. A field is None if its program is not installed."""

    id: int
    sbd: dict[str, dict[str, int]] | None = None
    """The timeouts on each SBD disk, in seconds. The entry of an unreadable disk is empty."""
    drbd: bytes | None = None
    """The output of `drbdsetup status --json`, or empty if the command failed."""
    split_brains: tuple[str, ...] = ()
    """The DRBD volumes in split brain, each as RESOURCE-VOLUME."""


class Outline(msgspec.Struct, frozen=True, tag=True):
    """Answer to AskOutline: the summary of a large cluster.

    If the summary is unchanged or the cluster is small, only its version identifier, `stamp`, is set.
    """

    id: int
    stamp: str
    """The summary's version.

    Empty if the cluster is small enough to read in full, or its services are not known yet.
    """
    xml: bytes = b""
    """The abridged CIB from `Document.to_outline_bytes`."""
    services: bytes = b""
    """The latest service states (`pengine.explain.availability_types.Service`), encoded as MessagePack."""
    state: str = ""
    """The CIB version from which `services` was computed."""
    with_resources: bool = False
    """Whether `xml` has the whole configuration, as `AskOutline.with_resources` requested."""


class Output(msgspec.Struct, frozen=True, tag=True):
    """The exit code and output of a command, inspection or query that ran on a member."""

    id: int
    code: int
    out: bytes
    err: bytes = b""
    more: bool = False
    """Whether more output can be fetched with `ReadOutput`."""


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
