"""Console actions that assign predefined ACL roles and enable or disable ACLs."""

from __future__ import annotations

from functools import partial

from cib.access.acls import Subject
from manage.access.acl_roles import ALL, LOOK, NO_ROLE, NOTHING, OPERATE, ROLE_DESCRIPTIONS, assign_role, role_of
from manage.cib_backend import Backend
from manage.configuration.change.edit_configuration import edit, set_property
from manage.frontend.actions.definitions import ActionDefinition, Order, ProgressCallback

_COMMAND = "crm cluster remote role"


def _assign_role(role: str, backend: Backend, order: Order, tell: ProgressCallback) -> None:
    before = _role_now(backend, order.name)
    edit(backend, lambda copy: assign_role(copy, order.name, role))
    tell(f"{order.name} {ROLE_DESCRIPTIONS[role]}.")
    if before not in (role, NOTHING):
        tell(f"Previous permissions: {order.name} {ROLE_DESCRIPTIONS[before]}.")


def _remove_roles(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    edit(backend, lambda copy: assign_role(copy, order.name, NO_ROLE))
    tell(f"{order.name} has no access, unless a group ACL grants it.")


def _switch(value: str, backend: Backend, order: Order, tell: ProgressCallback) -> None:
    """Set enable-acl, and report the resulting permissions of each user who has an ACL."""
    document = backend.parsed()
    set_property(backend, "enable-acl", value)
    if value == "false":
        tell("Users without a predefined role may get full access, and can then run any agent as root on every node.")
        return
    section = document.section("acls")
    names = [target.get("id") or "" for target in (() if section is None else section.iterchildren("acl_target"))]
    for name in names:
        tell(f"{name} {ROLE_DESCRIPTIONS[role_of(document, Subject(name))]}.")
    others = "All other users" if names else "No user has an ACL. All users"
    tell(f"{others} will lose all access, possibly including you. The users root and hacluster keep full access.")


def _role_now(backend: Backend, user: str) -> str:
    return role_of(backend.parsed(), Subject(user))


KINDS = {
    "access.look": ActionDefinition(
        "Read-only", "Give {} read-only access", _COMMAND, partial(_assign_role, LOOK), (LOOK,), leads_nowhere=True
    ),
    "access.operate": ActionDefinition(
        "Operator", "Give {} operator access", _COMMAND, partial(_assign_role, OPERATE), (OPERATE,), leads_nowhere=True
    ),
    "access.all": ActionDefinition(
        "Full access", "Give {} full access", _COMMAND, partial(_assign_role, ALL), (ALL,), leads_nowhere=True
    ),
    "access.none": ActionDefinition(
        "No access", "Remove all ACL roles from {}", _COMMAND, _remove_roles, ("none",), leads_nowhere=True
    ),
    "cluster.access-lists": ActionDefinition(
        "Enable ACLs",
        "Enable ACLs",
        "crm configure property enable-acl=true",
        partial(_switch, "true"),
        leads_nowhere=True,
    ),
    "cluster.no-access-lists": ActionDefinition(
        "Disable ACLs",
        "Disable ACLs",
        "crm configure property enable-acl=false",
        partial(_switch, "false"),
        leads_nowhere=True,
        damage="Users with a custom ACL or without a role may be able to change anything and run any agent as root.",
    ),
}
