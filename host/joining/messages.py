"""All that a new machine and the inviting node say to each other.

The new one speaks first and leads; the secret is in its first message. Nothing else can be asked with a token than to
be let in.
"""

from __future__ import annotations

from ipaddress import IPv4Network, IPv6Network, ip_interface
from typing import Literal

from msgspec import Struct

from heartbeat.messages import Engine

PROTOCOL = 1
"""Later versions only add fields with defaults; another number is for what can't be said in this way."""
KNOCK_BYTES_MAX = 64 * 1024
"""What a stranger may send."""
FILES_BYTES_MAX = 16 * 1024 * 1024


class Interface(Struct, frozen=True):
    """A network interface that is up, with its first IPv4 address (others may be the cluster's own), or one of IPv6."""

    device: str
    address: str
    prefix: int
    mtu: int

    @property
    def network(self) -> IPv4Network | IPv6Network:
        """The network that it is in."""
        return ip_interface(f"{self.address}/{self.prefix}").network


class Machine(Struct, frozen=True):
    """What a machine tells about itself."""

    name: str
    """As `uname -n` prints it."""
    version: str
    clock_ms: int
    """Since the epoch, when this was sent."""
    interfaces: tuple[Interface, ...]
    knows_ipv6: bool = False
    """Whether its version does."""
    knows_remote: bool = False
    """Whether its version can be a remote node."""
    of_corosync: tuple[str, ...] | None = None
    """Which of `corosync` and `corosync-qdevice` it has; None: its version knows one engine."""
    can_wait: bool = False
    """Whether its version understands `Busy`."""


class LinkOffer(Struct, frozen=True):
    """A link of the cluster, as the inviting node has it."""

    kind: Literal["ucast", "bcast", "mcast"]
    device: str
    address: str
    """The inviting node's."""
    prefix: int
    mtu: int
    port: int
    stream_port: int
    group: str = ""
    ttl: int = 0
    trial_port: int = 0
    """The inviting node's port for the test of the way, where Corosync shares `port` with nobody."""


class Member(Struct, frozen=True):
    """A node of the cluster."""

    name: str
    addresses: tuple[str, ...]
    """Where it was heard; none where that is not known."""


class RemoteOffer(Struct, frozen=True):
    """The invitation is for a machine that only runs services."""

    node: str
    """What the cluster calls it, whatever it calls itself."""
    port: int
    """Where members will connect to it."""
    is_connected: bool
    """False: a guest whose resource is configured later."""


class Finding(Struct, frozen=True):
    """What is wrong, and what puts it right. `refuses`: with it nobody joins, unless that is forced."""

    text: str
    remedy: str = ""
    refuses: bool = True


# new machine -> inviting node


class Knock(Struct, frozen=True, tag=True):
    """The first message; answered with Welcome, Busy or Refused."""

    protocol: int
    secret: bytes
    machine: Machine


class TryPaths(Struct, frozen=True, tag=True):
    """Datagrams are sent and waited for now, at this address for each link. Answered with PathsTried."""

    addresses: tuple[str, ...]


class LetIn(Struct, frozen=True, tag=True):
    """Everything is right here: let this machine in. Answered with Admitted or Refused."""

    addresses: tuple[str, ...]
    """For each link."""
    replaces: bool = False
    """Somebody said that this is the new machine of a node that is lost."""
    force: bool = False
    """The administrator gave -F."""


class Running(Struct, frozen=True, tag=True):
    """The node is started. Answered with Joined or Refused."""


FromNew = Knock | TryPaths | LetIn | Running

# inviting node -> new machine


class Refused(Struct, frozen=True, tag=True):
    """It ends here, and nothing is changed in the cluster."""

    text: str


class Busy(Struct, frozen=True, tag=True):
    """Another change of the cluster is in progress. The new machine sends Knock again."""

    holder: str


class Welcome(Struct, frozen=True, tag=True):
    """The secret is right."""

    machine: Machine
    """The inviting node."""
    cluster: str
    members: tuple[Member, ...]
    links: tuple[LinkOffer, ...]
    marker: bytes
    """What the datagrams of the test begin with."""
    findings: tuple[Finding, ...] = ()
    """What the inviting node finds wrong with the new one."""
    replaceable: bool = False
    """A node of this name is known, and is not there. It can be replaced."""
    remote: RemoteOffer | None = None
    """Then no paths are tried, and the files are its certificates."""
    engine: Engine = "heartbeat"
    watchdog: str = ""
    """The device that the new node needs for watchdog fencing; empty if the cluster does not use that."""


class Heard(Struct, frozen=True):
    """What came through on one link to whoever says so. `whole`: also with as many bytes as a packet can have."""

    small: bool
    whole: bool
    stream: bool
    """A TCP connection to the other side could be made."""


class PathsTried(Struct, frozen=True, tag=True):
    """What the inviting node heard on each link."""

    heard: tuple[Heard, ...]


class File(Struct, frozen=True):
    """A file that all nodes have. `place` is the directory of the configuration, of the state, or Corosync's."""

    place: Literal["config", "state", "corosync"]
    name: str
    content: bytes
    mode: int


class Admitted(Struct, frozen=True, tag=True):
    """The members know the new node; with these files it can start."""

    files: tuple[File, ...]


class Joined(Struct, frozen=True, tag=True):
    """The new node is a member and has its vote."""


FromInviting = Refused | Welcome | PathsTried | Admitted | Joined | Busy
