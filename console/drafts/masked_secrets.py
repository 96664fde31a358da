"""Detects secrets that were masked for the browser and could not be restored."""

from __future__ import annotations

from cib.values.validation_reports import Report
from manage.configuration.secrets_check import MASKED, new_masks
from manage.configuration.sections import kind_of, object_id
from manage.configuration.working_copy import WorkingCopy


def masks_left(copy: WorkingCopy) -> list[Report]:
    """Return an error for each secret placeholder whose real value is unknown, so that the placeholder is not saved."""
    text = "the value of the secret {} is no longer available: enter it again"
    return [
        Report(MASKED, "error", text.format(place.name), kind_of(element), object_id(element))
        for element, place in new_masks(copy)
    ]
