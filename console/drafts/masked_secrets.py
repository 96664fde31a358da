"""Restores the secrets that were masked in an object before it was sent to the browser."""

from __future__ import annotations

from cib.tree.xml import Element, children, descendants
from cib.values.validation_reports import Report
from manage.configuration.masked_secrets import unmask
from manage.configuration.sections import RESOURCES, kind_of, object_id
from manage.configuration.working_copy import WorkingCopy
from manage.language.secret_values import MASK


def unmasked(element: Element, copy: WorkingCopy) -> Element:
    """Replace the placeholders for hidden secrets in submitted XML with the real values, where those are known."""
    for part in reversed([part for part in descendants(element) if part.tag in RESOURCES and part is not element]):
        unmask(part, copy.root, copy.base)
    unmask(element, copy.root, copy.base)
    return element


def masks_left(copy: WorkingCopy) -> list[Report]:
    """Return an error for each secret placeholder whose real value is unknown, so that the placeholder is not saved."""
    before = {pair.get("id") for pair in descendants(copy.base) if pair.get("value") == MASK}
    reports = []
    for element in copy.objects():
        kind, name = kind_of(element), object_id(element)
        for pair in (pair for part in children(element) if part.tag not in RESOURCES for pair in descendants(part)):
            if pair.get("value") == MASK and pair.get("id") not in before:
                text = f"the value of the secret {pair.get('name')} is no longer available: enter it again"
                reports.append(Report("secret.masked", "error", text, kind, name))
    return reports
