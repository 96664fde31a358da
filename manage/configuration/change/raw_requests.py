"""Applies the CIB requests of `cibadmin`, `crm_shadow` and pcs, after stopping the resources that they remove."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from cib.document import Document
from cib.errors import CibError
from cib.requests import Request
from cib.tree.xml import Element, clone, new_element, to_line
from ipc import exit_codes
from ipc.change_intent import intending
from ipc.lazy_import import on_demand
from manage.cib_backend import Backend, BackendError, read_cib
from manage.configuration.change.instance_layout import may_remove_instances
from manage.configuration.editing.sections import configuration_in

if TYPE_CHECKING:
    from cib import operations
    from manage.configuration.change import operation
    from manage.configuration.checks import secrets_check
    from manage.configuration.editing import working_copy
else:
    operations = on_demand("cib.operations")
    operation = on_demand("manage.configuration.change.operation")
    secrets_check = on_demand("manage.configuration.checks.secrets_check")
    working_copy = on_demand("manage.configuration.editing.working_copy")

_REMOVING = ("delete", "replace", "erase")
_SECTIONS_WITH_RESOURCES = ("", "cib", "all", "configuration", "resources")
_PATHS_WITHOUT_RESOURCES = ("/cib/status", "/cib/configuration/crm_config", "/cib/configuration/constraints")
_OWN_ATTRIBUTES = ("admin_epoch", "remote-tls-port", "remote-clear-port")
"""The attributes of the `cib` element that an administrator sets, and that are not part of a change."""


def apply_requests(backend: Backend, requests: Sequence[Request], *, force: bool = False) -> tuple[bytes, ...]:
    """Apply requests atomically, and return their results. Raises Failure.

    If they remove running resources, their difference is committed as a change, which stops those resources first.
    The requests themselves could then no longer be applied, because they may name the version before the stop.
    Without `force`, requests that would detach a stored secret from its resource are rejected.
    """
    if not backend.live or not any(map(_may_remove, requests)):
        return backend.apply(requests, force)
    current = read_cib(backend)
    trial = Document(clone(current))
    try:
        results = operations.perform(trial, requests)
    except CibError:
        return backend.apply(requests, force)  # The cluster's own verdict counts.
    wanted = trial.root
    if not may_remove_instances(current, wanted):
        return backend.apply(requests, force)
    edit = working_copy.WorkingCopy(current, with_status=False)
    edit.replace_configuration(clone(configuration_in(wanted)))
    edit.document.set_attribute(edit.cib, "validate-with", wanted.get("validate-with", ""))
    if not force and (lost := [each for each in secrets_check.check_stored_secrets(edit) if each.severity == "error"]):
        raise BackendError(exit_codes.CONFIG, lost[0].sentence(), tuple(each.sentence() for each in lost[1:]))
    if not operation.review_change(backend, edit).to_stop:
        return backend.apply(requests, force)
    with intending():
        operation.make_change(backend, edit, dialogue=operation.AcceptingRemovals(), force=force)
        _set_attributes(backend, current, wanted, force=force)
    return results


def upgrade_schema(backend: Backend, *, force: bool) -> None:
    """Have the cluster convert its configuration to the newest schema. Raises BackendError."""
    backend.apply([Request("upgrade")], force)


def _may_remove(request: Request) -> bool:
    """Return whether a request needs a trial. The writes of agents during a failover must not wait for one."""
    if request.op == "patch":
        return b"resources" in request.xml
    if request.xpath:
        return request.op in _REMOVING and not request.xpath.startswith(_PATHS_WITHOUT_RESOURCES)
    return request.op in _REMOVING and request.section in _SECTIONS_WITH_RESOURCES


def _set_attributes(backend: Backend, before: Element, after: Element, *, force: bool) -> None:
    changed = {name: value for name in _OWN_ATTRIBUTES if (value := after.get(name)) not in (None, before.get(name))}
    if changed:
        backend.apply([Request("modify", xml=to_line(new_element("cib", changed)).encode())], force)
