"""What heartbeat and crmd tell each other over the heartbeat socket (after `ipc.supervision.Attach`)."""

from collections.abc import Iterable
from typing import Literal

import msgspec

from heartbeat.file_changes import FilesTaken, NarrowPath, RefusedSender, TakeFiles
from ipc.supervision import Attach, SupervisorToChild
from ipc.units import Milliseconds

Engine = Literal["heartbeat", "corosync"]
"""What is below the views: datagrams of our own, or a Corosync that runs beside this process."""

QuorumBasis = Literal["majority", "two_node", "alone", "votequorum", "none"]
"""Why a view is quorate: a majority of all votes; half of two votes, kept because this node was in a quorate view
with the other since it started; a node that started alone, after initdead; Corosync's word for fewer than a majority
of more than two nodes; or not at all."""

PeerState = Literal["up", "restarting", "emptying", "gone"]
"""What a node says of its crmd: it runs; it died and is started again; it counts as gone, and what runs here is being
stopped, because nothing fences; it counts as gone."""

Deaf = tuple[str, str]
"""A node, and one that it does not hear."""


class Member(msgspec.Struct, frozen=True, order=True, gc=False, cache_hash=True):
    """One life of a node's messaging layer: a restart, or a pause longer than deadtime, makes a new generation."""

    name: str
    generation: int


class View(msgspec.Struct, frozen=True):
    """An agreed membership. Numbers only grow, over cold starts too; members are sorted by name."""

    number: int
    coordinator: str
    members: tuple[Member, ...]

    @property
    def names(self) -> tuple[str, ...]:
        """The members' names, sorted."""
        return tuple(member.name for member in self.members)


class Quorum(msgspec.Struct, frozen=True):
    """What the votes of the view are worth."""

    quorate: bool
    basis: QuorumBasis
    votes: int
    expected: int
    config_writes: bool
    """Whether configuration may be written without force."""
    undisputed: bool = False
    """An arbiter has given its vote to this one of two nodes: the other one has no quorum."""
    why: str = ""
    """Without quorum: what is waited for and what a person can do, where there is more to say than the votes."""
    by_device: bool = False
    """A quorum device has chosen this partition, which is not a majority of the nodes. No other one has quorum."""
    history_since: int = 0
    """`config_writes` applies only to a CIB that a DC has confirmed in this view or a later one. An older CIB may
    lack a change that the other half of the nodes has acknowledged."""

    def allows_writes(self, confirmed_in: int) -> bool:
        """Return whether a CIB that was last confirmed in the given view may be changed without force."""
        return self.config_writes and confirmed_in >= self.history_since


NO_QUORUM = Quorum(quorate=False, basis="none", votes=0, expected=0, config_writes=False)


class ClusterSettings(msgspec.Struct, frozen=True):
    """What the controller has to know of the messaging layer's times, and how much it is to log."""

    deadtime_ms: int
    """A node that was silent for so long is lost."""
    crmd_restart_bound_ms: int = 5000
    """A crmd that died and has not come back in this time is gone."""
    stop_grace_ms: int = 0
    """Without fencing: how long what a lost node ran is left alone after deadtime, so that it can be stopped there."""
    arbiter: str = ""
    """The third machine that decides between two nodes; empty: there is none."""
    debug: int = 0
    """0: notices and worse; 1: what happens; 2: everything."""
    engine: Engine = "heartbeat"
    node_ids: tuple[tuple[str, int], ...] = ()
    """Each node's name with its id in Corosync's list; empty on the other engine."""


# heartbeat -> crmd


class Welcome(msgspec.Struct, frozen=True, tag=True):
    """First message after Attach: who we are and where things stand."""

    node: str
    generation: int
    nodes: tuple[str, ...]
    """The nodes that have a vote: those that were committed last, else those that are configured."""
    settings: ClusterSettings
    view: View | None
    quorum: Quorum
    peers: tuple[tuple[str, PeerState], ...]
    """State of the peers' crmd, as far as known."""
    down: tuple[str, ...] = ()
    """Nodes outside the view that are known to run nothing: they said goodbye, or an earlier crmd said KnownDown."""
    emptying: tuple[str, ...] = ()
    """As NodesEmptying says it."""
    takes_files: bool = False
    """TakeFiles is understood."""
    lost: tuple[str, ...] = ()
    """Nodes outside the view of which nobody knows what they run."""
    lost_at: Milliseconds = Milliseconds(0)
    """When the last of them was lost."""
    stop_failed: tuple[str, ...] = ()
    """Lost nodes that reported that they could not stop all their resources."""


class ViewInstalled(msgspec.Struct, frozen=True, tag=True):
    """A new view holds from now on. `left` said goodbye in good order, `lost` did not."""

    view: View
    quorum: Quorum
    left: tuple[str, ...]
    lost: tuple[str, ...]
    detected_at: Milliseconds
    """When this node's detector expired for the first of `lost` (0: none lost)."""
    deaf: tuple[Deaf, ...] = ()
    """Of those that are lost although this node still hears them: who did not hear whom."""


def unheard(node: str, deaf: Iterable[Deaf]) -> str:
    """Why a node was lost that others heard to the end: `n3 did not hear n1`. Empty: nothing of that kind is known."""
    speakers: dict[str, set[str]] = {}
    for listener, speaker in deaf:
        if node in (listener, speaker):
            speakers.setdefault(listener, set()).add(speaker)
    return ", ".join(f"{name} did not hear {' and '.join(sorted(speakers[name]))}" for name in sorted(speakers))


class ViewLost(msgspec.Struct, frozen=True, tag=True):
    """This node is in no view (it was paused, or is coming up again): order nothing, send nothing."""

    reason: str


class QuorumChanged(msgspec.Struct, frozen=True, tag=True):
    """Same view, other quorum (initdead passed for a node that started alone, or the node list changed)."""

    quorum: Quorum


class Delivered(msgspec.Struct, frozen=True, tag=True):
    """A message of another member's crmd, in that member's order, within the view it was sent in."""

    sender: Member
    view: int
    payload: bytes


class PeerProcess(msgspec.Struct, frozen=True, tag=True):
    """The state of a view member's crmd changed."""

    node: str
    state: PeerState


class SettingsChanged(msgspec.Struct, frozen=True, tag=True):
    """The node goes on with other times."""

    settings: ClusterSettings


class LongPause(msgspec.Struct, frozen=True, tag=True):
    """The messaging layer stood still for more than half of deadtime. `text` says so to people."""

    text: str


class NodesEmptying(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """The nodes whose messaging process died while what they ran is still being stopped; said at each change.

    Where nothing fences, nothing is to be started before this is empty. It is said before the view without them, and
    never for longer than they are heard to say it.
    """

    nodes: tuple[str, ...]
    stop_failed: tuple[str, ...] = ()
    """Lost nodes that reported that they could not stop all their resources."""


class SelfReset(msgspec.Struct, frozen=True):
    """The promise of one life: it resets itself when it may have been given up."""

    name: str
    generation: int
    after_ms: int
    """The time of its watchdog. Twice as long after a majority went on without it, it is down for certain."""


class SelfResets(msgspec.Struct, frozen=True, tag=True):
    """The promises of all nodes that are or were in this node's view; said at each change."""

    nodes: tuple[SelfReset, ...]


class StopRequested(msgspec.Struct, frozen=True, tag=True):
    """Somebody asked this node to stop: move resources away, then answer with StopReady."""

    reason: str


HeartbeatToController = (
    Welcome
    | ViewInstalled
    | ViewLost
    | QuorumChanged
    | Delivered
    | PeerProcess
    | NodesEmptying
    | SelfResets
    | SettingsChanged
    | LongPause
    | StopRequested
    | FilesTaken
    | SupervisorToChild
)

# crmd -> heartbeat


class Transmit(msgspec.Struct, frozen=True, tag=True):
    """Send to these members of view `view` (empty: every other member). Dropped when that view is over."""

    to: tuple[str, ...]
    view: int
    payload: bytes


class StopReady(msgspec.Struct, frozen=True, tag=True):
    """Nothing that the cluster manages runs here any more: say goodbye to the peers and stop."""

    leave: tuple[str, ...] = ()
    """Resources that are not managed and go on; the other nodes have it on disk that they run here."""
    view: int = 0
    """The number of the view whose members have it."""
    awaited: tuple[str, ...] = ()
    """Guests that may still migrate here, which a hypervisor does without any cluster software."""


class StopWaits(msgspec.Struct, frozen=True, tag=True):
    """What a node that is to stop waits for, and what follows when it takes too long: for who asked it to stop."""

    text: str


class StillHere(msgspec.Struct, frozen=True, tag=True):
    """Said every second by a controller whose event loop turns; one that stops saying it hangs, and is replaced."""

    fencing: bool = True
    """Whether the cluster fences. Where it does not, nobody but the node itself makes sure that nothing runs on it."""
    self_resets: bool = False
    """Whether the cluster counts on nodes that reset themselves by their watchdog (fencing-watchdog-timeout)."""
    dc: str = ""
    """The node that decides for the cluster; empty: none that this one knows."""


class NodeList(msgspec.Struct, frozen=True, tag=True):
    """The committed list of nodes with a vote; heartbeat keeps it on disk and counts by it."""

    nodes: tuple[str, ...]


class KnownDown(msgspec.Struct, frozen=True, tag=True):
    """A node was fenced in this life (0: of a life before this crmd's). Heartbeat remembers it for a crmd to come.

    The status part of the CIB lives in the controllers alone. Where the only one of a view dies, it would be forgotten
    that the other node is down, and it would be fenced again, perhaps while it starts.
    """

    name: str
    generation: int


class Reset(msgspec.Struct, frozen=True, tag=True):
    """This node must not go on (a stop failed after quorum was lost and a watchdog is armed): reboot it now."""

    reason: str


ControllerToHeartbeat = Attach | Transmit | StopReady | StopWaits | StillHere | NodeList | KnownDown | Reset | TakeFiles

# tools -> heartbeat


class StatusQuery(msgspec.Struct, frozen=True, tag=True):
    """`heartbeat status`."""


class StopNode(msgspec.Struct, frozen=True, tag=True):
    """`heartbeat stop`: leave in good order; answered by Stopped and the end of the connection."""

    reason: str
    within_ms: int = 0
    """The machine goes down after so long, whatever the node has done by then; 0: it stays on."""


class Stopped(msgspec.Struct, frozen=True, tag=True):
    """Said last to who asked the node to stop."""

    left_running: tuple[str, ...]
    """Resources that are not managed, and go on."""


class LinkStatus(msgspec.Struct, frozen=True):
    """One configured link as this node sees it."""

    name: str
    peers_heard: tuple[str, ...]
    narrow: tuple[NarrowPath, ...] = ()
    addresses: tuple[tuple[str, str], ...] = ()
    """Of nodes, this one too, the address that each had there last; empty where Corosync is the engine."""


class Status(msgspec.Struct, frozen=True, tag=True):
    """Answer to StatusQuery."""

    node: str
    pid: int
    generation: int
    state: str
    view: View | None
    quorum: Quorum
    links: tuple[LinkStatus, ...]
    processes: tuple[tuple[str, str], ...]
    dc: str = ""
    """The node that decides for the cluster, as the controller said last; empty: there is none."""
    refused: tuple[RefusedSender, ...] = ()
    """Whose packets were not accepted just now."""
    commands: Literal["", "on", "off", "unencrypted"] = ""
    """Whether commands may go over this node's links; empty: its version does not know of them."""
    only_ipv4: tuple[str, ...] = ()
    """The nodes whose version knew nothing else when they were heard last."""
    engine: Engine = "heartbeat"
    node_ids: tuple[tuple[str, int], ...] = ()
    """As in ClusterSettings."""
    deadtime_ms: int = 0
    """0: its version does not say."""
    is_arbiter_silent: bool = False
    """Whether an arbiter is configured and does not answer."""


def why_no_commands(status: Status | None) -> str:
    """Why no command goes over the links of a node; empty: they do. None: its messaging layer does not answer."""
    return {
        "on": "",
        "off": "ha.cf has 'remote-commands off'",
        "unencrypted": "the nodes' messages are not encrypted ('crm cluster rotate-key' changes that)",
        "": "its messaging layer is of an earlier version, or does not answer",
    }[status.commands if status is not None else ""]
