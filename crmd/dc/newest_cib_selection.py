"""Chooses the member whose CIB the cluster adopts after an election."""

from __future__ import annotations

from cib.replication.version_history import HistoryPoint, Relation, choose, relation
from crmd.dc.join import JoinMember


def chosen_member(candidates: list[JoinMember], me: str) -> JoinMember:
    """Return the member whose CIB the cluster should use. `candidates` must be non-empty, and each must have sent a
    join request.

    The CIB with the newest version history is chosen (see `cib.replication.version_history.choose`).

    If the configurations are equal, a CIB that is in use is always preferred to one that was just loaded from disk,
    even if the latter comes from a later DC. A CIB from disk has no status section, so choosing it would give two
    different documents the same version. The local CIB wins any remaining tie.
    """
    ordered = sorted(candidates, key=lambda entry: (_is_cold(entry), entry.member.name != me, entry.member.name))
    best = ordered[choose([_point(entry) for entry in ordered], cold_start=all(map(_is_cold, ordered)))]
    if not _is_cold(best):
        return best
    same = [one for one in ordered if not _is_cold(one) and relation(_point(one), _point(best)) is Relation.SAME]
    return same[choose([_point(entry) for entry in same])] if same else best


def _point(entry: JoinMember) -> HistoryPoint:
    assert entry.request is not None, (
        "a node must send a join request before the DC can compare its CIB with those of the other nodes"
    )
    return entry.request.point


def _is_cold(entry: JoinMember) -> bool:
    return entry.request is not None and entry.request.cold
