"""Messages that change a node's configured peers, addresses, keys and timeouts, and that report its state.

They are independent of the file syntax. New keys are encrypted for each recipient (`heartbeat.crypto.key_wrapping`).
"""

from typing import Literal

import msgspec

from ipc.text.config_file_errors import Severity


class BadBox(ValueError):
    """An encrypted key cannot be decrypted with this daemon's private key."""


class AddNode(msgspec.Struct, frozen=True, tag=True):
    """A request to add a node to ha.cf.

    `addresses` holds the new node's (interface, address) pair for each unicast link. A member whose interfaces are
    named differently uses the link whose existing addresses are closest to the new address.
    """

    node: str
    addresses: tuple[tuple[str, str], ...] = ()


class RemoveNode(msgspec.Struct, frozen=True, tag=True):
    """Remove a node from ha.cf."""

    node: str
    ends: bool = False
    """Whether the removed node is still running and must stop permanently."""
    addresses: tuple[str, ...] = ()
    """Addresses to remove from the unicast links, in addition to those from which the node's packets arrived."""


class MoveAddress(msgspec.Struct, frozen=True, tag=True):
    """Change a node's address on a unicast link."""

    old: str
    new: str


class KeyBox(msgspec.Struct, frozen=True):
    """A new cluster key, encrypted so that only `node` can read it."""

    node: str
    content: bytes


class AddKey(msgspec.Struct, frozen=True, tag=True):
    """Add an aes256-gcm key to authkeys, so that the node accepts messages that use it."""

    number: int
    boxes: tuple[KeyBox, ...]


class SealWith(msgspec.Struct, frozen=True, tag=True):
    """A request to make an existing key in authkeys the active one, which authenticates outgoing messages."""

    number: int


class DropKeys(msgspec.Struct, frozen=True, tag=True):
    """A request to remove all keys from authkeys except one.

    The field `but` is the number of the key to keep. It must already be the active key on all nodes.
    """

    but: int


class SetTimes(msgspec.Struct, frozen=True, tag=True):
    """A request to apply a new keepalive and deadtime immediately."""

    keepalive_ms: int
    deadtime_ms: int


class MeasureTimes(msgspec.Struct, frozen=True, tag=True):
    """A request to enable or disable latency measurements."""

    on: bool


class PutRingFiles(msgspec.Struct, frozen=True, tag=True):
    """A request to replace corosync.conf, without reloading Corosync.

    Clusters on Corosync use it instead of the requests that edit ha.cf (AddNode, RemoveNode, MoveAddress and SetTimes).
    """

    conf: bytes
    replaces: bytes
    """The digest of the file on which the change is based. A node with a different file rejects the change."""
    boxes: tuple[KeyBox, ...] = ()
    """A new key for Corosync."""
    leaving: int = 0
    """The ID of a node that the change removes. Corosync is reloaded once that node has left the ring."""


FileChange = AddNode | RemoveNode | MoveAddress | AddKey | SealWith | DropKeys | SetTimes | MeasureTimes | PutRingFiles


class MeasuredDay(msgspec.Struct):
    """The longest pause and round-trip time that a node measured on one day."""

    day: int
    """The number of days since the Unix epoch, in UTC."""
    measured_ms: int = 0
    pause_ms: int = 0
    """The upper bound of the heartbeat daemon's longest pause."""
    pause_at: int = 0
    """The Unix time of the longest pause."""
    round_trip_us: int = 0
    peer: str = ""
    """The peer with the longest round-trip time."""


class TimesNow(msgspec.Struct, frozen=True):
    """A node's active timeouts and its timing measurements."""

    keepalive_ms: int
    deadtime_ms: int
    days: tuple[MeasuredDay, ...] | None
    """The daily measurements, oldest first, or None if measurement is disabled."""


class KeyShown(msgspec.Struct, frozen=True):
    """A description of one key in authkeys that does not reveal its secret.

    The field `mark` is a fingerprint of the secret.
    """

    number: int
    method: str
    mark: bytes


class Keys(msgspec.Struct, frozen=True):
    """The fingerprints of a node's keys, and the number of its active key."""

    sealing: int
    keys: tuple[KeyShown, ...]
    lock: bytes
    """The public key with which a new cluster key is encrypted for this node."""


class NarrowPath(msgspec.Struct, frozen=True, array_like=True):
    """An MTU black hole: a path to or from a peer that drops large packets. Sizes include all headers."""

    peer: str
    lost: int
    passes: int
    """The size of the largest probe that arrived."""


class WaitingLink(msgspec.Struct, frozen=True):
    """A link, `ucast` line, ping target or arbiter that the node cannot use yet and keeps retrying."""

    name: str
    reason: str
    device: str = ""
    """The interface in ha.cf, if the whole link is affected."""


class LinkNow(msgspec.Struct, frozen=True):
    """A snapshot of one link's state."""

    name: str
    address: str
    """The local address on the link."""
    heard: tuple[str, ...]
    """The peers from which a packet arrived on the link within deadtime."""
    connected: tuple[str, ...]
    """The peers that have a TCP stream on the link."""
    named: tuple[str, ...] = ()
    """The peer addresses in ha.cf. Empty for multicast and broadcast links."""
    narrow: tuple[NarrowPath, ...] = ()
    tcp_port: int = 0
    """The link's TCP port. It is set only in the reply to a trial reload without a change."""
    tcp_blocked: tuple[str, ...] = ()
    """The peers in `heard` that did not accept a new TCP connection."""


class RefusedSender(msgspec.Struct, frozen=True):
    """A sender whose packets are rejected, such as a node with a different key or from another cluster."""

    address: str
    reason: str
    node: str = ""
    """The sender's node name, if the sender has the right key but is not admitted."""
    verdict: str = ""
    """The `heartbeat.packets.Verdict` on such a sender."""


class Death(msgspec.Struct, frozen=True):
    """The last unexpected exit of a daemon, which was then restarted."""

    process: str
    how: str
    at: int
    """The Unix time of the exit."""


DeviceState = Literal["", "stopped", "withholds", "votes"]
"""The state of the quorum device: not configured, daemon not running, not voting for this node, or voting for it."""


class CorosyncSnapshot(msgspec.Struct, frozen=True):
    """A snapshot of a node's running Corosync and its configuration files."""

    trouble: str = ""
    """A problem with the configuration, or the reason why the snapshot is incomplete."""
    conf: bytes = b""
    """A digest of corosync.conf that ignores comments and layout."""
    key: bytes = b""
    """A fingerprint of Corosync's key."""
    not_in_force: tuple[str, ...] = ()
    """The settings whose value in the file differs from the active value."""
    ring: tuple[str, ...] = ()
    """The nodes in the Corosync ring, whether or not they run Pacekeeper."""
    is_encrypted: bool = True
    token_ms: int = 0
    """The effective token timeout, including the increment for each node beyond two."""
    consensus_ms: int = 0
    votes: int = 0
    needed: int = 0
    device: DeviceState = ""
    startup_options: tuple[str, ...] = ()
    """The enabled votequorum options that only a restart of Corosync disables."""


class WatchdogNow(msgspec.Struct, frozen=True):
    """The state of a node's watchdog, for health checks and for commands that change timeouts."""

    timeout_ms: int
    """The watchdog timeout, or 0 if no armed watchdog is certain to reset the node."""
    needed_ms: int
    """The shortest timeout that allows watchdog fencing of this node."""
    longest_ms: int
    """The longest timeout that the node can switch to now. 0 if no limit is known."""
    is_wanted: bool
    """`fencing-watchdog-timeout` is set, and the cluster has enough nodes for it."""
    is_promised: bool


class Stall(msgspec.Struct, frozen=True):
    """A period of more than half the deadtime in which a node's messaging layer did not run."""

    at: int
    """The Unix time at which the stall ended."""
    duration_ms: int


class NodeSnapshot(msgspec.Struct, frozen=True):
    """A snapshot of a node's version, clock, links and daemons, which the health check compares across nodes."""

    version: str
    clock_ms: int
    """The node's wall clock, in milliseconds since the Unix epoch."""
    nodes: tuple[str, ...]
    """The nodes listed in ha.cf."""
    links: tuple[LinkNow, ...]
    """The IPv4 links."""
    disk: str = ""
    """The reason why the state directory cannot store more data, or an empty string."""
    refused: tuple[RefusedSender, ...] = ()
    """The senders whose packets were recently rejected."""
    deaths: tuple[Death, ...] = ()
    """The last crash of each child daemon since heartbeat started."""
    ipv6_links: tuple[LinkNow, ...] | None = None
    """The IPv6 links. Always send a tuple, because release 1.2 takes None to mean that IPv6 is not supported."""
    times: TimesNow | None = None
    """The timeouts and measurements, or None on Corosync."""
    ring: CorosyncSnapshot | None = None
    """The state of Corosync, or None if the node does not use it."""
    watchdog: WatchdogNow | None = None
    stalls: tuple[Stall, ...] = ()
    """The stalls since heartbeat started that no later one has exceeded, the longest first."""
    lost_after_ms: int = 0
    """The length of a stall after which the node is declared lost."""
    waiting_links: tuple[WaitingLink, ...] = ()
    arbiter_version: dict[str, str] = {}
    """The arbiter's name and version, once it has replied."""

    @property
    def all_links(self) -> tuple[LinkNow, ...]:
        """The IPv4 and IPv6 links."""
        return (*self.links, *(self.ipv6_links or ()))


class Setting(msgspec.Struct, frozen=True):
    """An ha.cf directive that must be identical on all nodes, with the value that the daemon is using and the value now
    in the file.
    """

    name: str
    in_force: str
    in_file: str


class TakeFiles(msgspec.Struct, frozen=True, tag=True):
    """A request to reload ha.cf and authkeys, optionally after applying a change to them."""

    number: int = 0
    change: FileChange | None = None
    trial: bool = False
    """Whether to report the result without changing anything."""
    force: bool = False
    """Whether to reload even if that disconnects the node or loses quorum."""


class ReloadResult(msgspec.Struct, frozen=True, tag="FilesTaken"):
    """The result of a request to reload the configuration files."""

    number: int
    ok: bool
    """False if the files have errors or the change is impossible. Nothing was changed in that case."""
    changes: tuple[str, ...] = ()
    """The changes that the reload applies."""
    later: tuple[str, ...] = ()
    """The changes that require a restart. Each begins with `DIRECTIVE: `, which the health check parses."""
    problems: tuple[str, ...] = ()
    keys: Keys | None = None
    now: NodeSnapshot | None = None
    """A snapshot of the node, included only for a trial reload."""
    settings: tuple[Setting, ...] = ()
    """The cluster-wide settings, included only for a trial reload."""
    keys_in_force: Keys | None = None
    """For a trial reload, the keys that the node is using. `keys` describes those in its file."""
    restart_risks: tuple[str, ...] = ()
    """For a trial reload, the reasons why a restart would disconnect the node or break its fencing."""
    severities: tuple[Severity, ...] = ()
    """The severity of each line in `problems`. Empty if no file check produced the lines, which are errors then."""
