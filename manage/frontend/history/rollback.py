"""Actions that undo one configuration change or roll back to an earlier version."""

from __future__ import annotations

import re
from collections.abc import Sequence

from msgspec import Struct

from cib.access.masking import find_masks
from cib.tree.xml import parse_xml
from ipc import exit_codes
from ipc.change_intent import Intent
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.configuration.checks.precommit_checks import CheckPolicy
from manage.configuration.versions.recorded_changes import RecordedChange
from manage.configuration.versions.undo import (
    NothingToUndo,
    ReportingProgress,
    conflicting_names,
    undo_change,
    undo_conflicts,
    with_current_secrets,
)
from manage.frontend.actions.catalogue import ActionDefinition, Order, ProgressCallback
from manage.frontend.history.configuration_versions import Version

UNDO_VERSION, ROLL_BACK = "version.take-back", "version.go-back"
"""The undo and rollback actions. Their target is a version number."""
KEPT_MAX, KEPT_CHARACTERS_MAX = 50, 32 << 20
"""Limits on the versions cached for undo. A user must open an evicted version again."""
NAMED_MAX = 20


class Documents(Struct, frozen=True):
    """A configuration version and its predecessor, as XML without the status section."""

    version: Version
    before: str
    """The configuration without the change. Empty if no earlier version is archived."""
    after: str
    masked: bool = False
    """Whether secrets are masked, as they are in data from another node."""
    hidden: list[str] = []
    """The objects in which this version changed a masked secret."""
    moved: str = ""
    """The resource that the change moved. The undo returns it to `moved_from`."""
    moved_from: str = ""
    obstacle: str = ""
    """Why `before` and `after` do not differ by exactly one recorded change. Empty if they do."""


class InTheWay(Struct, frozen=True):
    """A configuration object that prevents a change from being undone, because the object was modified again later."""

    object: str
    by: list[Version]
    """The later versions that mention the object, newest first."""


def clashes(found: Documents, current: bytes, later: Sequence[Version]) -> list[InTheWay]:
    """Return the conflicts that prevent undoing a change. Raises Failure."""
    if not found.before:
        return []
    before, after = _texts(found, current)
    names = [name for clash in undo_conflicts(current, before, after) for name in conflicting_names(clash)]
    return [InTheWay(name, [one for one in later if _is_about(one, name)]) for name in names]


def _is_about(version: Version, name: str) -> bool:
    word = re.compile(rf"(?<![\w.-]){re.escape(name)}(?![\w.-])")
    return any(word.search(each) for each in version.changed)


def _texts(found: Documents, current: bytes) -> tuple[bytes, bytes]:
    before, after = found.before.encode(), found.after.encode()
    if found.masked:
        return with_current_secrets(before, current), with_current_secrets(after, current)
    return before, after


class RollbackActions:
    """Provides undo and rollback actions for the versions that each user has recently viewed."""

    def __init__(self) -> None:
        self._known: dict[tuple[str, str], tuple[Documents, tuple[Version, ...]]] = {}

    def keep(self, user: str, found: Documents, later: Sequence[Version]) -> None:
        """Cache a version so that the user can undo or restore it. `later` lists the subsequent versions."""
        self._known.pop((user, found.version.version), None)
        self._known[user, found.version.version] = found, tuple(later)
        while len(self._known) > KEPT_MAX or (len(self._known) > 1 and self._size() > KEPT_CHARACTERS_MAX):
            self._known.pop(next(iter(self._known)), None)

    def _size(self) -> int:
        return sum(len(found.before) + len(found.after) for found, _ in self._known.values())

    def kind(self, order: Order, user: str) -> ActionDefinition:
        """Return the definition of an undo or rollback.

        Raise Failure unless the user has recently viewed the version.
        """
        known = self._known.get((user, order.name))
        if known is None:
            text = f"review version '{order.name}' first, at /history/versions/{order.name}"
            raise Failure(exit_codes.NO_SUCH, text)
        found, later = known
        return _undo_action(found) if order.action == UNDO_VERSION else _rollback_action(found, later)


def _undo_action(found: Documents) -> ActionDefinition:
    version = found.version
    if not found.before:
        text = f"cannot undo version {version.version}: the previous configuration is no longer archived"
        raise Failure(exit_codes.NO_SUCH, text)
    if found.obstacle:
        raise Failure(exit_codes.NO_SUCH, f"cannot undo version {version.version}: {found.obstacle}")
    if found.masked and found.hidden:
        text = (
            f"this configuration version changed a password of {', '.join(found.hidden)}, and the old "
            f"password is only available on {version.kept_by[0]}"
        )
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, text, ("Undo the change in the console of that node.",))

    def work(backend: Backend, order: Order, tell: ProgressCallback) -> None:
        intent = Intent(text=version.intent, moved=found.moved, moved_from=found.moved_from)
        change = RecordedChange(*_texts(found, backend.parsed().to_bytes_without_status()), intent)
        for warning in undo_change(backend, change, CheckPolicy(), ReportingProgress(tell)):
            tell(warning)

    about = version.intent or ", ".join(version.changed[:3]) or "the change"
    return ActionDefinition("Undo this change", f"Undo: {about} (version {{}})", "", work)


def _rollback_action(found: Documents, later: Sequence[Version]) -> ActionDefinition:
    def work(backend: Backend, order: Order, tell: ProgressCallback) -> None:
        current, data = backend.parsed().to_bytes_without_status(), found.after.encode()
        if found.masked:
            data = with_current_secrets(data, current)
            if any(True for _ in find_masks(parse_xml(data))):
                text = "this version contains old passwords: roll back in the console of the node that archived it"
                raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, text)
        since = RecordedChange(data, current)
        intent = f"rolled back to version {found.version.version}"
        try:
            warnings = undo_change(backend, since, CheckPolicy(), ReportingProgress(tell), text=intent)
        except NothingToUndo as error:
            warnings = ["The configuration already matches this version.", *error.details]
        for warning in warnings:
            tell(warning)
        for one in later[:NAMED_MAX]:
            who = f" by {one.user}" if one.user else ""
            tell(f"Also undone: {', '.join(one.changed) or 'an unnamed change'}{who} ({one.version})")
        if len(later) > NAMED_MAX:
            tell(f"And {len(later) - NAMED_MAX} more.")
        if later:
            tell("Values that the cluster or its agents maintain, such as promotion scores, are not rolled back.")

    return ActionDefinition("Roll back to this version", "Roll back to version {}", "", work)
