"""The crm syntax of ACL roles, users and groups."""

from __future__ import annotations

from typing import Any

from cib.tree.xml import Element, children, new_element
from manage.configuration.language.acl import InvalidPermission, permission_from_words, shortcut_of
from manage.configuration.language.constraint_parsing import TransformError
from manage.configuration.language.object_types.xml_field_mapping import (
    DESCRIPTION,
    ID,
    Attribute,
    Fields,
    Parts,
    References,
    Table,
)
from manage.configuration.language.parsed_objects import AclTarget, Permission, Role, User
from manage.configuration.language.quoting_and_highlighting import Writer, always_quoted
from manage.configuration.language.syntax_tree import SyntaxTree
from manage.configuration.language.syntax_tree_helpers import branches_of, setting_of, text_of, tokens_of

_PERMISSION = Table(
    Permission, "permission", "acl_permission",
    line=(
        Attribute("id"), Attribute("access", "kind"), DESCRIPTION,
        Attribute("xpath"), Attribute("reference"), Attribute("object_type"), Attribute("attribute"),
    ),
)  # fmt: skip
"""Converts a permission to and from XML only. `_Permissions` handles the crm syntax."""


def _has_single_target(permission: Permission) -> bool:
    about = bool(permission.xpath) + bool(permission.reference) + bool(permission.object_type)
    return about == 1 and bool(permission.object_type or not permission.attribute)


_FORMER_PERMISSIONS = [
    Table(
        Permission, access, access,
        line=(
            Attribute("id"),
            Attribute("xpath"), Attribute("reference", "ref"), Attribute("object_type", "tag"), Attribute("attribute"),
        ),
        variant=("access", access),
        needs=_has_single_target,
    )
    for access in ("read", "write", "deny")
]  # fmt: skip
"""The permission elements of schemas before pacemaker-2.0."""

_FORMER_NAMES = {"reference": "ref", "object-type": "tag"}


def to_legacy_acl(element: Element) -> Element:
    """Convert the permissions of a role or user, in place, to the form used before schema pacemaker-2.0."""
    for child in children(element):
        if child.tag == "acl_permission":
            given = {_FORMER_NAMES.get(name, name): value for name, value in child.items()}
            former = new_element(
                given.pop("kind"), {name: value for name, value in given.items() if name != "description"}
            )
            element.replace(child, former)
    return element


def _write_permission(writer: Writer, permission: Permission) -> str:
    words = [writer.style.keyword(permission.access), *DESCRIPTION.write(writer, permission)]
    if permission.xpath:
        words.append(shortcut_of(permission.xpath) or f"xpath:{always_quoted(permission.xpath)}")
    if permission.reference:
        words.append(f"ref:{writer.style.reference(permission.reference)}")
    if permission.attribute:
        words.append(f"attr:{permission.attribute}")
    if permission.object_type:
        words.append(f"type:{permission.object_type}")
    return " ".join(words)


class _Permissions(Parts[Any]):
    """The permissions of a role or user. One `read`, `write` or `deny` clause can define several."""

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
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
            except InvalidPermission as error:
                raise TransformError(str(error), words[error.place]) from None
            permissions += made
        found[self.field] = tuple(permissions)

    def read(self, element: Element, found: Fields) -> None:
        if not found.get("roles"):  # A user has roles or permissions, not both.
            super().read(element, found)

    def write(self, writer: Writer, thing: Role | User) -> list[str]:
        return [_write_permission(writer, permission) for permission in thing.permissions]


KINDS = (
    Table(
        Role, "role", "acl_role",
        line=(ID,),
        below=(DESCRIPTION, _Permissions("permissions", _PERMISSION, *_FORMER_PERMISSIONS)),
        needs=lambda role: role.permissions,
    ),
    Table(
        User, "user", "acl_user",
        line=(ID,),
        below=(
            DESCRIPTION,
            References("roles", "role_ref", terminal="ROLE_REFERENCE", prefix="role:"),
            _Permissions("permissions", *_FORMER_PERMISSIONS),
        ),
        needs=lambda user: user.roles or user.permissions,
    ),
    *(
        Table(
            AclTarget, keyword, keyword,
            line=(ID,),
            below=(References("roles", "role", terminal="ROLE_NAME"),),
            variant=("keyword", keyword),
            needs=lambda target: target.roles,
        )
        for keyword in ("acl_target", "acl_group")
    ),
)  # fmt: skip
