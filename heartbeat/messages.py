"""The messages that the heartbeat daemon exchanges with the controller and with tools over its Unix socket."""

from collections.abc import Iterable
from typing import Literal

import msgspec

from heartbeat.file_changes import NarrowPath, RefusedSender, ReloadResult, TakeFiles, WaitingLink
from heartbeat.lease_terms import Lease, LeaseRequest
from ipc.supervision import Attach, SupervisorToChild
from ipc.time_units import Milliseconds

Engine = Literal["heartbeat", "corosync"]
"""The cluster stack: the native stack or Corosync."""
STACK_NAMES: dict[Engine, str] = {"heartbeat": "the native stack", "corosync": "Corosync"}
"""The name of each stack in a sentence."""

QuorumBasis = Literal["majority", "two_node", "alone", "votequorum", "none"]
"""The reason why a view has quorum.

- majority: it has more than half of all votes.
- two_node: it has one of two votes, and this node has shared a quorate view with its peer since it started.
- alone: one of two nodes started alone and waited for initdead.
- votequorum: Corosync granted quorum without a majority, in a cluster of more than two nodes.
- none: the view has no quorum.
"""

PeerState = Literal["up", "restarting", "emptying", "gone"]
"""The state of a node's controller: running, restarting, failed and draining the node, or failed.

A node drains only if fencing is disabled.
"""

BarredDevice = tuple[str, str, int]
"""A fence device that must not be used for a target: the device, the target and a checksum of its parameters."""

Deaf = tuple[str, str]
"""A (receiver, sender) pair in which the receiver gets no heartbeats from the sender."""


class Member(msgspec.Struct, frozen=True, order=True, gc=False, cache_hash=True):
    """One run (incarnation) of a node, identified by the node's name and a generation number.

    A restart or a long pause of the heartbeat daemon increases the generation.
    """

    name: str
    generation: int


class View(msgspec.Struct, frozen=True):
    """An agreed membership. View numbers always increase, even across restarts. Members are sorted by name."""

    number: int
    coordinator: str
    members: tuple[Member, ...]

    @property
    def names(self) -> tuple[str, ...]:
        """The members' names, sorted."""
        return tuple(member.name for member in self.members)


class Quorum(msgspec.Struct, frozen=True):
    """The quorum state of a cluster membership."""

    quorate: bool
    basis: QuorumBasis
    votes: int
    expected: int
    config_writes: bool
    """Whether configuration may be written without force."""
    undisputed: bool = False
    """Whether a tiebreaker chose this partition, so that the other partition cannot have quorum."""
    why: str = ""
    """An explanation of the missing quorum and what to do about it, if the vote count is not the whole reason."""
    by_device: bool = False
    """A quorum device has chosen this partition, which is not a majority of the nodes. No other one has quorum."""
    history_since: int = 0
    """`config_writes` applies only to a CIB that a DC has confirmed in this view or a later one. An older CIB may
    lack a change that the other half of the nodes has acknowledged."""

    def allows_writes(self, confirmed_in: int) -> bool:
        """Return whether this partition may change the configuration without --force.

        Besides quorum that permits writes, this needs a CIB that is known to be recent. `confirmed_in` is the number of
        the last membership in which a DC confirmed the CIB. If it is lower than `history_since`, the CIB may lack
        another partition's changes, and the result is False.
        """
        return self.config_writes and confirmed_in >= self.history_since


NO_QUORUM = Quorum(quorate=False, basis="none", votes=0, expected=0, config_writes=False)


class ClusterSettings(msgspec.Struct, frozen=True):
    """The ha.cf settings that the controller needs, such as timeouts and the log level."""

    deadtime_ms: int
    """The silence after which a node is declared lost."""
    crmd_restart_bound_ms: int = 5000
    """The time within which a crashed controller must restart before it is reported as gone."""
    stop_grace_ms: int = 0
    """Without fencing, the extra time after deadtime that a lost node gets to stop its resources."""
    arbiter: str = ""
    """The name of the two-node cluster's arbiter, or an empty string."""
    debug: int = 0
    """The log level: 0 for notices and above, 1 to add informational messages, 2 to add debug messages."""
    engine: Engine = "heartbeat"
    node_ids: tuple[tuple[str, int], ...] = ()
    """The (name, Corosync ID) pair of each node. Empty with the native stack."""
    initdead_ms: int = 0
    """How long after its start a node waits for the nodes that it has never seen."""
    waits_for_stops: bool = False
    """Whether a lost node also gets the stop timeouts of its resources, because ha.cf does not set `stop-grace`."""

    def stop_wait_ms(self, stop_ms: int) -> int:
        """Return how long after its loss a member has completed stops that need `stop_ms`.

        The member may detect the loss later than the other nodes do.
        """
        return max(self.stop_grace_ms, self.deadtime_ms) + stop_ms if stop_ms else 0


# heartbeat -> crmd


class Welcome(msgspec.Struct, frozen=True, tag=True):
    """The first message to a newly attached controller, with the node's identity and the complete membership state."""

    node: str
    generation: int
    nodes: tuple[str, ...]
    """The voters: the last committed list, or the configured nodes if none was committed."""
    settings: ClusterSettings
    view: View | None
    quorum: Quorum
    peers: tuple[tuple[str, PeerState], ...]
    """The last known state of each peer's controller."""
    down: tuple[str, ...] = ()
    """The nodes outside the view that run no resources, because they left cleanly or were reported by `KnownDown`."""
    emptying: tuple[str, ...] = ()
    """The nodes that are stopping their resources after a crash; see `NodesEmptying`."""
    takes_files: bool = False
    """Always True. A controller of release 1.2 sends `TakeFiles` only then."""
    lost: tuple[str, ...] = ()
    """The nodes outside the view that may still be running resources."""
    lost_at: Milliseconds = Milliseconds(0)
    """The time of the most recent loss of a node in `lost`."""
    stop_failed: tuple[str, ...] = ()
    """Lost nodes that reported that they could not stop all their resources."""
    lease: Lease | None = None
    """See `ViewInstalled.lease`."""
    barred: tuple[BarredDevice, ...] = ()
    """The last `StillHere.barred` of an earlier controller, even from before a reboot."""


class ViewInstalled(msgspec.Struct, frozen=True, tag=True):
    """A new cluster membership (view) is in effect. The nodes in `left` left cleanly, and those in `lost` did not."""

    view: View
    quorum: Quorum
    left: tuple[str, ...]
    lost: tuple[str, ...]
    detected_at: Milliseconds
    """The time at which the failure detector first reported a node in `lost`, or 0 if none was lost."""
    deaf: tuple[Deaf, ...] = ()
    """The failed (receiver, sender) paths that explain the loss of nodes that this node can still reach."""
    lease: Lease | None = None
    """The fencing lease, if the view lacks the other node of a pair and the two nodes have agreed on one."""
    heard_at: Milliseconds = Milliseconds(0)
    """The time of the last heartbeat from a silent node in `lost`, or 0 if that is unknown."""


def unheard(node: str, deaf: Iterable[Deaf]) -> str:
    """Describe which nodes stopped receiving heartbeats from a lost node, or the reverse, as in "a received no
    heartbeats from b".

    Return "" if no such failure is known.
    """
    speakers: dict[str, set[str]] = {}
    for listener, speaker in deaf:
        if node in (listener, speaker):
            speakers.setdefault(listener, set()).add(speaker)
    return ", ".join(
        f"{name} received no heartbeats from {' and '.join(sorted(speakers[name]))}" for name in sorted(speakers)
    )


class ViewLost(msgspec.Struct, frozen=True, tag=True):
    """This node is no longer a cluster member, for example after its daemon stalled.

    The controller must not act or send messages.
    """

    reason: str


class QuorumChanged(msgspec.Struct, frozen=True, tag=True):
    """Quorum changed without a membership change, for example because initdead expired or the node list changed."""

    quorum: Quorum


class Delivered(msgspec.Struct, frozen=True, tag=True):
    """A message from another member's controller.

    Messages arrive in the order in which they were sent, and only while the membership is the same as when they were
    sent.
    """

    sender: Member
    view: int
    payload: bytes


class PeerProcess(msgspec.Struct, frozen=True, tag=True):
    """The state of the crmd process on another cluster member has changed."""

    node: str
    state: PeerState


class SettingsChanged(msgspec.Struct, frozen=True, tag=True):
    """The node's timeouts or other cluster settings have changed."""

    settings: ClusterSettings


class LongPause(msgspec.Struct, frozen=True, tag=True):
    """The heartbeat daemon was paused for more than half of deadtime. `text` is the warning for the administrator."""

    text: str


class TcpUnavailable(msgspec.Struct, frozen=True, tag=True):
    """Lists the members that send heartbeats but have no TCP connection to this node. It is only displayed."""

    peers: tuple[str, ...] = ()
    ports: tuple[int, ...] = ()

    def describe(self, node: str) -> str:
        """Return the warning for the administrator. `node` is the local node."""
        return (
            f"{node} exchanges heartbeats with {', '.join(self.peers)} but has no TCP connection. "
            f"Open TCP port {' and '.join(map(str, self.ports))} in the firewalls of these nodes."
        )


class NodesEmptying(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """Tells the controller which nodes are still stopping their resources after their heartbeat daemon died.

    It is sent whenever the list changes. In a cluster without fencing, no resource may start until the list is empty. A
    node is added before it drops out of the membership, and is removed when it no longer reports that it is stopping
    resources.
    """

    nodes: tuple[str, ...]
    stop_failed: tuple[str, ...] = ()
    """Lost nodes that reported that they could not stop all their resources."""
    drained: tuple[str, ...] = ()
    """Lost nodes that reported that they have stopped all their resources."""


class MembersSilent(msgspec.Struct, frozen=True, tag=True):
    """Lists the members that have missed a few heartbeats. It is sent whenever the list changes."""

    members: tuple[Member, ...] = ()


class SelfReset(msgspec.Struct, frozen=True):
    """A node's guarantee that it will reboot itself by watchdog whenever its peers may have declared it lost.

    The guarantee covers only one run (incarnation) of the node.
    """

    name: str
    generation: int
    after_ms: int
    """The watchdog timeout. The node is certainly down twice this long after a majority continued without it."""


class SelfResets(msgspec.Struct, frozen=True, tag=True):
    """Tells the controller which current and former members guarantee to reset themselves by watchdog.

    Sent on every change.
    """

    nodes: tuple[SelfReset, ...]


class NodesAwaited(msgspec.Struct, frozen=True, tag=True):
    """Tells the controller, for display only, which nodes this starting node waits for until `initdead` expires."""

    nodes: tuple[str, ...] = ()
    initdead_ms: int = 0

    @property
    def text(self) -> str:
        """A description of the wait."""
        return f"waiting up to {self.initdead_ms / 1000:g} s (initdead) for {', '.join(self.nodes)} to start"


class StopRequested(msgspec.Struct, frozen=True, tag=True):
    """The node was asked to stop. The controller must move its resources away and then reply with `StopReady`."""

    reason: str


HeartbeatToController = (
    Welcome
    | ViewInstalled
    | ViewLost
    | QuorumChanged
    | Delivered
    | PeerProcess
    | NodesEmptying
    | NodesAwaited
    | MembersSilent
    | SelfResets
    | SettingsChanged
    | LongPause
    | TcpUnavailable
    | StopRequested
    | ReloadResult
    | SupervisorToChild
)

# crmd -> heartbeat


class Transmit(msgspec.Struct, frozen=True, tag=True):
    """Send a payload to the members in `to`, or to all other members if `to` is empty.

    The payload is dropped if the membership `view` is no longer current.
    """

    to: tuple[str, ...]
    view: int
    payload: bytes


class StopReady(msgspec.Struct, frozen=True, tag=True):
    """No managed resource runs on this node any more, so the daemon can leave the cluster and exit."""

    leave: tuple[str, ...] = ()
    """The unmanaged resources that keep running. The other nodes have recorded them on disk."""
    view: int = 0
    """The number of the view whose members have recorded the resources in `leave`."""
    awaited: tuple[str, ...] = ()
    """The guests that may still migrate here, since a hypervisor completes a migration without the cluster."""
    was_dc: bool = False
    """Whether this node directed its own shutdown, so that the members depend on its last messages."""


class StopWaits(msgspec.Struct, frozen=True, tag=True):
    """A progress message for `heartbeat stop` that explains why the shutdown is waiting and what happens on timeout."""

    text: str


class StillHere(msgspec.Struct, frozen=True, tag=True):
    """The controller's keepalive, sent every second. A controller that stops sending it is killed and restarted."""

    fencing: bool = True
    """Whether fencing is enabled. Without it, a failing node must stop its own resources."""
    self_resets: bool = False
    """Whether watchdog fencing is enabled (fencing-watchdog-timeout)."""
    dc: str = ""
    """The name of the DC, or an empty string if none is known."""
    down: tuple[str, ...] = ()
    """The absent nodes that the CIB records as fenced or cleanly stopped."""
    lease: LeaseRequest | None = None
    """The terms that this node requests for the fencing lease of a pair."""
    lease_released_in: int = 0
    """The current view number of a pair, or 0 while a job or a command of a fence race is pending."""
    barred: tuple[BarredDevice, ...] | None = None
    """The fencer's bars, which the daemon saves for the next controller. None until it has handled `Welcome`."""


class NodeList(msgspec.Struct, frozen=True, tag=True):
    """The list of voting nodes from the committed CIB, which the daemon stores on disk and uses to compute quorum."""

    nodes: tuple[str, ...]


class KnownDown(msgspec.Struct, frozen=True, tag=True):
    """A message from the controller that tells the heartbeat daemon that a node was fenced.

    The daemon keeps this fact for a restarted controller, because the CIB status exists only in the controllers'
    memory. Otherwise, a crash of a partition's only controller would get the node fenced again, possibly while it
    boots. `generation` identifies which run of the node was fenced; 0 means a run from before this controller started.
    """

    name: str
    generation: int


class MemberDown(msgspec.Struct, frozen=True, tag=True):
    """A silent member is switched off or fenced, so the daemon need not wait for deadtime.

    It is sent only in reply to `MembersSilent`, and so never to a daemon of release 1.2.
    """

    member: Member


class Reset(msgspec.Struct, frozen=True, tag=True):
    """Reboot this node immediately, for example because a stop failed after quorum was lost."""

    reason: str


ControllerMessage = Transmit | StopReady | StopWaits | StillHere | NodeList | KnownDown | MemberDown | Reset
"""The controller's messages to the messaging layer's core."""
ControllerToHeartbeat = Attach | ControllerMessage | TakeFiles

# tools -> heartbeat


class StatusQuery(msgspec.Struct, frozen=True, tag=True):
    """A request for the daemon's status, as sent by `heartbeat status`."""


class StopNode(msgspec.Struct, frozen=True, tag=True):
    """A request to leave the cluster cleanly. The daemon replies with `Stopped` and closes the connection."""

    reason: str
    within_ms: int = 0
    """The time until the machine shuts down regardless of progress, or 0 if it is not shutting down."""


class Stopped(msgspec.Struct, frozen=True, tag=True):
    """The daemon's final reply to a client that asked the node to stop."""

    left_running: tuple[str, ...]
    """The unmanaged resources that keep running."""


class LinkStatus(msgspec.Struct, frozen=True):
    """One configured link as this node sees it."""

    name: str
    peers_heard: tuple[str, ...]
    narrow: tuple[NarrowPath, ...] = ()
    addresses: tuple[tuple[str, str], ...] = ()
    """The last known address of each node on the link, including this node. Empty with Corosync."""


class Status(msgspec.Struct, frozen=True, tag=True):
    """The heartbeat daemon's membership, quorum, link and process status."""

    node: str
    pid: int
    generation: int
    state: str
    view: View | None
    quorum: Quorum
    links: tuple[LinkStatus, ...]
    processes: tuple[tuple[str, str], ...]
    dc: str = ""
    """The name of the DC as last reported by the controller, or an empty string."""
    refused: tuple[RefusedSender, ...] = ()
    """The senders whose packets were recently rejected."""
    commands: Literal["", "on", "off", "unencrypted"] = ""
    """Whether remote commands can use this node's links."""
    only_ipv4: tuple[str, ...] = ()
    """Always empty. It is part of the format of release 1.2."""
    engine: Engine = "heartbeat"
    node_ids: tuple[tuple[str, int], ...] = ()
    """The (name, Corosync ID) pair of each node. Empty with the native stack."""
    deadtime_ms: int = 0
    """The active deadtime."""
    is_arbiter_silent: bool = False
    """Whether an arbiter is configured and does not answer."""
    waiting_links: tuple[WaitingLink, ...] = ()


def why_no_commands(status: Status | None) -> str:
    """Return the reason why commands cannot be sent to other nodes over the cluster's own links, or "" if they can.

    Pass None as `status` if the heartbeat daemon did not respond.
    """
    return {
        "on": "",
        "off": "ha.cf has 'remote-commands off'",
        "unencrypted": "the nodes' messages are not encrypted (run 'crm cluster rotate-key' to enable encryption)",
        "": "the node's heartbeat daemon does not respond",
    }[status.commands if status is not None else ""]
