"""Dry runs: writes are applied to a copy of the CIB by the same `Batch` that the DC uses for real writes."""

from __future__ import annotations

import sys
from collections.abc import Sequence

import msgspec

from cib.configuration import voters
from cib.document import Document
from cib.operations import Validator
from cib.replica_messages import Forward, Settled
from cib.replication.acknowledgement import Acknowledgements
from cib.replication.configuration_cache import ConfigurationParts
from cib.replication.events import RoleChanged
from cib.replication.replica_state import ReplicaSettings, ReplicaState
from cib.replication.version_history import HistoryPoint, WriteId
from cib.replication.write_batch import Batch
from cib.requests import Write


class WriteConditions(msgspec.Struct, frozen=True):
    """A snapshot of the state that decides whether a write is accepted."""

    document: bytes
    point: HistoryPoint
    role: RoleChanged
    """The role that the DC has in the current view."""
    settings: ReplicaSettings
    disk_failure: str
    """The last write error of this node's disk, if any."""


def try_writes(
    conditions: WriteConditions, writes: Sequence[Write], user: str, validator: Validator
) -> tuple[Document, list[Settled]]:
    """Apply CIB writes as a dry run, and return the resulting CIB and the outcome of each write.

    Raise `CibError` for the first write that is rejected.
    """
    document, role = Document.from_bytes(conditions.document), conditions.role
    holding = ReplicaState(ConfigurationParts(document), conditions.point, validator)
    settings = msgspec.structs.replace(conditions.settings, apart_from=sys.maxsize)
    disks = Acknowledgements()
    if conditions.disk_failure:
        disks.record_disk_failure(settings.node, conditions.disk_failure)

    def obstacle() -> str:
        return disks.obstacle(role, voters(document))

    outcomes: list[Settled] = []
    for number, write in enumerate(writes):
        before = voters(document)
        batch = Batch(holding, role, obstacle, settings)
        batch.apply(Forward(WriteId(settings.node, 0, number), 0, write.requests, user, force=write.force))
        outcomes += [accepted.settled for accepted in batch.pop_accepted()[0]]
        if (after := voters(document)) != before:
            role = msgspec.structs.replace(role, votes=after)
    return document, outcomes
