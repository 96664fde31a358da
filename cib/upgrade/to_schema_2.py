"""The upgrade from schema 1.3 to 2.0, which converts ACL rules to `acl_permission` elements inside roles."""

from __future__ import annotations

from cib.tree.xml import Element, elements, name_of, new_element
from cib.values.validation_reports import Report

_KINDS = ("read", "write", "deny")


def upgrade_to_2(root: Element) -> list[Report]:
    """Upgrade a document to schema 2.0 in place, and return warnings about lost settings."""
    lost: list[Report] = []
    for acls in root.iterfind("configuration/acls"):
        put_into_roles(acls, lost)
    return lost


def put_into_roles(acls: Element, lost: list[Report]) -> None:
    """Convert an `acls` section to the role-based syntax in place, appending any warnings to `lost`."""
    for holder in list(elements(acls)):
        if holder.tag == "acl_user":
            _user(acls, holder, lost)
        else:
            _permissions(holder, lost)


def _user(acls: Element, user: Element, lost: list[Report]) -> None:
    """Convert an `acl_user` to an `acl_target`, moving its direct permissions into a new role."""
    user.tag = "acl_target"
    permissions = [child for child in elements(user) if child.tag in _KINDS]
    for reference in user.iterchildren("role_ref"):
        reference.tag = "role"
    if permissions:
        role = new_element("acl_role", id=f"auto-{user.get('id', '')}")
        role.extend(permissions)
        _permissions(role, lost)
        user.append(new_element("role", id=role.get("id", "")))
        acls.insert(acls.index(user) + 1, role)


def _permissions(role: Element, lost: list[Report]) -> None:
    for old in [child for child in elements(role) if child.tag in _KINDS]:
        new = new_element("acl_permission", id=old.get("id", ""), kind=name_of(old))
        attribute = old.get("attribute")
        if (reference := old.get("ref")) is not None:
            new.set("reference", reference)
            if attribute is not None:
                text = (
                    f"the ACL permission can no longer be restricted to the attribute '{attribute}', so "
                    f"it now applies to all of '{reference}'"
                )
                lost.append(Report("upgrade.dropped", "warning", text, "acl_permission", old.get("id", "")))
        elif (tag := old.get("tag")) is not None:
            new.set("object-type", tag)
            if attribute is not None:
                new.set("attribute", attribute)
        else:
            new.set("xpath", old.get("xpath", "") + (f"[@{attribute}]" if attribute is not None else ""))
        role.replace(old, new)
