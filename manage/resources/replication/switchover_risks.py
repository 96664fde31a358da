"""Finds the side effects that a change of the PostgreSQL primary would have (pure)."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from manage.resources.replication.promotable_instances import POSTGRESQL
from manage.resources.replication.replica_sync_state import Replica
from ocf.postgres.records import parse_report, report_name

BACKLOG_FILES = 3
"""The number of unarchived WAL files from which the archiver counts as behind."""


def unprotected_slots(primary: Replica, standbys: Sequence[Replica]) -> list[str]:
    """Return the primary's slots for other programs that some standby could not continue."""
    copies = [{slot.name for slot in each.details.slots if slot.is_synced} for each in standbys if each.details]
    names = (slot.name for slot in primary.details.slots) if primary.details else ()
    return [name for name in names if any(name not in each for each in copies)]


def switchover_risks(replicas: Sequence[Replica]) -> Iterator[str]:
    """Describe the side effects of a switchover. `replicas` belong to one database."""
    standbys = [each for each in replicas if not each.instance.is_promoted]
    for primary in replicas:
        name, place, details = primary.instance.resource, primary.instance.place, primary.details
        if not primary.instance.is_promoted or primary.instance.agent != POSTGRESQL:
            continue
        report = parse_report(primary.instance.attributes.get(report_name(name), ""))
        if report is not None and report.is_misconfigured:
            yield f"{name} on {place} has an invalid configuration, and will not start again. See 'crm cluster health'"
        if details is None:
            continue
        if details.failed_file or details.unarchived >= BACKLOG_FILES:
            yield (
                f"{name} on {place} has {details.unarchived} WAL file(s) that are not archived yet. "
                f"The archive is incomplete until {place} has archived them, so keep that node running"
            )
        if slots := unprotected_slots(primary, standbys):
            yield f"the new primary of {name} will lack these replication slots of {place}: {', '.join(slots)}"
