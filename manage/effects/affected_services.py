"""Predicts the effects of a working copy's changes on the services."""

from __future__ import annotations

from cib.errors import CibError
from manage.configuration.working_copy import WorkingCopy
from manage.effects.prediction import PredictedEffects
from manage.effects.service_steps import AffectedService as AffectedService


def affected_services(change: WorkingCopy) -> list[AffectedService] | None:
    """Return the services that a commit would affect, or None if the CIB is unusable."""
    try:
        return PredictedEffects(change.base, change.cib).services
    except CibError:
        return None


def interruption_warnings(change: WorkingCopy) -> list[str]:
    """Return a sentence for each service that a commit interrupts."""
    try:
        return PredictedEffects(change.base, change.cib).warnings
    except CibError:
        return []
