"""The results of a node's read-only failover checks, which it sends as part of its health inspection."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from manage.resources.service_files.items import Item
from manage.state.status.failover_readiness import DataPlace

Certainty = Literal["certain", "if-different", "not-checked"]


class Unmet(Struct, frozen=True, omit_defaults=True):
    """A requirement of a resource that this node does not meet, or that could not be checked."""

    kind: str
    subject: str
    """The file, user or other object that is required."""
    text: str
    certainty: Certainty = "certain"
    """With `if-different`, the requirement is a guess. The active node disproves it if it does not meet it either."""
    output: str = ""
    """A program's error message. It may quote a protected file, so only root sees it."""


class Listener(Struct, frozen=True):
    """A listening TCP socket."""

    address: str
    port: int
    program: str


class ResourceFacts(Struct, omit_defaults=True):
    """The results for one primitive. All fields are empty if there is nothing to report or compare."""

    unmet: list[Unmet] = []
    uids: dict[str, int] = {}
    listeners: list[Listener] = []
    """The resource's sockets, if it runs on this node."""
    items: list[Item] = []
    """The files and other items that the resource uses, if it runs on this node or the caller asked for them."""
    data: dict[str, DataPlace] = {}
    """The paths to which the resource writes its data. This and the next three fields are sent with `items`."""
    packages: list[str] = []
    """The packages whose files are verified."""
    optional: list[str] = []
    """The packages and local programs that the resource may use."""
    ports: list[int] = []
    """The numbers in its configuration that may be ports."""
    drop_ins: list[str] = []
    """The files that systemd has loaded for its units, without those of the cluster."""


class Scope(Struct, frozen=True):
    """Limits a node's inspection to the failover checks."""

    resources: list[str] = []
    """The primitives to check. If the list is empty, all primitives that should run are checked."""
    source: str = ""
    """The only node that lists their files, even if they do not run there."""


class NodeFacts(Struct, omit_defaults=True):
    """The results of one node, or a part of them."""

    resources: dict[str, ResourceFacts] = {}
    """By primitive ID without an instance number. A primitive that is missing here was not checked."""
    listeners: list[Listener] = []
    bmc_address: str = ""
    addresses: list[str] = []
    """The node's addresses, without virtual IPs and loopback addresses."""
    examines_files: bool = False
    """True in a node's first part. Release 1.2 compares the node's files only then."""

    def add(self, part: NodeFacts) -> None:
        self.resources |= part.resources
        self.listeners += part.listeners
        self.addresses += part.addresses
        self.bmc_address = self.bmc_address or part.bmc_address
