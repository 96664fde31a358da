"""View models for drafts, used by pages and JSON responses. Secrets are masked."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct

from cib.tree.xml import Element
from ipc.access.secret_masking import PATTERNS
from manage.configuration.editing.merge_documents import MergeConflict
from manage.configuration.editing.sections import kind_of, object_id
from manage.configuration.editing.show import text_of
from manage.configuration.editing.text_diff import differences
from manage.configuration.editing.working_copy import WorkingCopy
from manage.frontend.drafts.draft import Draft, DraftedConfiguration
from manage.frontend.drafts.problems import DraftProblem
from manage.frontend.drafts.text_editing import with_members

_CONTEXT = 20
"""The number of context lines in a diff, enough to show almost any object in full."""
_WHOLE = 100_000
_SHOWN = "\0"
"""The separator between a line and its masked form. It cannot occur in a line."""


class Changed(Struct, frozen=True):
    """An object that a draft changes."""

    name: str
    kind: str
    change: str
    """The type of change: new, changed or gone."""
    lines: tuple[str, ...]
    """The diff, with `+` and `-` prefixes and context lines."""
    problems: tuple[DraftProblem, ...]
    also: tuple[str, ...]
    """Other users whose drafts change the same object."""


class Contradiction(Struct, frozen=True):
    """A merge conflict: a draft and another user have both changed the same configuration object.

    It holds the object's text in each version, which is empty if that version does not have the object.
    """

    name: str
    object: str
    """The object's ID for display. `name` also includes the element type and identifies the conflict."""
    was: str
    theirs: str
    yours: str
    lines: tuple[str, ...] = ()
    """The conflicting lines: `-` for the cluster's version and `+` for the draft's. Context lines name the resource."""
    changed_by: str = ""
    changed_at: str = ""
    """The time of the last configuration change, which `changed_by` made."""


class DraftView(Struct, frozen=True):
    """A draft with its changes, conflicts and validation problems. Times are in seconds since the epoch."""

    id: str
    began: int
    used: int
    applied: bool
    names: tuple[str, ...]
    undo: str
    """A description of the step that can be undone, if any."""
    redo: str
    contradictions: tuple[Contradiction, ...]
    objects: tuple[Changed, ...]
    problems: tuple[DraftProblem, ...]
    """Problems that do not belong to a changed object."""


def build_draft_view(
    draft: Draft, view: DraftedConfiguration, problems: Iterable[DraftProblem], others: Iterable[Draft]
) -> DraftView:
    """Build the view model of a draft."""
    found, also = list(problems), list(others)
    return DraftView(
        draft.name, draft.began, draft.used, draft.is_applied, view.names, draft.to_undo, draft.to_redo,
        tuple(_contradiction(each, view) for each in view.clashes),
        tuple(_changed(name, view, found, also) for name in view.names),
        tuple(each for each in found if each.object not in view.names),
    )  # fmt: skip


def _changed(name: str, view: DraftedConfiguration, problems: list[DraftProblem], others: list[Draft]) -> Changed:
    before, after = WorkingCopy(view.copy.base), view.copy
    old, new = before.find_all(name), after.find_all(name)
    change = "new" if not old else "gone" if not new else "changed"
    return Changed(
        name, kind_of((new or old)[0]), change, tuple(_differences(before, old, after, new)),
        tuple(each for each in problems if each.object == name),
        tuple(dict.fromkeys(each.user or "another user" for each in others if name in each.stage.names)),
    )  # fmt: skip


def _differences(
    before: WorkingCopy, old: list[Element], after: WorkingCopy, new: list[Element], context: int = _CONTEXT
) -> list[str]:
    """Return a diff that shows which secrets changed without revealing their values."""
    texts = "\n".join(_masked_lines(before, old)), "\n".join(_masked_lines(after, new))
    return [
        line[0] + line.partition(_SHOWN)[2]
        for line in differences(*texts, ("was", "is"), context)
        if not line.startswith(("---", "+++", "@@"))
    ]


def _masked_lines(copy: WorkingCopy, elements: list[Element]) -> list[str]:
    """Return objects as lines of crm syntax, each holding both the real text and the text with secrets masked.

    A diff can then compare the real values but display only the masked ones.
    """
    real, shown = (
        [line.removesuffix(" \\") for line in text_of(copy, elements, obscure=names).splitlines()]
        for names in ((), PATTERNS)
    )
    return [f"{line}{_SHOWN}{masked}" for line, masked in zip(real, shown, strict=True)]


def _contradiction(clash: MergeConflict, view: DraftedConfiguration) -> Contradiction:
    texts = [
        text_of(view.copy, with_members([each])) if each is not None else ""
        for each in (clash.was, clash.theirs, clash.yours)
    ]
    there = next(each for each in (clash.yours, clash.theirs, clash.was) if each is not None)
    settled = clash.resolved("theirs"), clash.resolved("yours")
    theirs, yours = ([] if each is None else with_members([each]) for each in settled)
    root = view.copy.base
    return Contradiction(
        clash.name, object_id(there), texts[0], texts[1], texts[2],
        tuple(_decisive(_differences(view.copy, theirs, view.copy, yours, context=_WHOLE))),
        root.get("update-user", ""), root.get("cib-last-written", ""),
    )  # fmt: skip


def _decisive(lines: list[str]) -> Iterator[str]:
    """Yield only the changed lines of a configuration diff. Each changed object's first line is included as context."""
    head = ""
    for line in lines:
        if not line[1:2].isspace():
            head = line if line[0] == " " else ""
        if line[0] != " ":
            yield from (head, line) if head else (line,)
            head = ""
