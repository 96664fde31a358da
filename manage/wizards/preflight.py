"""Runs the checks that a wizard needs on the live cluster before its configuration is committed."""

from __future__ import annotations

from manage.cib_backend import Backend
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import find_resource, set_parameter
from manage.resources.secrets.new_secrets import can_store_secrets
from manage.wizards.arguments import FilledWizard
from manage.wizards.postgresql_checks import Checked, check_database
from manage.wizards.service_checks import check_service_units

CHECKED_WIZARDS = ("postgresql-ha", "service")
_NEEDS_ROOT = (
    "only root on a cluster member can check the nodes and store the generated password outside the configuration"
)


def check_nodes(backend: Backend, copy: WorkingCopy, filled: FilledWizard) -> Checked:
    """Check the nodes for a wizard whose objects are already in `copy`."""
    if filled.wizard.name not in CHECKED_WIZARDS or not (backend.live or backend.is_dry_run):
        return Checked()
    if not can_store_secrets(backend):
        if filled.wizard.secrets:
            return Checked(problems=(_NEEDS_ROOT,))
        return Checked(warnings=("the nodes were not checked, because only root on a cluster member can do that",))
    if filled.wizard.name == "service":
        return check_service_units(copy, filled.texts)
    return check_database(copy, filled.texts["id"])


def apply_findings(copy: WorkingCopy, checked: Checked) -> None:
    """Add the settings that the checks have detected, and delete the objects that they found to be outdated."""
    for name, unit in checked.agents.items():
        copy.document.set_attribute(find_resource(copy, name), "type", unit)
    for name, addresses in checked.checked_addresses.items():
        set_parameter(copy, find_resource(copy, name), "instance_attributes", "check_tcp", addresses)
    if found := [name for name in checked.outdated_ids if copy.find(name) is not None]:
        copy.delete(found)
