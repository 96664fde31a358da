"""Access lists: which elements of a document a user may read and write.

A permission marks the elements that its XPath matches. What holds for an element is told by the nearest marked one
among itself and those around it: `deny` refuses, `write` allows both, `read` allows to read and leaves open who may
write. Where nothing is marked up to the root, everything is refused. The order of permissions means nothing.

Source: Pacemaker's access lists (`acls`, the option enable-acl).
"""

from __future__ import annotations

import copy
from collections.abc import Iterator

import msgspec

from cib.access.hidden_references import deny_traces
from cib.access.marks import NOTHING as NOTHING
from cib.access.marks import Mark, Marks, rights_by, rights_in
from cib.access.marks import Rights as Rights
from cib.access.own_rights import STATUS, Part
from cib.access.readable_copy import ReadableCopy
from cib.configuration import cluster_options
from cib.document import Document
from cib.errors import AccessDeniedError
from cib.tree.schema_versions import version_of
from cib.tree.xml import Element, elements, select_marked
from cib.upgrade.to_2 import put_into_roles

EXEMPT = frozenset({"", "root", "hacluster"})
"""Users for whom no list holds: root, the cluster itself, and nobody in particular (what the cluster does)."""
_ORDERED = ("node", "primitive", "group", "clone", "master", "bundle")


class Subject(msgspec.Struct, frozen=True):
    """For whom access lists are read: a user, and the groups that the user belongs to."""

    user: str
    groups: tuple[str, ...] = ()

    @classmethod
    def of(cls, text: str) -> Subject:
        """Read what `str` writes. Neither names of users nor of groups can contain the separators."""
        user, _, groups = text.partition(":")
        return cls(user, tuple(group for group in groups.split(",") if group))

    def __str__(self) -> str:
        """Return `user:group,group`, as requests carry it from node to node."""
        return f"{self.user}:{','.join(self.groups)}" if self.groups else self.user


_ROLES_FROM = (2, 0)
"""The version since which all permissions stand in roles."""
_KINDS = {"read": Mark.READ, "write": Mark.WRITE, "deny": Mark.DENY}


class Access:
    """What one user may do in one document. `marks` belong to the document as it was when they were made."""

    def __init__(self, document: Document, subject: Subject) -> None:
        self.subject = subject
        self.permissions = tuple(dict.fromkeys(_permissions(document, subject)))
        """What the lists say of the user: kind and XPath."""
        self.listed: Marks = {}
        """What permissions mark themselves."""
        self.marks: Marks = {}
        """As `listed`, with what tells of denied things denied as well; this is what holds."""
        self.listed, self.marks = self.marked_in(document)
        lists = document.section("acls")
        self.writes_lists = lists is not None and rights_in(self.listed, lists).write
        """Whether the user may write the access lists, and so allow himself whatever he wants."""

    @property
    def is_empty(self) -> bool:
        """Whether no permission names the user, who may do nothing then."""
        return not self.permissions

    @property
    def writes_nothing(self) -> bool:
        """Whether no permission lets the user write, whatever stands in the document."""
        return not any(mark is Mark.WRITE for mark, _ in self.permissions)

    def marked_in(self, document: Document) -> tuple[Marks, Marks]:
        """Return `listed` and `marks` of the document as it is now."""
        listed: Marks = {}
        for mark, xpath in self.permissions:
            for element in select_marked(document.root, xpath):
                listed[element] = listed.get(element, Mark(0)) | mark
        marks = dict(listed)
        deny_traces(document, marks)
        return listed, marks

    def sees_all(self, document: Document) -> bool:
        """Whether the user may read whatever could stand in the document: that nothing is denied now is not enough."""
        return self.rights_of(document.root).read and not any(mark is Mark.DENY for mark, _ in self.permissions)

    def rights(self, element: Element, inherited: Rights) -> Rights:
        """Return what holds for an element whose parent has the rights `inherited`."""
        return rights_by(self.marks.get(element), inherited)

    def rights_of(self, element: Element) -> Rights:
        """Return what holds for an element of the document."""
        return rights_in(self.marks, element)

    def readable(self, document: Document) -> Document:
        """Return a copy with what may be read; raises `AccessDeniedError` where that is nothing."""
        copy_ = ReadableCopy(document, self.marks)
        if copy_.is_empty:
            raise self.refusal("read anything of the CIB")
        return copy_.document

    def refusal(self, deed: str) -> AccessDeniedError:
        """Return the error that says that the user may not do something."""
        return AccessDeniedError(
            f"the access lists do not let user {self.subject.user} {deed}",
            ("an administrator sees what is allowed by: cibadmin --query --show-access --user USER",),
        )


def are_in_force(document: Document, subject: Subject) -> bool:
    """Say whether access lists hold for a user: they are enabled, and the user is not exempt."""
    return subject.user not in EXEMPT and cluster_options(document).enable_acl


def access_for(document: Document, subject: Subject) -> Access | None:
    """Return what limits a user in this document; None: nothing."""
    return Access(document, subject) if are_in_force(document, subject) else None


def part_for(document: Document, subject: Subject) -> Part | None:
    """Return what a user is told with the document; None: nothing that could stand in it is hidden from him."""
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
    """Yield what the lists say of a user, whether they are enabled or not: read, write or deny, and the XPath."""
    words = {mark: word for word, mark in _KINDS.items()}
    for mark, xpath in _permissions(document, subject):
        yield words[mark], xpath


def may_write_something(document: Document, subject: Subject) -> bool:
    """Say whether a user's lists let him write anything; yes where the document does not have the lists.

    It takes no time: what they match is not looked for.
    """
    if not are_in_force(document, subject) or document.section("acls") is None:
        return True
    return any(mark is Mark.WRITE for mark, _ in _permissions(document, subject))


def may_change_status(document: Document, subject: Subject, node: str, resource: str = "") -> bool:
    """Say whether a user may write what the status says of a node, or of one resource there; empty: of all.

    A resource that the user can't see is none for which that could be said.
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
    """Yield kind and XPath of all permissions of a user's own entries and of those of the groups."""
    section = document.section("acls")
    if section is None:
        return
    if version_of(document.root.get("validate-with", "")) < _ROLES_FROM:
        section = copy.deepcopy(section)
        put_into_roles(section, [])
    roles = {role.get("id"): role for role in section.iterchildren("acl_role")}
    for entry in elements(section):
        name = entry.get("name") or entry.get("id")
        mine = name == subject.user if entry.tag == "acl_target" else name in subject.groups
        if entry.tag not in ("acl_target", "acl_group") or not mine:
            continue
        for reference in entry.iterchildren("role"):
            role = roles.get(reference.get("id"))
            for permission in () if role is None else role.iterchildren("acl_permission"):
                kind, xpath = _KINDS.get(permission.get("kind", "")), _xpath_of(permission)
                if kind is not None and xpath:
                    yield kind, xpath


def _xpath_of(permission: Element) -> str:
    """Return what a permission is for; empty where it does not say."""
    get = permission.get
    if xpath := get("xpath"):
        return xpath
    kind, reference, attribute = get("object-type"), get("reference"), get("attribute")
    if not (kind or reference):
        return ""
    conditions = [f"@id='{reference}'"] if reference else []
    conditions += [f"@{attribute}"] if attribute else []
    return f"//{kind or '*'}" + "".join(f"[{condition}]" for condition in conditions)
