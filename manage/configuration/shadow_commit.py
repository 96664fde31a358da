"""Replace a CIB's whole configuration with that of a shadow CIB."""

from __future__ import annotations

from msgspec import Struct

from cib.requests import Request
from cib.tree.xml import Element, clone, to_line
from manage.cib_backend import Backend, read_cib
from manage.configuration.running_resource_removal import RemovalEffect, predict_removal, removed_running_primitives
from manage.configuration.sections import configuration_in
from manage.configuration.undeclared_values import keep_cluster_state
from manage.configuration.working_copy import WorkingCopy


class Replacement(Struct, frozen=True):
    """The change that a shadow CIB makes, and warnings about the values that the cluster maintains."""

    change: WorkingCopy
    warnings: list[str]

    def removal(self) -> RemovalEffect | None:
        """Predict what happens to the running resources that the shadow CIB lacks, if there are any."""
        names = removed_running_primitives(self.change.base, self.change.root)
        return predict_removal(names, self.change.document) if names else None


def plan_replacement(shadow: Element, target: Backend) -> Replacement:
    """Compare a shadow CIB with the target's current CIB. Raises BackendError."""
    change = WorkingCopy(read_cib(target))
    change.replace_configuration(clone(configuration_in(shadow)))
    return Replacement(change, keep_cluster_state(configuration_in(change.base), change))


def commit_shadow(shadow: Element, target: Backend, force: bool) -> Replacement:
    """Write a shadow CIB's configuration, and return what was written. Raises BackendError.

    An earlier plan is not reused, because promotion scores may have changed while the user reviewed it.
    """
    plan = plan_replacement(shadow, target)
    target.apply([Request(op="replace", section="configuration", xml=to_line(plan.change.root).encode())], force)
    return plan
