"""Evaluates ACLs to determine which elements of the CIB a user may read and write.

A permission marks the elements that its XPath matches. The nearest mark on an element or its ancestors applies: `deny`
forbids all access, `write` allows reading and writing, and `read` allows reading and inherits write access. Without any
mark, access is denied. The order of permissions is irrelevant.

`enable-acl` applies ACLs to all users. Without it, they apply to users who have a predefined role or a limited account.
The local accounts of haclient are limited.

Source: Pacemaker's ACLs (the `acls` section and the `enable-acl` option).
"""

from __future__ import annotations

import copy
import shlex
from collections.abc import Iterator

import msgspec

from cib.access.acl_filtered_copy import ReadableCopy
from cib.access.element_permissions import NOTHING as NOTHING
from cib.access.element_permissions import Mark, Marks, rights_by, rights_in
from cib.access.element_permissions import Rights as Rights
from cib.access.hide_denied_references import deny_references
from cib.access.protected_secrets import protected_values
from cib.access.user_permission_summary import STATUS, Part
from cib.configuration import cluster_options
from cib.document import Document
from cib.errors import AccessDeniedError
from cib.tree.schema_versions import version_of
from cib.tree.xml import Element, elements, select_marked
from cib.upgrade.to_schema_2 import put_into_roles
from ipc.access.permission_table import GROUP

EXEMPT = frozenset({"", "root", "hacluster"})
"""Users to whom ACLs never apply. The empty name is used for the cluster's own writes."""
ROLE_PREFIX = "console-"
"""The prefix of the IDs of the predefined roles."""
_PREDEFINED = frozenset(ROLE_PREFIX + name for name in ("look", "operate", "all", "none"))
_LIMITED = "/limited"
"""Marks a limited account in the text form of a subject. Nodes of release 1.2 take it for an unknown group."""
_ORDERED = ("node", "primitive", "group", "clone", "master", "bundle")


class Subject(msgspec.Struct, frozen=True):
    """A user and the user's groups, for whom ACLs are evaluated."""

    user: str
    groups: tuple[str, ...] = ()
    is_limited: bool = False
    """Whether ACLs apply to this account even without `enable-acl`. It may then read until it has a role."""

    @classmethod
    def of(cls, text: str) -> Subject:
        """Parse `user:group,group`. User and group names cannot contain these separators."""
        user, _, listed = text.partition(":")
        groups = listed.split(",")
        return cls(user, tuple(group for group in groups if group not in ("", _LIMITED)), _LIMITED in groups)

    @classmethod
    def local(cls, user: str, groups: tuple[str, ...]) -> Subject:
        """Return the subject for a Unix account."""
        return cls(user, groups, GROUP in groups)

    def __str__(self) -> str:
        """Return `user:group,group`, the form used in requests between nodes."""
        groups = (*self.groups, _LIMITED) if self.is_limited else self.groups
        return f"{self.user}:{','.join(groups)}" if groups else self.user


_ROLES_FROM = (2, 0)
"""The first schema version in which all permissions are defined in roles."""
_KINDS = {"read": Mark.READ, "write": Mark.WRITE, "deny": Mark.DENY}


class Access:
    """One user's ACL permissions, evaluated against one version of a document."""

    def __init__(self, document: Document, subject: Subject) -> None:
        self.subject = subject
        self.permissions = tuple(dict.fromkeys(_permissions(document, subject)))
        """The user's permissions, as pairs of kind and XPath."""
        self.listed: Marks = {}
        """The marks on elements that the permissions match directly."""
        self.marks: Marks = {}
        """The effective marks: `listed`, plus denials for references to denied elements."""
        self.listed, self.marks = self.marked_in(document)
        lists = document.section("acls")
        self.writes_lists = lists is not None and rights_in(self.listed, lists).write
        """Whether the user may write the ACL section, and so can obtain any permission."""

    @property
    def writes_nothing(self) -> bool:
        """Whether the user has no write permission, regardless of the document's content."""
        return not any(mark is Mark.WRITE for mark, _ in self.permissions)

    def marked_in(self, document: Document) -> tuple[Marks, Marks]:
        """Return two dicts that map the elements of `document` to the user's ACL permissions.

        The first dict has only the elements that a permission's XPath matches. The second adds a deny permission for
        every element that refers to a denied element.
        """
        listed: Marks = {}
        for mark, xpath in self.permissions:
            for element in select_marked(document.root, xpath):
                listed[element] = listed.get(element, Mark(0)) | mark
        marks = dict(listed)
        deny_references(document, marks)
        return listed, marks

    def sees_all(self, document: Document) -> bool:
        """Return whether the user may read the whole CIB.

        Any deny permission makes the result False, even if the permission matches no element yet.
        """
        return self.rights_of(document.root).read and not any(mark is Mark.DENY for mark, _ in self.permissions)

    def sees_every_value(self, document: Document) -> bool:
        """Return whether the user may read the whole CIB, including its secrets."""
        return self.sees_all(document) and not protected_values(document, self.marks)

    def rights(self, element: Element, inherited: Rights) -> Rights:
        """Return the user's rights to an element whose parent has the rights `inherited`."""
        return rights_by(self.marks.get(element), inherited)

    def rights_of(self, element: Element) -> Rights:
        """Return the user's rights to an element."""
        return rights_in(self.marks, element)

    def readable(self, document: Document) -> Document:
        """Return a copy with only the readable elements and values. Raise `AccessDeniedError` if there are none."""
        copy_ = ReadableCopy(document, self.marks)
        if copy_.is_empty:
            raise self.refusal("read any part of the CIB")
        return copy_.document

    def refusal(self, action: str) -> AccessDeniedError:
        """Return the "permission denied" error for an action. `action` describes the action as a verb phrase."""
        return AccessDeniedError(
            f"the ACLs do not allow user {self.subject.user} to {action}",
            (
                "to list this user's permissions, run as root: cibadmin --query --show-access --user "
                f"{shlex.quote(self.subject.user)}",
            ),
        )


def acls_apply(document: Document, subject: Subject) -> bool:
    """Return whether ACLs decide what the user may do. Otherwise, the user has full access."""
    if subject.user in EXEMPT:
        return False
    if subject.is_limited or cluster_options(document).enable_acl:
        return True
    return any(role.get("id") in _PREDEFINED for role in _roles(document, subject))


def reads_by_default(document: Document, subject: Subject) -> bool:
    """Return whether the user has read-only access because no role has been assigned to the account yet."""
    return subject.is_limited and not _roles(document, subject) and not cluster_options(document).enable_acl


def access_for(document: Document, subject: Subject) -> Access | None:
    """Return the user's permissions in this document, or None if ACLs do not apply."""
    return Access(document, subject) if acls_apply(document, subject) else None


def restrictions_for(document: Document, subject: Subject) -> Part | None:
    """Return a summary of the objects that the user may write, for a user who may read only part of the CIB.

    Return None if the user may read the whole CIB.
    """
    access = access_for(document, subject)
    if access is None or access.sees_all(document):
        return None
    written = [each for each in access.marks if access.rights_of(each).write]
    around = {outer for each in written for outer in each.iterancestors()}
    named: list[tuple[str, Element]] = []
    for name in ("crm_config", "constraints", "status", "nodes", "resources"):
        if (section := document.section(name)) is not None:
            things = section.iter(*_ORDERED) if name in ("nodes", "resources") else ()
            named += [(f"/{name}", section), *((each.get("uname") or each.get("id", ""), each) for each in things)]
    writes = [name for name, each in named if each in around or access.rights_of(each).write]
    if STATUS in writes and (status := document.section("status")) is not None:
        known = (*document.root.iterfind("configuration/nodes/node"), *status.iterchildren("node_state"))
        nodes = dict.fromkeys(each.get("uname", "") for each in known)
        writes += [f"{STATUS}/{node}" for node in nodes if _may_write_status(access, document, status, node)]
    return Part(tuple(writes))


def permissions_of(document: Document, subject: Subject) -> Iterator[tuple[str, str]]:
    """Yield the kind (read, write or deny) and XPath of each of a user's permissions, even if ACLs are disabled."""
    words = {mark: word for word, mark in _KINDS.items()}
    for mark, xpath in _permissions(document, subject):
        yield words[mark], xpath


def may_write_something(document: Document, subject: Subject) -> bool:
    """Return whether the user has any write permission.

    Return True if ACLs do not apply or the `acls` section is hidden. This is cheap because no XPath is evaluated.
    """
    if reads_by_default(document, subject):
        return False
    if not acls_apply(document, subject) or document.section("acls") is None:
        return True
    return any(mark is Mark.WRITE for mark, _ in _permissions(document, subject))


def may_change_status(document: Document, subject: Subject, node: str, resource: str = "") -> bool:
    """Return whether a user may write the status of a node, or of one resource on that node.

    An empty `node` or `resource` means all of them. The result is False for a resource that is hidden from the user.
    """
    access, status = access_for(document, subject), document.section("status")
    if access is None or status is None:
        return access is None
    return _may_write_status(access, document, status, node, resource)


def _may_write_status(access: Access, document: Document, status: Element, node: str, resource: str = "") -> bool:
    states = [state for state in status.iterchildren("node_state") if not node or state.get("uname") == node]
    concerned = states or [status]
    if resource:
        section = document.section("resources")
        inside = section.iterdescendants("*") if section is not None else ()
        configured = next((each for each in inside if each.get("id") == resource), None)
        members = {resource} if configured is None else {each.get("id") for each in configured.iter("primitive")}
        histories = [each for state in states for each in state.iter("lrm_resource") if _base_id(each) in members]
        if not histories and (configured is None or not access.rights_of(configured).read):
            return False
        concerned = histories or concerned
    else:
        concerned = [*concerned, *(each for state in states for each in state.iter("lrm_resource"))]
    return all(access.rights_of(element).write for element in concerned)


def _base_id(history: Element) -> str:
    return history.get("id", "").partition(":")[0]


def _permissions(document: Document, subject: Subject) -> Iterator[tuple[Mark, str]]:
    """Yield the kind and XPath of every permission of the user and the user's groups."""
    if reads_by_default(document, subject):
        yield Mark.READ, "/cib"
    for role in _roles(document, subject):
        for permission in role.iterchildren("acl_permission"):
            kind, xpath = _KINDS.get(permission.get("kind", "")), _xpath_of(permission)
            if kind is not None and xpath:
                yield kind, xpath


def _roles(document: Document, subject: Subject) -> list[Element]:
    """Return the `acl_role` elements that are assigned to the user or the user's groups."""
    section = document.section("acls")
    if section is None:
        return []
    if version_of(document.root.get("validate-with", "")) < _ROLES_FROM:
        section = copy.deepcopy(section)
        put_into_roles(section, [])
    roles = {role.get("id"): role for role in section.iterchildren("acl_role")}
    assigned: list[str | None] = []
    for entry in elements(section):
        name = entry.get("name") or entry.get("id")
        mine = name == subject.user if entry.tag == "acl_target" else name in subject.groups
        if entry.tag in ("acl_target", "acl_group") and mine:
            assigned += [reference.get("id") for reference in entry.iterchildren("role")]
    return [roles[name] for name in assigned if name in roles]


def _xpath_of(permission: Element) -> str:
    """Return the XPath that a permission applies to, or an empty string if it has no target."""
    get = permission.get
    if xpath := get("xpath"):
        return xpath
    kind, reference, attribute = get("object-type"), get("reference"), get("attribute")
    if not (kind or reference):
        return ""
    conditions = [f"@id='{reference}'"] if reference else []
    conditions += [f"@{attribute}"] if attribute else []
    return f"//{kind or '*'}" + "".join(f"[{condition}]" for condition in conditions)
