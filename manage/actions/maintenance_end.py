"""Predicts the stops and fencing that follow when the cluster resumes managing resources."""

from __future__ import annotations

from cib.errors import CibError
from cib.tree.xml import Element, finder
from cib.values.scalars import is_true
from manage.configuration.working_copy import WorkingCopy
from manage.effects.prediction import PredictedEffects
from manage.simulation.transition_steps import PlannedStep

_SWITCHES = finder("configuration//nvpair[@name='maintenance-mode' or @name='maintenance' or @name='is-managed']")


def interruptions_after_maintenance(change: WorkingCopy) -> list[PlannedStep]:
    """Return the interruptions that a change causes, or nothing if the change ends no form of maintenance.

    The prediction uses the recorded state. The probes that follow may find that a service was changed by hand.
    """
    if _suspensions(change.base) <= _suspensions(change.cib):
        return []
    try:
        return PredictedEffects(change.base, change.cib).interruptions
    except CibError:
        return []  # The commit reports an unusable configuration.


def _suspensions(cib: Element) -> set[str | None]:
    return {
        each.get("id") for each in _SWITCHES(cib) if is_true(each.get("value")) != (each.get("name") == "is-managed")
    }
