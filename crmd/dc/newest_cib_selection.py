"""Chooses the member whose CIB the cluster adopts after an election."""

from __future__ import annotations

from cib.replication.version_history import CommitMark, HistoryPoint, Relation, choose, relation, restores_commit
from crmd.dc.join import JoinMember
from crmd.peer_messages import JoinRequest


def chosen_member(candidates: list[JoinMember], me: str) -> JoinMember:
    """Return the member whose CIB the cluster should use. `candidates` must be non-empty, and each must have sent a
    join request.

    The CIB with the newest version history is chosen (see `cib.replication.version_history.choose`). A CIB that
    extends it by a committed change is chosen instead, because a restored disk can give an old CIB the newest stamp.

    If the configurations are equal, a CIB that is in use is always preferred to one that was just loaded from disk,
    even if the latter comes from a later DC. A CIB from disk has no status section, so choosing it would give two
    different documents the same version. The local CIB wins any remaining tie.
    """
    ordered = sorted(candidates, key=lambda entry: (_is_cold(entry), entry.member.name != me, entry.member.name))
    best = ordered[choose([_point(entry) for entry in ordered], cold_start=all(map(_is_cold, ordered)))]
    for entry in ordered:
        if entry.request is not None and restores_commit(_point(entry), entry.request.commit_mark, _point(best)):
            best = entry
    if not _is_cold(best):
        return best
    same = [one for one in ordered if not _is_cold(one) and relation(_point(one), _point(best)) is Relation.SAME]
    return same[choose([_point(entry) for entry in same])] if same else best


def outranks(request: JoinRequest, own: HistoryPoint, own_mark: CommitMark | None) -> bool:
    """Return whether a joining member's CIB would be chosen over the local one."""
    if restores_commit(own, own_mark, request.point) or relation(own, request.point) is Relation.SAME:
        return False
    return choose([own, request.point]) == 1 or restores_commit(request.point, request.commit_mark, own)


def _point(entry: JoinMember) -> HistoryPoint:
    assert entry.request is not None, (
        "a node must send a join request before the DC can compare its CIB with those of the other nodes"
    )
    return entry.request.point


def _is_cold(entry: JoinMember) -> bool:
    return entry.request is not None and entry.request.cold
