"""A draft as plain values: pages and JSON are made of them. Secrets are masked."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct

from cib.tree.xml import Element
from console.drafts.draft import Draft, DraftedConfiguration
from console.drafts.review import DraftProblem
from console.drafts.texts import with_members
from manage.comparison import differences
from manage.configuration.merge_documents import Clash
from manage.configuration.sections import kind_of, object_id
from manage.configuration.show import text_of
from manage.configuration.working_copy import WorkingCopy
from manage.language.secret_values import PATTERNS

_CONTEXT = 20
"""So many equal lines around what differs: nearly every object is shown whole."""
_WHOLE = 100_000
_SHOWN = "\0"
"""Stands between a line as it is and as it is shown; no line has it."""


class Changed(Struct, frozen=True):
    """An object that a draft changes."""

    name: str
    kind: str
    change: str
    """new, changed or gone"""
    lines: tuple[str, ...]
    """What differs, with `+` and `-` in front; lines that stay are there for orientation."""
    problems: tuple[DraftProblem, ...]
    also: tuple[str, ...]
    """Who else has a draft with it."""


class Contradiction(Struct, frozen=True):
    """An object that somebody else has changed in another way meanwhile. An empty text: it is not there."""

    name: str
    object: str
    """What people call it by; `name` has its element too, and is what decides about it."""
    was: str
    theirs: str
    yours: str
    lines: tuple[str, ...] = ()
    """What is to be decided: `-` is theirs, `+` is yours; the lines between name the resources that they are in."""
    changed_by: str = ""
    changed_at: str = ""
    """Who has changed the configuration last, and when."""


class DraftView(Struct, frozen=True):
    """A draft. Times are seconds since the epoch."""

    id: str
    began: int
    used: int
    applied: bool
    names: tuple[str, ...]
    undo: str
    """What the last step did; empty: nothing can be taken back."""
    redo: str
    contradictions: tuple[Contradiction, ...]
    objects: tuple[Changed, ...]
    problems: tuple[DraftProblem, ...]
    """Those that belong to none of the objects that it changes."""


def told(
    draft: Draft, view: DraftedConfiguration, problems: Iterable[DraftProblem], others: Iterable[Draft]
) -> DraftView:
    """All of a draft."""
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
        tuple(dict.fromkeys(each.user or "somebody" for each in others if name in each.stage.names)),
    )  # fmt: skip


def _differences(
    before: WorkingCopy, old: list[Element], after: WorkingCopy, new: list[Element], context: int = _CONTEXT
) -> list[str]:
    """That a secret has changed is told, and not from what to what."""
    texts = "\n".join(_masked_lines(before, old)), "\n".join(_masked_lines(after, new))
    return [
        line[0] + line.partition(_SHOWN)[2]
        for line in differences(*texts, ("was", "is"), context)
        if not line.startswith(("---", "+++", "@@"))
    ]


def _masked_lines(copy: WorkingCopy, elements: list[Element]) -> list[str]:
    """Lines as they are and as they are shown: by the former they are compared."""
    real, shown = (
        [line.removesuffix(" \\") for line in text_of(copy, elements, obscure=names).splitlines()]
        for names in ((), PATTERNS)
    )
    return [f"{line}{_SHOWN}{masked}" for line, masked in zip(real, shown, strict=True)]


def _contradiction(clash: Clash, view: DraftedConfiguration) -> Contradiction:
    texts = [
        text_of(view.copy, with_members([each])) if each is not None else ""
        for each in (clash.was, clash.theirs, clash.yours)
    ]
    there = next(each for each in (clash.yours, clash.theirs, clash.was) if each is not None)
    settled = clash.settled("theirs"), clash.settled("yours")
    theirs, yours = ([] if each is None else with_members([each]) for each in settled)
    root = view.copy.base
    return Contradiction(
        clash.name, object_id(there), texts[0], texts[1], texts[2],
        tuple(_decisive(_differences(view.copy, theirs, view.copy, yours, context=_WHOLE))),
        root.get("update-user", ""), root.get("cib-last-written", ""),
    )  # fmt: skip


def _decisive(lines: list[str]) -> Iterator[str]:
    """Those that differ, each below the first line of its object."""
    head = ""
    for line in lines:
        if not line[1:2].isspace():
            head = line if line[0] == " " else ""
        if line[0] != " ":
            yield from (head, line) if head else (line,)
            head = ""
