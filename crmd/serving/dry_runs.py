"""Answers a TryWrites request from a snapshot of the replica. Pure, so that a separate process can run it."""

from __future__ import annotations

import msgspec

from cib.access.acls import Subject
from cib.errors import CibError
from cib.operations import read
from cib.replication.dry_run import WriteConditions, try_writes
from cib.requests import Request
from cib.schema import validate
from crmd.messages import Failed, TryWrites, WritesTried

_SMALL_REQUESTS_MAX = 8


class DryRun(msgspec.Struct, frozen=True):
    """The input for a dry run of CIB writes: the request, the user whose ACLs apply, and the state of the cluster."""

    request: TryWrites
    user: str
    conditions: WriteConditions

    @property
    def is_small(self) -> bool:
        """Whether the dry run is cheap enough to perform in the event loop.

        The result is always False if ACLs apply to the user, because ACLs can contain expensive XPath expressions.
        """
        writes = self.request.writes
        requests = [each for write in writes for each in write.requests]
        size = len(self.conditions.document) + sum(len(each.xml) for each in requests)
        is_short = max(len(writes), len(requests)) <= _SMALL_REQUESTS_MAX
        return not self.user and is_short and size < self.conditions.settings.try_from


def answer(job: DryRun) -> WritesTried | Failed:
    """Perform a dry run of CIB writes.

    Return the resulting CIB as the user may read it, or the error of the first rejected write.
    """
    try:
        document, outcomes = try_writes(job.conditions, job.request.writes, job.user, validate)
    except CibError as error:
        return Failed(job.request.id, error.rc, error.text, error.details)
    try:
        xml = read(document, Request("query"), Subject.of(job.user))
    except CibError as error:
        if not outcomes:
            return Failed(job.request.id, error.rc, error.text, error.details)
        text = f"this change would lock you out, so give yourself an ACL role first. After the change, {error.text}"
        return Failed(job.request.id, error.rc, text)
    if not outcomes:
        return WritesTried(job.request.id, xml)
    kept_on = len(job.conditions.role.members) if outcomes[-1].configuration else 0
    return WritesTried(job.request.id, xml, outcomes[-1].results, kept_on)
