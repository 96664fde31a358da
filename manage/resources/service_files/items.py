"""The items that a service uses on a node, and their states."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

from msgspec import Struct

FILES_MAX = 5000
MIB_MAX = 100
"""A path with more files or more content is not compared."""
DIRECTORY = "directory"
LINK = "link to "
BINARY = "binary "
IMMUTABLE = "immutable"
MISSING = "missing"
MODIFIED = "modified"
UP = "enabled and active"

Kind = Literal[
    "content", "directory", "data", "runtime", "package", "library", "user", "unit", "host", "sysctl", "disk"
]


class Item(Struct, frozen=True, omit_defaults=True):
    """Something that a service uses on its active node, and that the other nodes should have too.

    | Kind | Compared |
    |---|---|
    | `content` | the content, owner, mode, ACLs and extended attributes of a file or of a directory tree |
    | `directory` | the owner and mode of a parent directory |
    | `data` | the owner and mode of a directory to which the service writes, and whether its disk accepts writes |
    | `runtime` | whether a directory or socket in /run exists |
    | `package` | the version |
    | `library` | whether the package is installed |
    | `user` | the groups, and the UID if the service has a shared filesystem |
    | `unit` | whether a local server outside the cluster is running |
    | `host` | the address in /etc/hosts |
    | `sysctl` | the value |
    | `disk` | the UUID of the filesystem |
    """

    kind: Kind
    name: str
    excluded: tuple[str, ...] = ()
    """The patterns of the paths in a tree that are not compared."""
    user: str = ""
    """The unprivileged user who writes to a data directory. A node of release 1.2 reports its entries only if set."""
    is_guess: bool = False
    """Whether only a script mentions this directory. A backup script mentions other software's, so it is not copied.

    For `data`, whether systemd creates the directory at each start, so that only its existing entries matter.
    """


class State(Struct, frozen=True, array_like=True):
    """The state of one file or other object."""

    value: str
    """A digest of the content, `DIRECTORY`, `LINK` with the target, or the compared value."""
    access: str = ""
    """The owner and mode, such as `root:root 0644`, and any ACL or extended attributes. For a user, the UID and GID."""
    neutral: str = ""
    """A digest of the content without the nodes' names and addresses, if it has any."""
    identities: tuple[str, ...] = ()
    """These names and addresses, in their order in the file."""
    modified: int = 0
    """The modification time, if it was requested."""
    effective: str = ""
    """For a configuration file, a digest like `neutral` without comments. For a table, `BINARY` and its source."""
    changed: int = 0
    """The ctime, if times were requested. Unlike the modification time, it shows a rename or a restore."""


class Examined(Struct, frozen=True):
    """The states of an item's objects, by their names in the filesystem's encoding. Missing objects are omitted."""

    states: dict[bytes, State] = {}
    not_checked: str = ""
    """Why the item could not be examined."""
    skipped: list[bytes] = []
    """The directories in a tree that are not compared."""


class Question(Struct, frozen=True):
    """A request to examine items. The node answers with one line for each, until its time or output limit."""

    items: list[Item]
    names: list[str]
    """The names of all nodes."""
    addresses: list[str]
    """Their permanent addresses."""
    with_times: bool = False


NodeStates = Mapping[str, Mapping[Item, Examined]]
"""The examined items of each node. An item that a node did not report is omitted."""


class MachineQuestion(Struct, frozen=True):
    """A request to describe a machine."""

    resources: list[str]
    """The primitives whose baselines are compared."""
    packages: list[str]
    """The packages whose files are verified."""
    identities: list[str]
    """The names and permanent addresses of all nodes."""
    serving: list[str] = []
    """The primitives that run on the node, so that the machine's present state becomes their baseline."""
    equal_at: dict[str, int] = {}
    """For those of them whose files are equal on another node, the Unix time at which the comparison began."""
    accepted: list[str] | None = None
    """If given, the fingerprints of the differences that the administrator accepts for all `resources`."""


class Machine(Struct, frozen=True):
    """The state of a machine, as far as it can affect any service."""

    facts: dict[str, str] = {}
    """The keys consist of an aspect and a name, such as `package nginx`. See `machine_facts`."""
    damaged: dict[str, tuple[str, str]] = {}
    """The package and the state of each verified file that is missing, is modified or has unusual permissions."""
    changed: dict[str, list[str]] = {}
    """For each primitive that has a baseline on this node, the keys that have changed since."""
    accepted: dict[str, list[str]] = {}
    """For each primitive, the fingerprints of the accepted differences."""
    equal_at: dict[str, int] = {}
    """For each primitive, the last time at which it ran on this node and its files were equal on another node."""
    not_checked: str = ""
    """Why the machine could not be described."""
