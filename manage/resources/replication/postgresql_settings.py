"""Changes single entries in the `settings` parameter of a PostgreSQL resource."""

from __future__ import annotations

from cib.tree.xml import Element
from ipc import exit_codes
from ipc.access.secret_files import MARK
from manage.common.action_error import ActionError
from manage.resources.operations.resource_parameters import get_parameter
from ocf.postgres.config_text import merge_settings


def merged_settings(resource: Element, name: str, changes: str) -> str:
    """Return the parameter's value with some entries changed. Raises ActionError."""
    identifier = resource.get("id")
    if name != "settings" or resource.get("type") != "postgresql":
        text = f"cannot merge into '{name}' of '{identifier}': expected 'settings' of a postgresql primitive"
        raise ActionError(exit_codes.USAGE, text)
    if (current := get_parameter(resource, "instance_attributes", name)) == MARK:
        raise ActionError(exit_codes.ERROR, f"'{name}' is a secret: use 'crm resource secret {identifier} set {name}'")
    try:
        return merge_settings(current or "", changes)
    except ValueError as error:
        raise ActionError(exit_codes.DATA_ERROR, f"'{name}' of '{identifier}' was not changed: {error}") from None
