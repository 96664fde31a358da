"""The stored form of incidents. Times are milliseconds since the epoch on the observing node's clock."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct
from msgspec.structs import replace

from pengine.causes.incident_events import Code, Occurrence, StopReason

SILENT = "silent"
"""The `value` of a node loss about which the observer knows only that no heartbeats arrived."""
_HOUR_MS = 3_600_000
_MARGIN_MS = 1000


class Step(Struct, omit_defaults=True):
    """One entry in an incident's timeline."""

    at: int
    text: str
    """For display only. It is rendered from `event` again when the incident is read."""
    times: int = 1
    event: Occurrence = Occurrence()


class Outage(Struct, omit_defaults=True):
    """One period of downtime of a service.

    Only its minimum and maximum duration are known, because the service can fail at any time between two monitor
    operations.
    """

    service: str
    well_at: int
    """The last time at which the service was known to be available."""
    down_at: int = 0
    """When the service was first known to be down, or 0 if never, as on a lost node that may still be running it."""
    rising_at: int = 0
    """The start time of the operation that restored the service."""
    back_at: int = 0
    """When the service was known to be available again, or 0 while it is still down."""
    nodes: tuple[str, ...] = ()
    """The nodes on which the service recovered. Empty if it was stopped on request instead."""
    lost_with: str = ""
    """The node whose loss caused the outage, if any."""
    stop: StopReason | None = None
    """Why the scheduler stopped the service, if the service did not fail itself."""

    def bounds(self, since: int, until: int) -> tuple[int, int]:
        """Return the minimum and maximum downtime between `since` and `until`."""
        least = min(self.rising_at or until, until) - max(self.down_at, since) if self.down_at else 0
        return max(0, least), max(0, min(self.back_at or until, until) - max(self.well_at, since))


class Incident(Struct, omit_defaults=True):
    """A cluster incident: a triggering event, such as a node loss, with the events and service outages that followed.

    The first timeline entry is the triggering event.
    """

    seen_by: list[str]
    steps: list[Step]
    outages: list[Outage] = []
    services: list[str] = []
    nodes: list[str] = []
    """The nodes that were lost or fenced in the incident."""
    ended: int = 0
    """The end time, or 0 while the incident is open."""
    is_planned: bool = False
    """Whether the incident resulted from a planned change and nothing failed."""
    is_whole: bool = True
    """Whether the observing node was running and had quorum throughout the incident."""
    is_resting: bool = False
    """Whether automatic recovery has finished, so that any remaining outage needs an administrator."""
    left: list[str] = []
    """The manual steps that remained when the incident ended."""
    key: str = ""
    """Identifies its first result or fencing operation. It is the same on all nodes, whatever their clocks say."""
    detection_ms: int = 0
    """The longest time that detecting the lost node or the failed monitor may have taken, or 0 if it is not known."""

    @property
    def began(self) -> int:
        """The time at which the incident was detected."""
        return self.steps[0].at

    @property
    def cause(self) -> str:
        """The description of the incident's cause, taken from the first entry of its timeline."""
        return self.steps[0].text

    @property
    def code(self) -> str:
        """The event code of the incident's cause."""
        return self.steps[0].event.code


def merged(accounts: Iterable[Incident], now: int) -> list[Incident]:
    """Merge the records of several nodes, keeping the most reliable record of each incident. Sort oldest first."""

    def uncertainty(one: Incident) -> tuple[int, ...]:
        widths = [most - least for least, most in (each.bounds(0, now) for each in one.outages)]
        is_unexplained = one.code in ("", Code.PENDING, Code.UNKNOWN)
        is_silent = one.code == Code.NODE_LOST and one.steps[0].event.value == SILENT
        gaps = not one.is_whole, not one.ended, not _proven(one), is_unexplained, is_silent
        return *gaps, -len(widths), max(widths, default=0)

    found: list[Incident] = []
    by_hour: dict[int, list[Incident]] = {}
    for one in sorted(map(_without_false_recoveries, accounts), key=uncertainty):
        if one.is_resting and not (one.outages or one.is_whole or one.ended):
            continue  # A returning node has withdrawn the outages, and discards the record once the cluster is idle.
        hours = range(one.began // _HOUR_MS - 1, (one.ended or now) // _HOUR_MS + 2)
        near = (other for hour in hours for other in by_hour.get(hour, ()))
        same = next((other for other in near if _is_same(other, one, now)), None)
        if same is not None:
            same.seen_by += [node for node in one.seen_by if node not in same.seen_by and one.is_whole]
            if not same.is_whole:
                same.outages = [_widened(each, one) for each in same.outages]
            continue
        found.append(one)
        for hour in hours[1:-1]:
            by_hour.setdefault(hour, []).append(one)
    return sorted(found, key=lambda one: one.began)


def _without_false_recoveries(incident: Incident) -> Incident:
    """Join two outages of a service if both are due to the same node, and no operation ended the first.

    Releases before 1.2 stored such a recovery when they read a CIB that did not show the node's loss yet.
    """
    outages: list[Outage] = []
    doubtful: dict[tuple[str, str], Outage] = {}
    for outage in incident.outages:
        if (first := doubtful.pop((outage.service, outage.lost_with), None)) is not None:
            outages.remove(first)
        outages.append(outage if first is None else replace(outage, well_at=min(first.well_at, outage.well_at)))
        if outage.lost_with and not outage.down_at and outage.rising_at == outage.back_at:
            doubtful[outage.service, outage.lost_with] = outages[-1]
    return replace(incident, outages=outages)


def _widened(outage: Outage, other: Incident) -> Outage:
    """Return a service outage extended to cover the downtime that another node recorded for the same service.

    A node that saw only part of an incident may have missed that the service went down a second time.
    """
    started = (each for each in other.outages if each.service == outage.service and each.rising_at < each.back_at)
    longest = max(
        (each for each in started if each.lost_with), key=lambda each: each.back_at - each.well_at, default=None
    )
    if longest is None or not outage.back_at:
        return outage
    most = longest.back_at - longest.well_at
    back_at = max(outage.back_at, min(outage.well_at + most, longest.back_at))
    return replace(outage, well_at=min(outage.well_at, back_at - most), back_at=back_at)


def _proven(one: Incident) -> set[str]:
    """Return the services that were certainly down during an incident.

    An outage is certain if a node with quorum observed it, or if the node that ran the service was fenced.
    """
    return {each.service for each in one.outages if each.down_at and each.back_at and (one.is_whole or each.lost_with)}


def _is_same(one: Incident, other: Incident, now: int) -> bool:
    if one.seen_by[0] == other.seen_by[0]:
        return False
    if _is_view_of_isolated_node(other, one):
        return True
    if not _proven(other) <= {each.service for each in one.outages}:
        return False  # The first observer missed that outage, or recorded an unrelated event at the same time.
    if one.key and one.key == other.key:
        return True
    if any(not _covers(one, each, now) for each in other.outages if each.service in _proven(other)):
        return False
    overlaps = max(one.began, other.began) <= min(one.ended or now, other.ended or now) + _MARGIN_MS
    if overlaps and one.is_whole and not other.is_whole and other.seen_by[0] in one.nodes:
        return True  # an isolated node reports its own isolation as the loss of the others
    return overlaps and not {*one.services, *one.nodes}.isdisjoint({*other.services, *other.nodes})


def _is_view_of_isolated_node(record: Incident, loss: Incident) -> bool:
    """Return whether a lost node's `record` only blames nodes that have themselves witnessed its `loss` with quorum."""
    is_own_loss = loss.is_whole and not record.is_whole and record.seen_by[0] in loss.nodes
    is_simultaneous = abs(record.began - loss.began) <= max(loss.detection_ms, record.detection_ms) + _MARGIN_MS
    blamed = {each.lost_with for each in record.outages if each.service in _proven(record)}
    return is_own_loss and is_simultaneous and blamed <= {*loss.seen_by, *loss.nodes} and blamed != set(loss.nodes)


def _covers(one: Incident, outage: Outage, now: int) -> bool:
    """Return whether the incident `one` already records `outage`.

    This is so if it has an outage of the same service that overlaps the confirmed downtime in `outage`.
    """
    return any(
        each.service == outage.service
        and max(each.well_at, outage.down_at) <= min(each.back_at or now, outage.back_at) + _MARGIN_MS
        for each in one.outages
    )
