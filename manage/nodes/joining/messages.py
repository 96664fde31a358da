"""The messages of the join protocol between a new machine and the inviting node.

The new machine sends the requests, the first of which contains the token's secret. A token authorises only the join.
"""

from __future__ import annotations

from ipaddress import IPv4Network, IPv6Network, ip_interface
from typing import Literal

from msgspec import Struct

from heartbeat.messages import Engine

PROTOCOL = 1
"""The protocol version. It changes only for incompatible changes, not for new fields that have defaults."""
KNOCK_BYTES_MAX = 64 * 1024
"""The maximum size of a message from the new machine, which may be unauthenticated."""
FILES_BYTES_MAX = 16 * 1024 * 1024


class Interface(Struct, frozen=True):
    """An active network interface with its first IPv4 address or one of its IPv6 addresses.

    Further IPv4 addresses are omitted because they may be virtual IPs.
    """

    device: str
    address: str
    prefix: int
    mtu: int

    @property
    def network(self) -> IPv4Network | IPv6Network:
        """The IP network that contains the address."""
        return ip_interface(f"{self.address}/{self.prefix}").network


class Machine(Struct, frozen=True):
    """A machine's name, version, clock, interfaces and capabilities."""

    name: str
    """The node name, which is the host name by default."""
    version: str
    clock_ms: int
    """The time at which the message was sent, in milliseconds since the epoch."""
    interfaces: tuple[Interface, ...]
    knows_ipv6: bool = False
    """Always True, like `knows_remote`, `can_wait` and `knows_sbd`. An inviting node of release 1.2 checks them."""
    knows_remote: bool = False
    of_corosync: tuple[str, ...] | None = None
    """Which of `corosync` and `corosync-qdevice` are installed."""
    can_wait: bool = False
    knows_sbd: bool = False
    other_addresses: tuple[str, ...] = ()
    """The addresses that `interfaces` omits, such as secondary IPv4 addresses."""

    @property
    def addresses(self) -> tuple[str, ...]:
        """All addresses to which the machine's name may resolve."""
        return (*(interface.address for interface in self.interfaces), *self.other_addresses)


class LinkOffer(Struct, frozen=True):
    """A cluster link, with the inviting node's interface and address."""

    kind: Literal["ucast", "bcast", "mcast"]
    device: str
    address: str
    """The inviting node's address on the link."""
    prefix: int
    mtu: int
    port: int
    stream_port: int
    group: str = ""
    ttl: int = 0
    trial_port: int = 0
    """The inviting node's UDP port for the link test, since Corosync does not share `port`."""


class Member(Struct, frozen=True):
    """A node of the cluster."""

    name: str
    addresses: tuple[str, ...]
    """The member's known addresses, which may be empty."""


class RemoteOffer(Struct, frozen=True):
    """The details of an invitation for a remote or guest node."""

    node: str
    """The node name in the cluster, which may differ from the host name."""
    port: int
    """The TCP port on which the remote daemon must listen."""
    is_connected: bool
    """False for a guest node whose resource will be configured later."""


class SbdOffer(Struct, frozen=True):
    """The inviting node's SBD setup."""

    uuids: dict[str, str]
    """The UUID in the header of each disk."""
    settings: dict[str, str]
    watchdog: str
    crashdump_s: int
    has_slot: bool = False
    """Whether a disk already has a slot under the new node's name."""


class Finding(Struct, frozen=True):
    """A problem that a preflight check found, with advice. If `refuses` is set, it blocks the join unless forced."""

    text: str
    remedy: str = ""
    refuses: bool = True


# new machine -> inviting node


class Knock(Struct, frozen=True, tag=True):
    """The first message from a joining machine to the inviting node.

    It presents the secret from the join token. The reply is Welcome, Busy or Refused.
    """

    protocol: int
    secret: bytes
    machine: Machine
    proof: bytes = b""
    """Set by a machine that asks whether it already belongs to this cluster. The reply is then Joined or Refused."""


class TryPaths(Struct, frozen=True, tag=True):
    """A joining machine's request to test the cluster links.

    It gives the machine's address on each link. The reply is PathsTried.
    """

    addresses: tuple[str, ...]


class LetIn(Struct, frozen=True, tag=True):
    """A joining machine's request to be added to the cluster, sent after the preflight checks.

    The reply is Admitted or Refused.
    """

    addresses: tuple[str, ...]
    """The new machine's address on each link."""
    replaces: bool = False
    """Whether the administrator confirmed that this machine replaces a lost node of the same name."""
    force: bool = False
    """The administrator gave -F."""
    standby: bool = False
    """Whether the node must be in standby before it can receive any resource."""


class Running(Struct, frozen=True, tag=True):
    """A notification that the new node has started. The reply is Joined or Refused."""


FromNew = Knock | TryPaths | LetIn | Running

# inviting node -> new machine


class Refused(Struct, frozen=True, tag=True):
    """A reply that rejects the join. The cluster is left unchanged."""

    text: str


class Busy(Struct, frozen=True, tag=True):
    """The reply to a joining machine while another change to the cluster is in progress.

    The machine retries by sending its first message, `Knock`, again.
    """

    holder: str


class ManagedService(Struct, frozen=True, omit_defaults=True):
    """A primitive that must not already run on a joining machine."""

    resource: str
    standard: str
    type: str
    is_active: bool = False
    address: str = ""
    """The address of a virtual IP."""
    directory: str = ""
    """The mount point of a filesystem."""


class Welcome(Struct, frozen=True, tag=True):
    """The inviting node's description of the cluster, sent to a new machine that has presented a valid join secret."""

    machine: Machine
    """The inviting node."""
    cluster: str
    members: tuple[Member, ...]
    links: tuple[LinkOffer, ...]
    marker: bytes
    """The random prefix that identifies the datagrams of the link test."""
    findings: tuple[Finding, ...] = ()
    """The problems that the inviting node found with the new machine."""
    replaceable: bool = False
    """Whether an offline node of the same name exists, which the new machine can replace."""
    remote: RemoteOffer | None = None
    """Set for a remote node. Its join skips the link test, and the only files transferred are certificates."""
    engine: Engine = "heartbeat"
    watchdog: str = ""
    """The device that the new node needs for watchdog fencing; empty if the cluster does not use that."""
    voters: tuple[str, ...] = ()
    """The nodes that have a vote."""
    sbd: SbdOffer | None = None
    watchdog_driver: str = ""
    """The kernel module to load if the new node has no watchdog."""
    services: tuple[ManagedService, ...] = ()


class Heard(Struct, frozen=True):
    """The result of testing one link before a join, as seen by one of the two machines.

    `small` says whether small datagrams arrived, and `whole` whether MTU-sized ones did.
    """

    small: bool
    whole: bool
    stream: bool
    """A TCP connection to the other side could be made."""


class PathsTried(Struct, frozen=True, tag=True):
    """The inviting node's test result for each link."""

    heard: tuple[Heard, ...]


class File(Struct, frozen=True):
    """A file to install on the new node. `place` selects the configuration, state or Corosync directory."""

    place: Literal["config", "state", "corosync"]
    name: str
    content: bytes
    mode: int


class Admitted(Struct, frozen=True, tag=True):
    """The reply that admits the new node and contains the files that it needs to start."""

    files: tuple[File, ...]


class Joined(Struct, frozen=True, tag=True):
    """The final reply of a join: the new node is a member and counts towards quorum."""


FromInviting = Refused | Welcome | PathsTried | Admitted | Joined | Busy
