"""Set the target role of promotable clones, and find resources that the cluster is not managing."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.common.suggested_fix import Remedy, remedy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import find_resource, get_parameter, set_meta_of
from manage.state.status.queries import partial_status


def set_promotion(
    copy: WorkingCopy, name: str, *, promoted: bool, may_remove: Callable[[str], bool] = lambda what: True
) -> list[str]:
    """Set a promotable clone's target-role to Promoted or Unpromoted, using `set_meta_of`. Raises ActionError."""
    element = find_resource(copy, name)
    promotable = get_parameter(element, "meta_attributes", "promotable") or ""
    if element.tag != "master" and promotable.lower() not in ("true", "yes", "on", "1", "y"):
        raise ActionError(1, f"'{name}' is not a promotable clone, so it cannot be promoted or demoted")
    return set_meta_of(copy, name, "target-role", "Promoted" if promoted else "Unpromoted", may_remove)


class UnmanagedResource(Struct, frozen=True):
    """A resource that is unmanaged or in maintenance, with the reason and the remedy."""

    resource: str
    why: str
    remedy: Remedy

    @property
    def text(self) -> str:
        """A message fragment that says why the resource is not managed and which command makes it managed again."""
        return f"{self.why} until you run {self.remedy}"


def find_unmanaged(backend: Backend, names: list[str], on: str = "") -> list[UnmanagedResource]:
    """Return the named resources that are unmanaged or in maintenance. `on` restricts the check to one node."""
    status = partial_status(backend.parsed(), names)
    at_rest = {node.name for node in status.nodes if node.maintenance}
    views, found = list(status.resources), {}
    for view in views:  # The loop appends to this list.
        views += view.children
        parts = [part for part in view.primitives() if not on or on in (node.name for node in part.nodes)]
        if view.id not in names or all(part.managed and not part.maintenance for part in parts):
            continue
        if status.summary.maintenance_mode:
            why, way = "the cluster is in maintenance", remedy("crm maintenance off")
        elif resting := next((node.name for part in parts for node in part.nodes if node.name in at_rest), ""):
            why, way = f"its node {resting} is in maintenance", remedy("crm node ready", resting)
        elif any(part.maintenance for part in parts):
            why, way = "it is in maintenance", remedy("crm resource maintenance", view.id, "off")
        else:
            why, way = "it is unmanaged", remedy("crm resource manage", view.id)
        found[view.id] = UnmanagedResource(view.id, why, way)
    return list(found.values())
