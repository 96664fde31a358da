"""Decides which standbys the primary waits for, and which of them the record lists as holders.

The caller performs one step at a time, observes the result and asks again. It may be interrupted after any step.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from enum import StrEnum

from msgspec import Struct
from msgspec.structs import replace

from ocf.postgres.promotion_rules import with_holders
from ocf.postgres.records import SLOT_PREFIX, Position, Record, Report, State, slot_name

BLOCK_COMMITS = "FIRST 1 (pacekeeper)"
"""A value of `synchronous_standby_names` that no standby matches."""
CATCH_UP_BYTES = 16 << 20
"""The lag below which a standby joins the wait set. Commits pause while it receives the rest."""


class Mode(StrEnum):
    """The replication modes."""

    SYNC = "sync"
    STRICT = "strict"
    ASYNC = "async"


class Slot(Struct, frozen=True):
    """A standby's replication slot on the primary."""

    is_connected: bool
    flushed: int
    """The last LSN that the standby has confirmed."""
    priority: int = 0
    """The standby's place in the wait set, according to its WAL sender."""
    is_lost: bool = False
    """Whether the slot exceeded the limit of retained WAL."""
    replayed: int = 0
    """The last LSN that the connected standby has replayed."""


class Situation(Struct, frozen=True, kw_only=True):
    """The primary's observations."""

    node: str
    token: str
    mode: Mode
    max_lag: int
    position: Position
    standby_names: str
    """The server's current `synchronous_standby_names`."""
    slots: Mapping[str, Slot]
    """The slots by name."""
    nodes: Collection[str]
    available: Collection[str]
    """The nodes that are in this partition, and whose instance is not about to stop."""
    reports: Mapping[str, Report]
    record: Record
    is_final: bool = False
    """Whether the caller has just written `record`, and that write is final. In maintenance, any such write counts."""
    in_maintenance: bool = False
    barrier: int | None = None
    """The result of `TakeBarrier`, unless the wait set has changed since."""
    has_just_started: bool = False
    """Whether the standbys have had no time to reconnect since the server started or recovered from a crash."""
    can_reload: bool = True
    """False if an error in the configuration files prevents any change of the wait set."""


class WriteRecord(Struct, frozen=True):
    """Replace the record by compare-and-swap."""

    record: Record


class SetStandbyNames(Struct, frozen=True):
    """Change `synchronous_standby_names`."""

    value: str


class TakeBarrier(Struct, frozen=True):
    """Verify that commits wait for the wait set, and then read the primary's flush position."""


class AwaitStandbys(Struct, frozen=True):
    """Observe again, because a standby is about to become a holder."""


Step = WriteRecord | SetStandbyNames | TakeBarrier | AwaitStandbys


def standby_names(nodes: Sequence[str], mode: Mode) -> str:
    """Return the `synchronous_standby_names` with which commits wait for all given nodes."""
    if not nodes:
        return BLOCK_COMMITS if mode is Mode.STRICT else ""
    return f"FIRST {len(nodes)} ({', '.join(map(slot_name, nodes))})"


def wait_set(value: str, nodes: Collection[str]) -> list[str]:
    """Return the nodes for which every commit waits, given `synchronous_standby_names`."""
    match = re.fullmatch(r"FIRST (\d+) \((.*)\)", value)
    if match is None or int(match[1]) != len(names := match[2].split(", ")):
        return []
    by_name = {slot_name(node): node for node in nodes}
    return [by_name[name] for name in names if name in by_name]


def slot_list(value: str) -> str:
    """Return the replication slots of the standbys in `synchronous_standby_names`, separated by commas."""
    return ",".join(re.findall(rf"{SLOT_PREFIX}\w+", value))


def next_step(now: Situation) -> Step | None:
    """Return the primary's next step, or None if the wait set and the record are up to date."""
    waited = [] if now.mode is Mode.ASYNC else wait_set(now.standby_names, now.nodes)
    kept = [node for node in waited if _is_connected(now, node) or _is_expected(now, node)]
    if (now.mode is Mode.STRICT and not kept) or not now.can_reload:
        kept = waited  # Commits block either way, and these standbys can still take over.
    if not now.in_maintenance:
        return _removal_step(now, kept) or _admission_step(now, kept)
    if now.mode is Mode.SYNC:
        return _suspension_step(now, kept)
    return _removal_step(now, kept) if now.mode is Mode.STRICT else None


def is_settled(now: Situation) -> bool:
    """Return whether there is no step, and none is expected before a standby starts or loses its connection."""
    if now.in_maintenance:
        waited = wait_set(now.standby_names, now.nodes)
        return next_step(now) is None and all(_is_connected(now, node) for node in waited)
    active = {node: each for node, each in now.reports.items() if each.state not in (State.STOPPED, State.REFUSED)}
    return (
        next_step(now) is None
        and all(now.record.vouches_for(node, each.token) for node, each in active.items())
        and all(_is_connected(now, node) for node in now.record.holders if node != now.node)
    )


def is_confirmed(now: Situation, replayed_before: Mapping[str, int]) -> bool:
    """Return whether a primary that was started by hand continues the recorded data, and has not been restored.

    Each other listed node must have replayed this server's WAL: all of it, or more than at an earlier observation.
    """
    record, position = now.record, now.position
    if record.primary != now.node or position.timeline != record.floor.timeline or position < record.floor:
        return False
    slots = {slot_name(node): _slot(now, node) for node in record.listed - {now.node}}
    return all(
        slot.is_connected and (slot.replayed == position.lsn or slot.replayed > replayed_before.get(name, 1 << 64))
        for name, slot in slots.items()
    )


def _removal_step(now: Situation, kept: list[str]) -> Step | None:
    record = now.record
    current = [node for node in now.available if _lag(now, node) <= now.max_lag] if now.mode is Mode.ASYNC else kept
    holders = {node: token for node, token in record.holders.items() if node in current and record.primary == now.node}
    holders[now.node] = now.token
    names = standby_names(kept, now.mode) if now.can_reload else now.standby_names
    if (now.node, holders) != (record.primary, record.holders):
        return WriteRecord(_next_record(now, holders))
    if (names != now.standby_names or record.revoked) and not now.is_final:
        return WriteRecord(_next_record(now, holders))
    if names != now.standby_names:
        return SetStandbyNames(names)
    if record.revoked or record.floor.timeline != now.position.timeline:
        return WriteRecord(replace(_next_record(now, holders), revoked=()))
    return None


def _suspension_step(now: Situation, kept: list[str]) -> Step | None:
    """Revoke the standbys in advance. A lost node is not fenced in maintenance, so no later write may become final."""
    record, own = now.record, {now.node: now.token}
    tokens = record.suspended | record.holders if record.primary == now.node else {}
    suspended = {node: tokens[node] for node in kept if node in tokens}
    is_revoked = now.is_final and record.holders.keys() == own.keys()
    if is_revoked and now.can_reload and (names := standby_names(kept, now.mode)) != now.standby_names:
        return SetStandbyNames(names)
    revoked = suspended.keys() if is_revoked else record.listed - own.keys()
    if is_revoked and (record.holders, record.suspended, set(record.revoked)) == (own, suspended, revoked):
        return None
    following = _next_record(now, own | suspended)
    return WriteRecord(replace(following, holders=own, revoked=tuple(sorted(revoked)), suspended=suspended))


def _admission_step(now: Situation, waited: list[str]) -> Step | None:
    limit = now.max_lag // 2 if now.mode is Mode.ASYNC else CATCH_UP_BYTES
    candidates = {
        node: report.token
        for node, report in sorted(now.reports.items())
        if (report.state, report.timeline) == (State.STREAMING, now.position.timeline)
        and _is_connected(now, node)
        and (node in waited or (_lag(now, node) <= limit and (now.can_reload or now.mode is Mode.ASYNC)))
        and not now.record.vouches_for(node, report.token)
    }
    if not candidates:
        return None
    if now.mode is not Mode.ASYNC:
        if added := [node for node in candidates if node not in waited]:
            # With the new names first, every sender's priority changes, which shows that the sender has reloaded.
            return SetStandbyNames(standby_names([*added, *waited], now.mode))
        if now.barrier is None:
            return TakeBarrier() if _senders_have_reloaded(now, waited) else AwaitStandbys()
        candidates = {node: token for node, token in candidates.items() if _slot(now, node).flushed >= now.barrier}
    return WriteRecord(_next_record(now, now.record.holders | candidates)) if candidates else AwaitStandbys()


def _next_record(now: Situation, holders: dict[str, str]) -> Record:
    # The floor must not exclude a holder that lacks only unacknowledged WAL.
    flushed = [_slot(now, node).flushed for node in holders if node != now.node]
    floor = Position(now.position.timeline, min([now.position.lsn, *flushed]))
    return replace(with_holders(now.record, holders), primary=now.node, floor=floor)


def _senders_have_reloaded(now: Situation, waited: list[str]) -> bool:
    priorities = {slot_name(node): place for place, node in enumerate(waited, 1)}
    return all(slot.priority == priorities.get(name, 0) for name, slot in now.slots.items() if slot.is_connected)


def _slot(now: Situation, node: str) -> Slot:
    return now.slots.get(slot_name(node), Slot(is_connected=False, flushed=0))


def _is_connected(now: Situation, node: str) -> bool:
    return node in now.available and _slot(now, node).is_connected


def _is_expected(now: Situation, node: str) -> bool:
    """Return whether a standby is about to reconnect. It must stay a holder in case the server fails again."""
    state = now.reports[node].state if node in now.reports else None
    return now.has_just_started and node in now.available and state in (State.STREAMING, State.STANDBY, State.STARTING)


def _lag(now: Situation, node: str) -> int:
    return now.position.lsn - _slot(now, node).flushed
