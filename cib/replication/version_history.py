"""The version history of a CIB, and the rule that chooses between the histories of several nodes.

A history is a chain of configuration versions, each identified by its digest. It carries the stamp (view number,
election round) of the quorate DC that last confirmed it. A new DC in a quorate view restamps its newest version before
it counts any disk reports. Otherwise a change stored by a majority under an old stamp could later lose to an
unacknowledged change with an intermediate stamp. Forced writes in a partition that may not write are not confirmed.
They only break ties between otherwise equal histories.

The history is stored in cib.history, never in the document.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum

import msgspec

from cib.values.version import CibVersion, ConfigurationVersion
from ipc.change_intent import Intent

RECENT_MAX = 128
"""The number of versions in a history. Older versions cannot be distinguished from diverged ones."""


class Stamp(msgspec.Struct, frozen=True, order=True):
    """Identifies a DC's term, the period for which one elected node is the DC.

    It consists of the sequence number of the quorate membership and the number of the election within that membership.
    """

    view: int
    round: int


NO_STAMP = Stamp(0, 0)


class WriteId(msgspec.Struct, frozen=True, order=True, array_like=True):
    """The unique id of a CIB write.

    It consists of the node that received the write, the run (incarnation) of that node's replica, and a sequence
    number.
    """

    node: str
    incarnation: int
    number: int


class ChainEntry(msgspec.Struct, frozen=True):
    """One configuration version in a CIB's history."""

    version: ConfigurationVersion
    digest: str
    """`Document.configuration_digest()`."""
    stamp: Stamp = NO_STAMP
    forced: bool = False
    """Whether the version was forced in a partition that was not allowed to change the configuration."""
    writes: tuple[WriteId, ...] = ()
    """The writes that produced this version, used to recognise a write that is resent after a crash."""
    intents: tuple[Intent, ...] = ()
    """The intent of each commit that produced this version. Empty if a DC of release 1.2 ordered them."""


class HistoryPoint(msgspec.Struct, frozen=True):
    """The current version and recent history of a node's CIB, which the DC compares when nodes join."""

    version: CibVersion
    digest: str
    """The digest of the newest configuration version."""
    stamp: Stamp = NO_STAMP
    confirmed: ConfigurationVersion = ConfigurationVersion(0, 0)
    """The newest version that a DC with the right to write created or confirmed. Later versions were forced."""
    recent: tuple[ChainEntry, ...] = ()
    """The newest configuration versions, oldest first, the present one included."""
    members: tuple[str, ...] = ()
    """The members of the view in which the newest configuration version was made or confirmed."""


class CommitMark(msgspec.Struct, frozen=True):
    """A configuration version that a majority stored while a voter was absent.

    Every later majority has this version, unless one of its disks was restored from a snapshot.
    """

    version: ConfigurationVersion
    digest: str


def restores_commit(point: HistoryPoint, mark: CommitMark | None, chosen: HistoryPoint) -> bool:
    """Return whether `point` has all changes of `chosen`, and also the committed version `mark` that `chosen` lacks."""
    return (
        mark is not None
        and mark.version > chosen.version.configuration
        and any((entry.version, entry.digest) == (mark.version, mark.digest) for entry in point.recent)
        and _contains(point, chosen)
    )


class Relation(Enum):
    """The relationship between two CIB histories."""

    SAME = "same"
    """Both end at the same configuration version."""
    BEHIND = "behind"
    """The first history is a prefix of the second."""
    AHEAD = "ahead"
    """The second history is a prefix of the first."""
    PARTED = "parted"
    """The histories have diverged. One is lost unless it is saved as a conflicting copy."""


def relation(ours: HistoryPoint, theirs: HistoryPoint) -> Relation:
    """Return how the version histories of two CIBs are related.

    If one CIB is too old for the histories to be compared, they count as diverged. This is the safe choice: at worst, a
    CIB is needlessly saved for the administrator to review.
    """
    if ours.version.configuration == theirs.version.configuration and ours.digest == theirs.digest:
        return Relation.SAME
    if _contains(theirs, ours):
        return Relation.BEHIND
    if _contains(ours, theirs):
        return Relation.AHEAD
    return Relation.PARTED


def _contains(longer: HistoryPoint, shorter: HistoryPoint) -> bool:
    # The empty document of a new node precedes every history.
    if shorter.version.configuration == ConfigurationVersion(0, 0):
        return True
    return any(
        entry.digest == shorter.digest and entry.version == shorter.version.configuration for entry in longer.recent
    )


def choose(points: Sequence[HistoryPoint], *, cold_start: bool = False) -> int:
    """Choose the CIB that the cluster should use, and return its index in `points`.

    `points` holds the version history of each node's CIB and must not be empty. The criteria are, in order:

    - At a cold start (no member comes from a running quorate partition), the highest `admin_epoch`. This is the
      operator's override.

    - The latest DC term (the stamp), then the highest version that a DC confirmed, then the highest full CIB version.

    - The digest, so that all nodes break ties alike. Among identical histories, the first is chosen.

    No acknowledged change is lost. Such a change was stored by a majority during some term S. Any later quorate
    membership includes one of those nodes, whose history has at least term S. A history with a later term was confirmed
    by a DC that itself chose among a majority, so by induction it contains the change.
    """
    assert points, "cannot choose the newest CIB from an empty list of candidates"

    def rank(index: int) -> tuple[int, Stamp, ConfigurationVersion, CibVersion, str]:
        point = points[index]
        override = point.version.admin_epoch if cold_start else 0
        return (override, point.stamp, point.confirmed, point.version, point.digest)

    best = 0
    for index in range(1, len(points)):
        if rank(index) > rank(best):
            best = index
    return best


def extend(
    point: HistoryPoint,
    version: CibVersion,
    digest: str,
    members: tuple[str, ...],
    writes: tuple[WriteId, ...] = (),
    *,
    forced: bool = False,
    intents: tuple[Intent, ...] = (),
) -> HistoryPoint:
    """Return the CIB history with a new configuration version appended. The recorded DC term stays the same."""
    entry = ChainEntry(version.configuration, digest, point.stamp, forced, writes, intents)
    confirmed = point.confirmed if forced else version.configuration
    return HistoryPoint(version, digest, point.stamp, confirmed, (*point.recent, entry)[-RECENT_MAX:], members)


def confirm(point: HistoryPoint, stamp: Stamp, members: tuple[str, ...]) -> HistoryPoint:
    """Return the CIB history with all its versions marked as confirmed, which means that a DC has accepted them as
    authoritative.

    `stamp` identifies that DC's term of office.
    """
    return msgspec.structs.replace(point, stamp=stamp, confirmed=point.version.configuration, members=members)


def history_ending_at(entries: tuple[ChainEntry, ...]) -> HistoryPoint:
    """Build a CIB history that ends with the last version in `entries`.

    The history is labelled with the DC term (period of office) in which that version was created. A later term would be
    wrong, because it would imply that the history has all the versions that the later DC accepted.
    """
    last = entries[-1]
    version = CibVersion(last.version.admin_epoch, last.version.epoch, 0)
    entitled = [entry.version for entry in entries if not entry.forced]
    confirmed = entitled[-1] if entitled else ConfigurationVersion(0, 0)
    return HistoryPoint(version, last.digest, last.stamp, confirmed, entries)


def at_version(point: HistoryPoint, version: CibVersion) -> HistoryPoint:
    """Return the history with a different `num_updates`."""
    assert version.configuration == point.version.configuration
    return msgspec.structs.replace(point, version=version)


def start(version: CibVersion, digest: str) -> HistoryPoint:
    """Return a one-entry history for a document whose past is unknown."""
    entry = ChainEntry(version.configuration, digest)
    return HistoryPoint(version, digest, NO_STAMP, version.configuration, (entry,))
