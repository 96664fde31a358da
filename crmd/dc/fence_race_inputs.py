"""Collects the facts about the cluster from which `stonith.fence_race` orders the two nodes of a partitioned pair."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from cib.configuration import fencing_devices
from cib.typed_views.status_view import HistoryEntryView
from crmd.member.membership import KnownMembership
from crmd.recorded.cib_view import CibView
from crmd.recorded.operation_history import runs
from ipc.time_units import Milliseconds
from stonith.events import Race
from stonith.timeline import race_winner


def race_against(target: str, me: str, membership: KnownMembership, cib: CibView, now: Milliseconds) -> Race | None:
    """Return the fence race with the lost member `target`, or None if that node cannot have quorum too.

    The peer may not know of the starts and stops on this node since its last heartbeat.
    """
    quorum = membership.quorum
    if quorum.basis not in ("two_node", "alone") or quorum.undisputed:
        return None
    deadtime_ms = membership.settings.deadtime_ms
    silent_since = cib.wall - (now - membership.absent_since(target, now) + deadtime_ms + 999) // 1000
    devices = {each.id for each in fencing_devices(cib.document)}
    own = _by_resource(cib.history(me), devices)
    steady = [entries for entries in own if not _has_changed(entries, silent_since)]
    on_peer = sum(map(runs, _by_resource(cib.history(target), devices)))

    def wins_with(count: int) -> bool:
        return race_winner((me, target), lambda node: count if node == me else on_peer) == me

    fewest = sum(map(runs, steady))
    return Race(
        deadtime_ms,
        rejoin_ms=membership.rejoin_ms,
        runs_more=wins_with(sum(map(runs, own))),
        is_disputed=wins_with(fewest) != wins_with(fewest + len(own) - len(steady)),
        is_late=membership.has_dropped_out,
    )


def _by_resource(entries: Iterable[HistoryEntryView], omitted: Collection[str]) -> list[tuple[HistoryEntryView, ...]]:
    found: dict[str, list[HistoryEntryView]] = {}
    for entry in entries:
        found.setdefault(entry.resource, []).append(entry)
    return [tuple(each) for name, each in found.items() if name not in omitted]


def _has_changed(entries: tuple[HistoryEntryView, ...], since: int) -> bool:
    return any(
        each.operation != "monitor" and each.last_rc_change + (each.exec_ms + 999) // 1000 >= since for each in entries
    )
