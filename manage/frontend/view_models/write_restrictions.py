"""Applies a user's write restrictions to shared snapshots, so that pages omit forbidden buttons."""

from __future__ import annotations

from typing import ClassVar

from cib.access.acls import Subject, acls_apply, may_write_something
from manage.access.acl_roles import OPERATE, role_of
from manage.cib_backend import Backend
from manage.frontend.cib_source import LoadedCib
from manage.frontend.cluster_snapshot import Snapshot, SnapshotCache
from manage.frontend.view_models.permitted_actions import AclSnapshot, OperatorSnapshot


class _ReadOnlySnapshot(Snapshot):
    """A read-only view of a snapshot that shares the original's cached values."""

    why: ClassVar[str]

    @property
    def read_only(self) -> str:
        return super().read_only or self.why


class _ReadOnlySession(_ReadOnlySnapshot):
    why = "this session is read-only"


class _ReadOnlyAcl(_ReadOnlySnapshot):
    why = "your ACL grants read-only access"


class RestrictedSnapshots(SnapshotCache):
    """Wraps a shared snapshot cache and marks its snapshots with one user's write restrictions."""

    def __init__(self, watcher: SnapshotCache, subject: Subject, *, looks_only: bool) -> None:
        self._watcher, self._subject, self._looks_only = watcher, subject, looks_only

    @property
    def backend(self) -> Backend | None:
        return self._watcher.backend

    def snapshot(self) -> Snapshot:
        return self._seen(self._watcher.snapshot())

    def overview(self) -> Snapshot:
        return self._seen(self._watcher.overview())

    def _seen(self, found: Snapshot) -> Snapshot:
        kind = _ReadOnlySession if self._looks_only else self._by_lists(found.reading)
        if kind is None:
            return found
        seen = object.__new__(kind)
        seen.__dict__ = found.__dict__
        if isinstance(seen, AclSnapshot):
            seen.subject = self._subject
        return seen

    def _by_lists(self, reading: LoadedCib) -> type[Snapshot] | None:
        """Choose the `Snapshot` subclass that reflects the user's ACL restrictions, or None if no ACLs apply.

        This only affects what the console displays. The controller enforces the ACLs.
        """
        document = reading.document
        if reading.part is not None and not reading.part.writes:
            return _ReadOnlyAcl
        # The role of a user who reads only a part of the CIB may be hidden.
        subject = self._subject if reading.part is None else Subject(self._subject.user, self._subject.groups)
        if not acls_apply(document, subject):
            return None
        if not may_write_something(document, subject):
            return _ReadOnlyAcl
        return OperatorSnapshot if role_of(document, subject) == OPERATE else AclSnapshot
