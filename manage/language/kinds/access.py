"""Roles, and who has them."""

from __future__ import annotations

from cib.tree.xml import Element, add_element, children, new_element, tag_of
from manage.language.acl import PermissionError_, permission_from_words, shortcut_of
from manage.language.build import Context, present
from manage.language.constraint_items import (
    TransformError,
)
from manage.language.kinds.kind import LineKind
from manage.language.objects import (
    AclTarget,
    Permission,
    Role,
    User,
)
from manage.language.read import NotExpressible, only
from manage.language.syntax_tree import SyntaxTree
from manage.language.transform import branches_of, identifier_of, setting_of, text_of, tokens_of
from manage.language.write import Writer, always_quoted

_ACCESS = ("read", "write", "deny")
"""Elements that were permissions before pacemaker-2.0."""


_FORMER_NAMES = {"reference": "ref", "object-type": "tag"}


def _parse_permissions(tree: SyntaxTree) -> tuple[Permission, ...]:
    permissions: list[Permission] = []
    for child in branches_of(tree):
        identifier = text_of(child, "PERMISSION_ID").removesuffix(":")
        words = tokens_of(child, "PERMISSION")
        try:
            made = permission_from_words(
                text_of(child, "ACCESS").lower(),
                [str(word) for word in words],
                setting_of(child, "DESCRIPTION"),
                identifier,
            )
        except PermissionError_ as error:
            raise TransformError(str(error), words[error.place]) from None
        permissions += made
    return tuple(permissions)


def _build_permission(permission: Permission) -> dict[str, str]:
    return present(
        id=permission.id,
        kind=permission.access,
        description=permission.description,
        xpath=permission.xpath,
        reference=permission.reference,
        object_type=permission.object_type,
        attribute=permission.attribute,
    )


def in_former_access(element: Element) -> Element:
    """The element of a role or a user with its permissions as clusters before pacemaker-2.0 have them."""
    for child in children(element):
        if child.tag == "acl_permission":
            given = {_FORMER_NAMES.get(name, name): value for name, value in child.items()}
            former = new_element(
                given.pop("kind"), {name: value for name, value in given.items() if name != "description"}
            )
            element.replace(child, former)
    return element


def _read_permissions(element: Element) -> tuple[Permission, ...]:
    permissions = []
    for child in children(element):
        if child.tag in _ACCESS:
            permissions.append(_read_former_permission(child))
            continue
        only(child, "id", "kind", "description", "xpath", "reference", "object-type", "attribute")
        if child.get("description") == "":
            raise NotExpressible("an empty description")
        permissions.append(
            Permission(
                child.get("kind", ""),
                child.get("xpath", ""),
                child.get("reference", ""),
                child.get("object-type", ""),
                child.get("attribute", ""),
                child.get("description", ""),
                child.get("id", ""),
            )
        )
    return tuple(permissions)


def _read_former_permission(element: Element) -> Permission:
    only(element, "id", "xpath", "ref", "tag", "attribute")
    about = {"xpath", "ref", "tag"} & {*element.attrib}
    if len(about) != 1 or ("attribute" in element.attrib and "tag" not in about):
        raise NotExpressible("a permission about several things")
    return Permission(
        tag_of(element),
        element.get("xpath", ""),
        element.get("ref", ""),
        element.get("tag", ""),
        element.get("attribute", ""),
        id=element.get("id", ""),
    )


def _write_permission(writer: Writer, permission: Permission) -> str:
    words = [writer.style.keyword(permission.access), *writer.description(permission.description)]
    if permission.xpath:
        words.append(shortcut_of(permission.xpath) or f"xpath:{always_quoted(permission.xpath)}")
    if permission.reference:
        words.append(f"ref:{writer.style.reference(permission.reference)}")
    if permission.attribute:
        words.append(f"attr:{permission.attribute}")
    if permission.object_type:
        words.append(f"type:{permission.object_type}")
    return " ".join(words)


def _parse_role(head: str, tree: SyntaxTree) -> Role:
    return Role(identifier_of(tree), _parse_permissions(tree), setting_of(tree, "DESCRIPTION"))


def _build_role(thing: Role, context: Context) -> Element:
    element = new_element("acl_role", present(id=thing.id, description=thing.description))
    for permission in thing.permissions:
        add_element(element, "acl_permission", _build_permission(permission))
    return element


def _read_role(element: Element) -> Role:
    only(element, "id", "description", tags=("acl_permission", *_ACCESS))
    permissions = _read_permissions(element)
    if not permissions:
        raise NotExpressible("a role without a permission")
    return Role(element.get("id", ""), permissions, element.get("description", ""))


def _write_role(writer: Writer, thing: Role) -> list[str]:
    return [
        writer.head("role", thing.id),
        *writer.description(thing.description),
        *(_write_permission(writer, permission) for permission in thing.permissions),
    ]


def _parse_user(head: str, tree: SyntaxTree) -> User:
    roles = tuple(token.partition(":")[2] for token in tokens_of(tree, "ROLE_REFERENCE"))
    return User(identifier_of(tree), roles, _parse_permissions(tree), setting_of(tree, "DESCRIPTION"))


def _build_user(thing: User, context: Context) -> Element:
    element = new_element("acl_user", present(id=thing.id, description=thing.description))
    for role in thing.roles:
        add_element(element, "role_ref", {"id": role})
    for permission in thing.permissions:
        add_element(element, "acl_permission", _build_permission(permission))
    return in_former_access(element)


def _read_user(element: Element) -> User:
    only(element, "id", "description", tags=("role_ref", *_ACCESS))
    roles = tuple(child.get("id", "") for child in children(element) if child.tag == "role_ref")
    permissions = () if roles else _read_permissions(element)
    if not roles and not permissions:
        raise NotExpressible("a user without a role or a permission")
    return User(element.get("id", ""), roles, permissions, element.get("description", ""))


def _write_user(writer: Writer, thing: User) -> list[str]:
    return [
        writer.head("user", thing.id),
        *writer.description(thing.description),
        *(f"role:{writer.style.reference(role)}" for role in thing.roles),
        *(_write_permission(writer, permission) for permission in thing.permissions),
    ]


def _parse_acl_target(head: str, tree: SyntaxTree) -> AclTarget:
    return AclTarget(str(tree.data), identifier_of(tree), tuple(str(token) for token in tokens_of(tree, "ROLE_NAME")))


def _build_acl_target(thing: AclTarget, context: Context) -> Element:
    element = new_element(thing.keyword, {"id": thing.id})
    for role in thing.roles:
        add_element(element, "role", {"id": role})
    return element


def _read_acl_target(element: Element) -> AclTarget:
    only(element, "id", tags=("role",))
    roles = tuple(child.get("id", "") for child in children(element))
    if not roles:
        raise NotExpressible("no role")
    return AclTarget(str(element.tag), element.get("id", ""), roles)


def _write_acl_target(writer: Writer, thing: AclTarget) -> list[str]:
    return [writer.head(thing.keyword, thing.id), *(writer.style.reference(role) for role in thing.roles)]


KINDS = (
    LineKind(Role, ("role",), ("acl_role",), _parse_role, _build_role, _read_role, _write_role),
    LineKind(User, ("user",), ("acl_user",), _parse_user, _build_user, _read_user, _write_user),
    LineKind(
        AclTarget,
        ("acl_target", "acl_group"),
        ("acl_target", "acl_group"),
        _parse_acl_target,
        _build_acl_target,
        _read_acl_target,
        _write_acl_target,
    ),
)
