"""The backup of a draft in the browser, which survives a console restart or node failure. Secrets are masked."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from cib.access.masking import Place, find_secrets
from cib.tree.xml import Element
from ipc.tool_error import Failure
from manage.configuration.editing.masked_secrets import owner_of
from manage.configuration.editing.object_sort_order import as_loaded
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.working_copy import WorkingCopy
from manage.frontend.drafts.draft import Draft, copy_of, rejecting_invalid_characters
from manage.frontend.drafts.store import Drafts
from manage.frontend.drafts.text_editing import lines_of, replace_from_text


class BrowserCopy(Struct, frozen=True):
    """The browser's backup of a configuration draft: each changed object in crm syntax, before and after the change."""

    names: tuple[str, ...]
    was: str
    lines: str
    secrets: tuple[tuple[str, str], ...] = ()
    """The object and name of each changed secret. The values are not saved and must be entered again."""


def browser_backup(draft: Draft) -> BrowserCopy:
    """Return the backup of a draft for the browser to store."""
    copy = copy_of(draft.stage)
    names = draft.stage.names
    before, after = (
        lines_of(each, as_loaded([element for name in names for element in each.find_all(name)]))
        for each in (WorkingCopy(copy.base), copy)
    )
    return BrowserCopy(names, before, after, tuple(_changed_secrets(copy, names)))


def _changed_secrets(copy: WorkingCopy, names: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    before = {place.key: place.value for place in find_secrets(configuration_in(copy.base))}
    for name in names:
        yield from ((name, place.name) for place in _own_secrets(copy, name) if before.get(place.key) != place.value)


def _own_secrets(copy: WorkingCopy, name: str) -> dict[Place, str]:
    """Return the masked text of each secret attribute of an object, excluding those of its members."""
    found = (each for element in copy.find_all(name) for each in find_secrets(element).items())
    return {place: masked for place, masked in found if place.attribute and owner_of(place) == name}


def restore_draft(drafts: Drafts, kept: BrowserCopy, user: str, now: Element) -> Draft:
    """Create a draft from a browser's backup. Changes that others made in the meantime are preserved.

    Raise Failure or LanguageError if the backup cannot be loaded.
    """
    wanted = WorkingCopy(_with_objects(now, kept.names, kept.lines))
    for name, secret in kept.secrets:
        for place, masked in _own_secrets(wanted, name).items():
            if place.name == secret:
                wanted.document.set_attribute(place.element, place.attribute, masked)
    try:
        before = _with_objects(now, kept.names, kept.was)
    except Failure:
        before = now  # The original objects depend on something that was deleted.
    draft = Draft(user, now)
    draft.add_stage(before, wanted.cib, "restored from the browser")
    drafts.keep(draft)
    return draft


def _with_objects(now: Element, names: tuple[str, ...], lines: str) -> Element:
    """Return a copy of the CIB in which `lines` replaces the named objects."""
    copy = WorkingCopy(now)
    with rejecting_invalid_characters():
        replace_from_text(copy, lines, [element for name in names for element in copy.find_all(name)])
    return copy.cib
