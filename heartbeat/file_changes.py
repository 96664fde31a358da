"""Changes of what the messaging layer is configured with, as values: nodes, their addresses, keys and times.

They say nothing of how the files look, and a key travels in them locked (`heartbeat.crypto.key_box`).
"""

from typing import Literal

import msgspec

from ipc.problems import Severity


class AddNode(msgspec.Struct, frozen=True, tag=True):
    """A node may come. `addresses` are pairs of a device and the node's address there, for links to single peers.

    A machine that has another name for the device finds it by the addresses that it knows there.
    """

    node: str
    addresses: tuple[tuple[str, str], ...] = ()


class RemoveNode(msgspec.Struct, frozen=True, tag=True):
    """A node does not come any more."""

    node: str
    ends: bool = False
    """The node itself, which still runs, stops for good."""
    addresses: tuple[str, ...] = ()
    """Known to be its own, besides those where it was heard: links to single peers do not go there any more."""


class MoveAddress(msgspec.Struct, frozen=True, tag=True):
    """A node has another address than before on one of the links to single peers."""

    old: str
    new: str


class KeyBox(msgspec.Struct, frozen=True):
    """A key for one node, which nobody else can read."""

    node: str
    content: bytes


class AddKey(msgspec.Struct, frozen=True, tag=True):
    """Open what is sealed with this key, too; a key of aes256-gcm."""

    number: int
    boxes: tuple[KeyBox, ...]


class SealWith(msgspec.Struct, frozen=True, tag=True):
    """Seal with this key from now on."""

    number: int


class DropKeys(msgspec.Struct, frozen=True, tag=True):
    """Forget all keys but this one, with which everybody seals."""

    but: int


class SetTimes(msgspec.Struct, frozen=True, tag=True):
    """Go on with these at once. Only for members that tell `NodeNow.times`."""

    keepalive_ms: int
    deadtime_ms: int


class MeasureTimes(msgspec.Struct, frozen=True, tag=True):
    """Keep the longest pause and round trip of each day, or forget them. Only for members that tell `NodeNow.times`."""

    on: bool


class PutRingFiles(msgspec.Struct, frozen=True, tag=True):
    """Replace corosync.conf, which is the same on all nodes. Only where Corosync is the engine; it is not told yet.

    There this does what AddNode, RemoveNode, MoveAddress and SetTimes do to ha.cf.
    """

    conf: bytes
    replaces: bytes
    """The mark of the file of which it was made: a node with another one refuses."""
    boxes: tuple[KeyBox, ...] = ()
    """A new key for Corosync."""
    leaving: int = 0
    """The id of a node that it no longer lists: Corosync is told once that one is out of the ring."""


FileChange = AddNode | RemoveNode | MoveAddress | AddKey | SealWith | DropKeys | SetTimes | MeasureTimes | PutRingFiles


class MeasuredDay(msgspec.Struct):
    """The worst that one node has met."""

    day: int
    """Since the epoch, by UTC."""
    measured_ms: int = 0
    pause_ms: int = 0
    """The longest time in which its messaging layer may not have run."""
    pause_at: int = 0
    """In seconds since the epoch."""
    round_trip_us: int = 0
    peer: str = ""
    """To whom that was."""


class TimesNow(msgspec.Struct, frozen=True):
    """The times that a node works with, and what it has measured."""

    keepalive_ms: int
    deadtime_ms: int
    days: tuple[MeasuredDay, ...] | None
    """Oldest first; None: it does not measure."""


class KeyShown(msgspec.Struct, frozen=True):
    """A key without its secret; two with one mark are the same."""

    number: int
    method: str
    mark: bytes


class Keys(msgspec.Struct, frozen=True):
    """The keys that a node has."""

    sealing: int
    keys: tuple[KeyShown, ...]
    lock: bytes
    """With this a key can be locked so that this node alone opens it."""


class NarrowPath(msgspec.Struct, frozen=True, array_like=True):
    """The way to or from a peer, on which large packets are lost. Sizes are with all headers, as an MTU is."""

    peer: str
    lost: int
    passes: int
    """The largest that was tried and got through."""


class LinkNow(msgspec.Struct, frozen=True):
    """A link at this moment."""

    name: str
    address: str
    """This node's."""
    heard: tuple[str, ...]
    """Who was heard there within deadtime."""
    connected: tuple[str, ...]
    """With whom a stream runs beside it."""
    named: tuple[str, ...] = ()
    """The others' addresses that ha.cf has for it; none where a link reaches all at once."""
    narrow: tuple[NarrowPath, ...] = ()


class RefusedSender(msgspec.Struct, frozen=True):
    """A sender of packets that are not accepted: a node with another key, or none of this cluster."""

    address: str
    reason: str


class Death(msgspec.Struct, frozen=True):
    """The last time that a daemon ended although nobody wanted it to; another one was started."""

    process: str
    how: str
    at: int
    """In seconds since the epoch."""


DeviceState = Literal["", "stopped", "withholds", "votes"]
"""Of a quorum device: there is none; its daemon does not run on the node; it gives this node no vote; it does."""


class RingNow(msgspec.Struct, frozen=True):
    """What a node's Corosync goes by, and its files."""

    trouble: str = ""
    """Why not all of this is known."""
    conf: bytes = b""
    """The same for files that say the same."""
    key: bytes = b""
    """The same for the same key."""
    not_in_force: tuple[str, ...] = ()
    """The paths that the file has otherwise."""
    ring: tuple[str, ...] = ()
    """Where Corosync runs, with Pacekeeper or without."""
    is_encrypted: bool = True
    token_ms: int = 0
    """With what is added for each node beyond two."""
    consensus_ms: int = 0
    votes: int = 0
    needed: int = 0
    device: DeviceState = ""
    startup_options: tuple[str, ...] = ()
    """The enabled votequorum options that only a restart of Corosync disables."""


class WatchdogNow(msgspec.Struct, frozen=True):
    """The state of a node's watchdog, for health checks and for commands that change timeouts."""

    timeout_ms: int
    """0 if no watchdog is armed that is certain to reset the node."""
    needed_ms: int
    """The shortest timeout with which the node can promise its reset."""
    longest_ms: int
    """The longest timeout that the node can switch to now. 0 if no limit is known."""
    is_wanted: bool
    """`fencing-watchdog-timeout` is set, and the cluster has enough nodes for it."""
    is_promised: bool


class Stall(msgspec.Struct, frozen=True):
    """A period of more than half the deadtime in which a node's messaging layer did not run."""

    at: int
    """When it ended, in seconds since the epoch."""
    duration_ms: int


class NodeNow(msgspec.Struct, frozen=True):
    """What the nodes have to have in common, and how they see each other."""

    version: str
    clock_ms: int
    """Since the epoch."""
    nodes: tuple[str, ...]
    """Those of ha.cf."""
    links: tuple[LinkNow, ...]
    """Those of IPv4: earlier versions can't read other addresses."""
    disk: str = ""
    """Why nothing can be kept where the node has its state; empty: it can."""
    refused: tuple[RefusedSender, ...] = ()
    """Just now."""
    deaths: tuple[Death, ...] = ()
    """Of its daemons, since heartbeat was started."""
    ipv6_links: tuple[LinkNow, ...] | None = None
    """None: its version knows only IPv4, or that of a node which passed this on."""
    times: TimesNow | None = None
    """None: its version can neither measure nor change them, or that of a node which passed this on."""
    ring: RingNow | None = None
    """None: Corosync is not its engine."""
    watchdog: WatchdogNow | None = None
    """None: the node, or a node that relayed this, runs an older version."""
    stalls: tuple[Stall, ...] = ()
    """The stalls since heartbeat started that no later one has exceeded, the longest first."""
    lost_after_ms: int = 0
    """The length of a stall after which the node is declared lost. 0 for an older version."""

    @property
    def all_links(self) -> tuple[LinkNow, ...]:
        """Of both families."""
        return (*self.links, *(self.ipv6_links or ()))


class Setting(msgspec.Struct, frozen=True):
    """A directive of ha.cf that has to be alike on all nodes (`heartbeat.config.alike`), with this node's values."""

    name: str
    in_force: str
    in_file: str


class TakeFiles(msgspec.Struct, frozen=True, tag=True):
    """Make a change in this node's files, if one is given, and take them as they are then."""

    number: int = 0
    change: FileChange | None = None
    trial: bool = False
    """Only say what would come of it."""
    force: bool = False
    """Reload this node even if that costs membership or quorum."""


class FilesTaken(msgspec.Struct, frozen=True, tag=True):
    """Answer to TakeFiles."""

    number: int
    ok: bool
    """False: the files have errors, or the change can't be made, and nothing is other than it was."""
    changes: tuple[str, ...] = ()
    """What is other than before."""
    later: tuple[str, ...] = ()
    """What of the files counts from the next start of the node."""
    problems: tuple[str, ...] = ()
    keys: Keys | None = None
    now: NodeNow | None = None
    """Told on a trial."""
    settings: tuple[Setting, ...] = ()
    """Told on a trial, by versions that know of it."""
    keys_in_force: Keys | None = None
    """On a trial: the keys that the node uses now. `keys` are those in its file."""
    restart_risks: tuple[str, ...] = ()
    """On a trial: why a restart with these files would cost the node its links or its fencing."""
    severities: tuple[Severity, ...] = ()
    """The severity of each line in `problems`. Empty from an older version, or if no file check produced the lines."""

    @property
    def running_keys(self) -> Keys | None:
        """Return the keys that the node uses now. For an earlier version they are known only if no file has changed."""
        return self.keys_in_force or (None if self.changes else self.keys)
