"""The edit that replaces a CIB's whole configuration with that of a shadow CIB."""

from __future__ import annotations

from msgspec import Struct

from cib.tree.xml import Element, clone
from manage.cib_backend import Backend, read_cib
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.undeclared_values import keep_cluster_state
from manage.configuration.editing.working_copy import WorkingCopy


class Replacement(Struct, frozen=True):
    """The change that a shadow CIB makes, and warnings about the values that the cluster maintains."""

    change: WorkingCopy
    warnings: list[str]


def plan_replacement(shadow: Element, target: Backend) -> Replacement:
    """Compare a shadow CIB with the target's current CIB. Raises BackendError."""
    change = WorkingCopy(read_cib(target), with_status=False)
    change.replace_configuration(clone(configuration_in(shadow)))
    return Replacement(change, keep_cluster_state(configuration_in(change.base), change))
