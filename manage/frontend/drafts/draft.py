"""A draft with its undo history, merged on demand into the current configuration.

Each step stores both its base and its result. Undoing a step therefore preserves changes that other users made in the
meantime.
"""

from __future__ import annotations

import secrets
import time
import zlib
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count

from msgspec import Struct
from msgspec.structs import replace

from cib.tree.elements import Tree
from cib.tree.xml import Element, clone, parse_xml, serialise
from ipc.tool_error import INVALID_CHARACTER_MESSAGE, is_invalid_character_error
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.merge_documents import (
    Key,
    MergeConflict,
    canonical_xml,
    merged,
    put_object,
    top_objects,
)
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.working_copy import WorkingCopy

STEPS_MAX = 100
SAID_MAX = 100
BYTES_MAX = 4 << 20
"""The size limit of a draft's undo history. The oldest steps are dropped first."""
_numbers = count(1)


class DraftStage(Struct, frozen=True):
    """One entry in the undo history of a configuration draft.

    `base` is the CIB without the draft's changes, and `text` is the CIB with them. Both are compressed.
    """

    number: int
    """An ID that is unique across all drafts."""
    said: str
    """A description of the edit."""
    names: tuple[str, ...]
    """The objects that differ from the base."""
    base: bytes
    text: bytes


class DraftedConfiguration(Struct, frozen=True):
    """The read-only result of merging a draft into the current configuration."""

    stage: int
    copy: WorkingCopy
    """The merged configuration. Conflicting values are taken from the draft."""
    clashes: tuple[MergeConflict, ...]
    """The conflicts that must be resolved before the draft can be applied."""
    names: tuple[str, ...]
    """The objects that were added, changed or removed."""


class Submission(Struct, frozen=True):
    """A web form that was saved to a draft."""

    form: str
    """The ID that the form received when it was opened."""
    digest: str
    """A hash of the submitted values."""
    editor: str = ""
    """The URL query that reopens the edited object. Empty if the form edited no single object."""


class Draft:
    """A user's pending configuration changes, with undo and redo.

    Only the page rendering thread may edit a draft. Other threads may read `stage`. The `now` argument of each method
    is a CIB without status, which must not be modified. For an edit, it is the version that the user saw. Later changes
    by other users are then merged by `view`.
    """

    def __init__(self, user: str, now: Element) -> None:
        self.name, self.user = secrets.token_hex(4), user
        self.began = self.used = int(time.time())
        """The times of creation and last use, in seconds since the epoch."""
        self.applied = 0
        """The number of the stage that was last applied."""
        packed = _packed(now)
        self._at: tuple[tuple[DraftStage, ...], int] = (DraftStage(next(_numbers), "", (), packed, packed),), 0
        """All stages and the index of the current one."""
        self.rejected: tuple[int, tuple[str, ...]] = 0, ()
        """The number of the stage that the cluster last rejected, and its errors."""
        self._seen: tuple[Element, bool, DraftedConfiguration] | None = None
        self.sent: deque[Submission] = deque(maxlen=STEPS_MAX)
        """The submitted forms, used to ignore duplicate submissions."""
        self.read: dict[str, str] = {}
        """The `SeenVersions` key of the version in which an API client last read each object or conflict."""

    @property
    def stage(self) -> DraftStage:
        """Return the draft's state at the current position in its undo history."""
        stages, place = self._at
        return stages[place]

    @property
    def is_applied(self) -> bool:
        """Return whether the draft, in its current state, has been applied to the cluster."""
        return self.applied == self.stage.number

    @property
    def to_undo(self) -> str:
        """Describe the step that `undo` would revert. Return "" if there is none or the draft has been applied."""
        return "" if self.is_applied else self.stage.said

    @property
    def to_redo(self) -> str:
        """Describe the step that `redo` would restore, or return "" if there is none."""
        stages, place = self._at
        return stages[place + 1].said if place + 1 < len(stages) else ""

    def view(self, now: Element) -> DraftedConfiguration:
        """Return the draft merged into the current configuration."""
        stage, applied = self.stage, self.is_applied
        seen = self._seen
        if seen is None or (seen[1], seen[2].stage) != (applied, stage.number) or not _is_same(seen[0], now):
            # An applied draft has no pending changes, even if its objects have changed again.
            seen = self._seen = now, applied, merge_stage(replace(stage, base=stage.text) if applied else stage, now)
        return seen[2]

    def change(self, now: Element, said: str, work: Callable[[WorkingCopy], object]) -> list[str]:
        """Edit the configuration draft by calling `work`, as one undoable step, and return any messages for the user.

        If `work` raises an exception, the draft is unchanged. If an edited object had a merge conflict with the
        cluster's configuration, the conflict now counts as resolved.
        """
        view = self.view(now)
        copy = WorkingCopy.between(now, view.copy.cib)
        with rejecting_invalid_characters():
            work(copy)
        before, after = top_objects(view.copy.root), top_objects(copy.root)
        clashes = [
            each for each in view.clashes if canonical_xml(before.get(each.key)) == canonical_xml(after.get(each.key))
        ]
        self._step(now, said, copy.cib, clashes)
        return copy.notices

    def decide(self, now: Element, name: str, whose: str) -> None:
        """Resolve a conflict in favour of the cluster (`theirs`) or the draft (`yours`). Raises LanguageError."""
        view = self.view(now)
        clash = next((each for each in view.clashes if each.name == name), None)
        if clash is None:
            raise LanguageError("", f"'{name}' no longer has a conflict")
        if whose not in ("theirs", "yours"):
            raise LanguageError("", f"invalid choice '{whose}': expected theirs or yours")
        document = clone(view.copy.cib)
        if whose == "theirs":
            _put(document, clash.key, clash.resolved("theirs"))
        self._step(now, f"keep {whose} for {name}", document, [each for each in view.clashes if each is not clash])

    def undo(self) -> str:
        """Undo the last step and return its description, or "" if there is none."""
        said, (stages, place) = self.to_undo, self._at
        if said:
            self._at = stages, place - 1
        return said

    def redo(self) -> str:
        """Redo the last undone step and return its description."""
        said, (stages, place) = self.to_redo, self._at
        if said:
            self._at = stages, place + 1
        return said

    def _step(self, now: Element, said: str, document: Element, clashes: list[MergeConflict]) -> None:
        """Add an edit to the draft's undo history, and rebase the draft on the current CIB.

        Objects with unresolved merge conflicts are not rebased, because that would hide the conflicts.
        """
        view = self.view(now)
        if len(clashes) == len(view.clashes) and canonical_xml(document) == canonical_xml(view.copy.cib):
            return
        base = now if not clashes else clone(now)
        for each in clashes:
            _put(base, each.key, each.was)
        self.add_stage(base, document, said)

    def add_stage(self, base: Element, document: Element, said: str) -> None:
        """Add an entry to the draft's undo history.

        `base` is the CIB without the draft's changes, and `document` is the CIB with them.
        """
        names = tuple(touched_names(WorkingCopy.between(base, document)))
        made = DraftStage(next(_numbers), said[:SAID_MAX] or "a change", names, _packed(base), _packed(document))
        stages, place = self._at
        kept = (*stages[: place + 1], made)[-STEPS_MAX:]
        while len(kept) > 2 and sum(len(each.base) + len(each.text) for each in kept) > BYTES_MAX:
            kept = kept[1:]
        # The oldest remaining stage cannot be undone.
        self._at = (replace(kept[0], said=""), *kept[1:]), len(kept) - 1


@contextmanager
def rejecting_invalid_characters() -> Iterator[None]:
    """Convert errors about characters that are invalid in XML into LanguageError."""
    try:
        yield
    except ValueError as error:
        if not is_invalid_character_error(error):
            raise
        raise LanguageError("", INVALID_CHARACTER_MESSAGE) from None


def _is_same(one: Element, other: Element) -> bool:
    """Return whether two CIBs have the same configuration section."""
    return one is other or serialise(configuration_in(one)) == serialise(configuration_in(other))


def copy_of(stage: DraftStage) -> WorkingCopy:
    """Return an editable configuration built from one entry of a draft's undo history.

    The draft's edits appear in it as uncommitted changes.
    """
    return WorkingCopy.between(parse_xml(zlib.decompress(stage.base)), parse_xml(zlib.decompress(stage.text)))


def merge_stage(stage: DraftStage, now: Element) -> DraftedConfiguration:
    """Merge the changes in a saved state of a draft into the cluster's current configuration."""
    document, clashes = merged(copy_of(stage), now)
    for each in clashes:
        _put(document.root, each.key, each.resolved("yours"))
    copy = WorkingCopy.between(now, document.root)
    return DraftedConfiguration(stage.number, copy, tuple(clashes), tuple(touched_names(copy)))


def _put(document: Element, key: Key, wanted: Element | None) -> None:
    put_object(Tree(document), key, top_objects(configuration_in(document)).get(key), wanted, wanted)


def _packed(document: Element) -> bytes:
    return zlib.compress(serialise(document), 1)
