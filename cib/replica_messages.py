"""Messages between CIB replicas. Within one view, each sender's messages are delivered in order."""

from __future__ import annotations

import msgspec

from cib.patches.patch import Patch
from cib.replication.version_history import HistoryPoint, Stamp, WriteId
from cib.requests import Request
from cib.values.version import CibVersion, ConfigurationVersion
from ipc.change_intent import Intent


class Outcome(msgspec.Struct, frozen=True):
    """The result of a CIB write, where `rc` 0 means success.

    For a configuration change, `kept_on` is the number of nodes that stored it on disk, out of `members` nodes.
    """

    version: CibVersion
    rc: int = 0
    text: str = ""
    details: tuple[str, ...] = ()
    kept_on: int = 0
    """The number of nodes that stored the change. 0 for status updates, which are not written to disk."""
    members: int = 0
    """The number of nodes in the view."""
    results: tuple[bytes, ...] = ()


class Forward(msgspec.Struct, frozen=True, tag=True):
    """A message in which a member asks the DC to apply a CIB write exactly once.

    The member resends it to each new DC until it receives the result in a `Decided` message.
    """

    id: WriteId
    floor: int
    """All of the sender's writes below this number have finished, so the DC may discard their records."""
    requests: tuple[Request, ...]
    user: str = ""
    client: str = ""
    force: bool = False
    written_at: int = 0
    at_once: bool = False
    """See `ClientWrite`."""
    intent: Intent | None = None


class Decided(msgspec.Struct, frozen=True, tag=True):
    """DC to member: the result of a forwarded write. It is sent after the patch that contains the write."""

    id: WriteId
    outcome: Outcome


class Settled(msgspec.Struct, frozen=True):
    """A record that a client's CIB write was applied.

    The record is replicated to all nodes with the patch, so that a later DC does not apply the same write again.
    """

    id: WriteId
    floor: int
    version: CibVersion
    configuration: bool
    """Whether `version` must be on enough disks before the write is acknowledged."""
    results: tuple[bytes, ...] = ()
    intent: Intent | None = None
    """The intent to record in the version history. None if the write did not change the configuration."""


class Announce(msgspec.Struct, frozen=True, tag=True):
    """A message in which a new DC sends the digest and version history of its CIB to the members.

    A member whose CIB differs replies with a `Need` message to request a full copy.
    """

    stamp: Stamp
    digest: str
    """The digest of the whole document, including the status."""
    point: HistoryPoint


class Update(msgspec.Struct, frozen=True, tag=True):
    """A message from the DC to the members with the next CIB patch.

    It also identifies the client writes that produced the patch.
    """

    stamp: Stamp
    patch: Patch
    """The patch may lack a whole-document digest. The result is verified with `configuration_digest`."""
    settled: tuple[Settled, ...]
    configuration_digest: str = ""
    """Digest of the new configuration version; empty when only status changed."""
    forced: bool = False
    """Whether the version was forced in a partition that was not allowed to change the configuration."""


class Need(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: the member is out of sync and requests a `Snapshot`."""

    stamp: Stamp
    version: CibVersion


class Snapshot(msgspec.Struct, frozen=True, tag=True):
    """A message from the DC to a member with the full CIB, its version history, and the records of the client writes
    that were already applied.
    """

    stamp: Stamp
    document: bytes
    point: HistoryPoint
    settled: tuple[Settled, ...]


class Kept(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: the member has written this configuration version to disk during this DC's term."""

    stamp: Stamp
    version: ConfigurationVersion
    confirmed: ConfigurationVersion
    """The newest version confirmed under the stamp (see `HistoryPoint`)."""


class NotKept(msgspec.Struct, frozen=True, tag=True):
    """Member to DC: the member failed to write this configuration version to disk."""

    stamp: Stamp
    version: ConfigurationVersion
    reason: str


ReplicaMessage = Forward | Decided | Announce | Update | Need | Snapshot | Kept | NotKept
