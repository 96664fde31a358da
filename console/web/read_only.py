"""Applies a user's write restrictions to shared snapshots, so that pages omit forbidden buttons."""

from __future__ import annotations

from typing import ClassVar

from cib.access.lists import Subject, are_in_force, may_write_something
from console.answers.permitted_orders import AclSnapshot, Operated
from console.document_source import Reading
from console.picture import Picture, Watcher
from manage.actions.access_roles import OPERATE, role_of
from manage.backend import Backend


class _Seen(Picture):
    """A read-only view of a snapshot that shares the original's cached values."""

    why: ClassVar[str]

    @property
    def read_only(self) -> str:
        return super().read_only or self.why


class _ByChoice(_Seen):
    why = "this session is read-only"


class _ByList(_Seen):
    why = "your ACL grants read-only access"


class Onlooker(Watcher):
    """Wraps a shared snapshot cache and marks its snapshots with one user's write restrictions."""

    def __init__(self, watcher: Watcher, subject: Subject, *, looks_only: bool) -> None:
        self._watcher, self._subject, self._looks_only = watcher, subject, looks_only

    @property
    def backend(self) -> Backend | None:
        return self._watcher.backend

    def picture(self) -> Picture:
        return self._seen(self._watcher.picture())

    def overview(self) -> Picture:
        return self._seen(self._watcher.overview())

    def _seen(self, found: Picture) -> Picture:
        kind = _ByChoice if self._looks_only else self._by_lists(found.reading)
        if kind is None:
            return found
        seen = object.__new__(kind)
        seen.__dict__ = found.__dict__
        if isinstance(seen, AclSnapshot):
            seen.subject = self._subject
        return seen

    def _by_lists(self, reading: Reading) -> type[Picture] | None:
        """Return the snapshot class for the user's visible ACLs.

        This affects only the display, as the controller enforces ACLs.
        """
        document = reading.document
        if reading.part is not None and not reading.part.writes:
            return _ByList
        if not are_in_force(document, self._subject):
            return None
        if not may_write_something(document, self._subject):
            return _ByList
        return Operated if role_of(document, self._subject) == OPERATE else AclSnapshot
