"""Console actions that assign predefined ACL roles and enable or disable ACLs."""

from __future__ import annotations

from functools import partial

from cib.access.lists import Subject
from cib.configuration import cluster_options
from cib.document import Document
from console.actions.kinds import Order, OrderKind, Tell
from console.actions.without_status import WithoutStatus
from manage.actions.access_roles import ALL, LOOK, NOTHING, OPERATE, WORDS, give_role, role_of, take_lists_away
from manage.actions.editing import edit, set_property
from manage.backend import Backend

_COMMAND = "crm cluster remote role"
_OFF = "Access lists are off: this begins to count when they are switched on. Until then everybody may do everything."


def _give(role: str, backend: Backend, order: Order, tell: Tell) -> None:
    backend = WithoutStatus(backend)
    before = _role_now(backend, order.name)
    edit(backend, lambda copy: give_role(copy, order.name, role))
    tell(f"{order.name} {WORDS[role]}.")
    if before not in (role, NOTHING):
        tell(f"Before, by the lists: {order.name} {WORDS[before]}.")
    _tell_whether_it_counts(backend, tell)


def _take(backend: Backend, order: Order, tell: Tell) -> None:
    backend = WithoutStatus(backend)
    edit(backend, lambda copy: take_lists_away(copy, order.name))
    tell(f"{order.name} {WORDS[NOTHING]}, unless a list of a group says more.")
    _tell_whether_it_counts(backend, tell)


def _switch(value: str, backend: Backend, order: Order, tell: Tell) -> None:
    """Set enable-acl, and report the resulting permissions of each user who has an ACL."""
    backend = WithoutStatus(backend)
    document = Document.from_bytes(backend.read())
    set_property(backend, "enable-acl", value)
    if value == "false":
        tell("Everybody who may log in may then do everything, and have root run any agent on every node.")
        return
    section = document.section("acls")
    names = [target.get("id") or "" for target in (() if section is None else section.iterchildren("acl_target"))]
    for name in names:
        tell(f"{name} {WORDS[role_of(document, Subject(name))]}.")
    others = "Everybody else" if names else "No list names anybody: everybody"
    tell(f"{others} may then do nothing, and that may be you. Root and hacluster may do everything, as before.")


def _role_now(backend: Backend, user: str) -> str:
    return role_of(Document.from_bytes(backend.read()), Subject(user))


def _tell_whether_it_counts(backend: Backend, tell: Tell) -> None:
    if not cluster_options(Document.from_bytes(backend.read())).enable_acl:
        tell(_OFF)


KINDS = {
    "access.look": OrderKind(
        "Look", "Let {} look, and no more", _COMMAND, partial(_give, LOOK), (LOOK,), leads_nowhere=True
    ),
    "access.operate": OrderKind(
        "Operate", "Let {} operate the cluster", _COMMAND, partial(_give, OPERATE), (OPERATE,), leads_nowhere=True
    ),
    "access.all": OrderKind(
        "Everything", "Let {} do everything", _COMMAND, partial(_give, ALL), (ALL,), leads_nowhere=True
    ),
    "access.none": OrderKind("No list", "Take all lists from {}", _COMMAND, _take, ("none",), leads_nowhere=True),
    "cluster.access-lists": OrderKind(
        "Switch access lists on", "Switch access lists on", "crm configure property enable-acl=true",
        partial(_switch, "true"), leads_nowhere=True,
    ),
    "cluster.no-access-lists": OrderKind(
        "Switch access lists off", "Switch access lists off", "crm configure property enable-acl=false",
        partial(_switch, "false"), leads_nowhere=True,
        damage="Whoever may log in, also only to look, may then change everything, and have root run any agent.",
    ),
}  # fmt: skip
