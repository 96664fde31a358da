"""Secrets never leave: what was shown has masks in their place, which become the values again when it comes back."""

from __future__ import annotations

from cib.tree.xml import Element, children, descendants
from cib.values.reports import Report
from manage.configuration.masked_values import unmask
from manage.configuration.sections import RESOURCES, kind_of, object_id
from manage.configuration.working_copy import WorkingCopy
from manage.language.secret_values import MASK


def unmasked(element: Element, copy: WorkingCopy) -> Element:
    """An object that somebody has seen as XML, with the values behind its masks as far as they are known."""
    for part in reversed([part for part in descendants(element) if part.tag in RESOURCES and part is not element]):
        unmask(part, copy.root, copy.base)
    unmask(element, copy.root, copy.base)
    return element


def masks_left(copy: WorkingCopy) -> list[Report]:
    """Masks that would become values: whoever typed the secret has to do it again."""
    before = {pair.get("id") for pair in descendants(copy.base) if pair.get("value") == MASK}
    reports = []
    for element in copy.objects():
        kind, name = kind_of(element), object_id(element)
        for pair in (pair for part in children(element) if part.tag not in RESOURCES for pair in descendants(part)):
            if pair.get("value") == MASK and pair.get("id") not in before:
                text = f"{pair.get('name')} is secret, and not known here any more: type it again"
                reports.append(Report("secret.masked", "error", text, kind, name))
    return reports
