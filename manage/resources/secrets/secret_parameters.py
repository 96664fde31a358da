"""Moves a resource parameter between the CIB and the nodes' secret files.

The files are written before the CIB refers to them, and removed after it has stopped doing so. A dry run changes only
its copy of the CIB. All functions raise Failure.
"""

from __future__ import annotations

import os
import shlex
from contextlib import suppress

from msgspec import Struct
from msgspec.structs import replace

from cib.requests import Request
from ipc import exit_codes
from ipc.access.secret_files import MARK
from ipc.change_intent import intending
from manage.cib_backend import Backend, BackendError
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.checks.secrets_check import stored_parameters
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import (
    delete_parameter,
    find_resource,
    get_parameter,
    set_parameter,
)
from manage.resources.secrets.secrets import Delivery, Secret, other_nodes

_TAG = "instance_attributes"


class StoredSecret(Struct, frozen=True):
    """The result of storing a secret."""

    delivery: Delivery
    is_changed: bool
    is_replaced: bool
    """Whether a different value existed, which a running resource still uses."""


def require_primitive(backend: Backend, resource: str) -> None:
    if find_resource(read_copy(backend), resource).tag not in ("primitive", "template"):
        raise ActionError(exit_codes.ERROR, f"'{resource}' is not a primitive, so it has no agent parameters")


def store_secret(backend: Backend, secret: Secret, value: str, *, force: bool) -> StoredSecret:
    """Write the secret files. The resource need not exist yet."""
    nodes = other_nodes(backend)
    is_same, exists = secret.has_value(value, nodes), os.path.exists(secret.path)
    # Even an unchanged value must replace the value of an offline node.
    delivery = Delivery([], []) if backend.is_dry_run else secret.write(value, nodes, force=force)
    return StoredSecret(delivery, not is_same, exists and not is_same)


def set_secret(backend: Backend, secret: Secret, value: str, *, force: bool) -> StoredSecret:
    """Write the secret files, and make the parameter refer to them."""
    _require_own_parameter(backend, secret)
    stored = store_secret(backend, secret, value, force=force)
    if value_in_cib(backend, secret) == MARK:
        if stored.is_changed and backend.live and not backend.is_dry_run:
            _record_replacement(backend, secret, force)
        return stored
    _write(backend, secret, MARK, force)
    return replace(stored, is_changed=True)


def _record_replacement(backend: Backend, secret: Secret, force: bool) -> None:
    """Add a new value of a secret to the history, so that `undo` does not revert the change before it."""
    # The value is already stored, and must stay usable without quorum.
    with intending(f"replaced the secret {secret.name} of {secret.resource}"), suppress(BackendError):
        backend.apply([Request("bump")], force)


def stash_secret(backend: Backend, secret: Secret, *, force: bool) -> StoredSecret:
    """Move a parameter's value from the CIB to the secret files."""
    value = value_in_cib(backend, secret)
    if value is None:
        raise ActionError(exit_codes.ERROR, f"'{secret.resource}' has no parameter '{secret.name}'")
    if value == MARK:
        raise ActionError(exit_codes.ERROR, f"'{secret.name}' is already stored as a secret")
    return set_secret(backend, secret, value, force=force)


def remove_secret(backend: Backend, secret: Secret, *, unstash: bool, force: bool) -> Delivery:
    """Remove the secret files. Move the value into the CIB if `unstash` is set, and otherwise delete the parameter."""
    if value_in_cib(backend, secret) != MARK:
        advice = f": run 'crm resource param {secret.resource} delete {shlex.quote(secret.name)}' to delete it"
        raise ActionError(exit_codes.ERROR, f"'{secret.name}' is not stored as a secret{'' if unstash else advice}")
    value = secret.read() if unstash else None
    if not backend.is_dry_run:
        # Otherwise a user who may change only the CIB would remove the reference and leave the files behind.
        _require_permission(secret)
    _write(backend, secret, value, force)
    return Delivery([], []) if backend.is_dry_run else secret.remove(other_nodes(backend), force=force)


def copy_secrets(backend: Backend, old: str, new: str, names: list[str]) -> list[Delivery]:
    """Store the secrets `names` of a renamed primitive under its new ID.

    The old files remain, because the rename may not be committed.
    """
    values = {name: Secret(old, name).read() for name in names}
    for name, value in values.items():
        target = Secret(new, name)
        if os.path.exists(target.path) and target.read() != value:
            remove = f"cibsecret -C delete {shlex.quote(new)} {shlex.quote(name)}"
            text = f"a different secret '{name}' is stored for '{new}': if it is no longer used, run '{remove}'"
            raise ActionError(exit_codes.EXISTS, text)
    # No resource uses the new ID yet, and the commit checks the quorum.
    return [store_secret(backend, Secret(new, name), value, force=True).delivery for name, value in values.items()]


def _require_own_parameter(backend: Backend, secret: Secret) -> None:
    """Refuse a secret that another resource would inherit, because each resource reads only its own secret files."""
    before, after = read_copy(backend), read_copy(backend)
    element = find_resource(after, secret.resource)
    way = f"run 'crm resource secret RSC set {shlex.quote(secret.name)}' for each resource"
    if element.tag == "template":
        text = f"'{secret.resource}' is a template, and resources cannot inherit a secret: {way} that uses it"
        raise ActionError(exit_codes.ERROR, text)
    set_parameter(after, element, _TAG, secret.name, MARK, join=True)
    holders = after.root.xpath(f"resources//*[{_TAG}/descendant-or-self::*/@id-ref]/@id")
    names = after.root.xpath("resources//primitive[@template]/@id") if holders else []
    sharing = [
        str(name)
        for name in dict.fromkeys((*holders, *names))
        if name != secret.resource and stored_parameters(after, name) != stored_parameters(before, name)
    ]
    if sharing:
        text = f"'{secret.name}' of '{secret.resource}' is shared with {', '.join(sharing)} through an id-ref"
        raise ActionError(exit_codes.ERROR, f"{text}, and a secret cannot be shared: remove the reference, then {way}")


def value_in_cib(backend: Backend, secret: Secret) -> str | None:
    """Return the value of the secret's parameter in the CIB, or None if it is not set."""
    return get_parameter(find_resource(read_copy(backend), secret.resource), _TAG, secret.name)


def _write(backend: Backend, secret: Secret, value: str | None, force: bool) -> None:
    def change(copy: WorkingCopy) -> None:
        element = find_resource(copy, secret.resource)
        if value is None:
            delete_parameter(copy, element, _TAG, secret.name)
        else:
            set_parameter(copy, element, _TAG, secret.name, value, join=True)

    edit(backend, change, force)


def _require_permission(secret: Secret) -> None:
    try:
        os.stat(secret.path)
    except FileNotFoundError:
        return
    except PermissionError:
        pass
    if not os.access(os.path.dirname(secret.path), os.W_OK | os.X_OK):
        raise ActionError(exit_codes.ERROR, f"only root can remove {secret.path}: nothing was changed")
