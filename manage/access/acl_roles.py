"""The predefined ACL roles and their assignment to users. They apply even if `enable-acl` is false.

`look` is read-only. `operate` can also start, stop, restart, move and clean up resources and switch standby, but cannot
fence or make other configuration changes. `all` has full access.
"""

from __future__ import annotations

from cib.access.acls import ROLE_PREFIX, Subject, acls_apply, permissions_of
from cib.configuration import cluster_options
from cib.document import Document
from ipc import exit_codes
from manage.common.action_error import ActionError
from manage.configuration.editing.delete_objects import remove_object
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import AclTarget, Permission, Role

LOOK, OPERATE, ALL = "look", "operate", "all"
NOTHING, OWN = "nothing", "own"
"""Pseudo-roles for a user who has no ACL, and for a user who has a custom ACL."""
ROLE_DESCRIPTIONS = {
    LOOK: "has read-only access",
    OPERATE: "may start, stop and move resources, clear failures, and put nodes into standby",
    ALL: "has full access",
    OWN: "has the permissions of a custom ACL",
    NOTHING: "has no access",
}
"""The description of each role, phrased to follow a user name."""
NO_ROLE = "none"
_DENY_ALL = (Permission("deny", xpath="/cib"),)
_READ_ALL = Permission("read", xpath="/cib")
ROLES = {
    LOOK: (_READ_ALL,),
    OPERATE: (
        _READ_ALL,
        Permission("write", xpath="//resources//meta_attributes/nvpair[@name='target-role']"),
        Permission("write", xpath="//nodes/node/instance_attributes/nvpair[@name='standby']"),
        Permission("write", xpath="//constraints/rsc_location[starts-with(@id,'cli-')]"),
        Permission("write", xpath="//status//lrm_resource"),
    ),
    ALL: (Permission("write", xpath="/cib"),),
}
"""The permissions of each predefined role."""


def assign_role(copy: WorkingCopy, user: str, role: str) -> None:
    """Assign one of `ROLES` or `NO_ROLE` to a user, replacing the user's other roles. Raises ActionError.

    An existing role is reused even if it has been edited. Without `enable-acl`, a user who has no ACL entry would have
    access, so `NO_ROLE` is then a role too.
    """
    if role == NO_ROLE and cluster_options(copy.document).enable_acl:
        _remove_user_acl(copy, user)
        return
    identifier = ROLE_PREFIX + role
    if copy.find(identifier) is None:
        copy.put(Role(identifier, _DENY_ALL if role == NO_ROLE else ROLES[role]))
    copy.put(AclTarget("acl_target", user, (identifier,)), update=True)


def _remove_user_acl(copy: WorkingCopy, user: str) -> None:
    """Remove a user's ACL entry. Raises ActionError if there is none."""
    found = [each for each in copy.objects() if each.tag == "acl_target" and each.get("id") == user]
    if not found:
        raise ActionError(exit_codes.NO_SUCH, f"user '{user}' has no ACL entry")
    with copy.atomic():
        for element in found:
            remove_object(copy, element, force=False)


def role_of(document: Document, subject: Subject) -> str:
    """Return the name of the predefined role that matches a user's ACLs.

    Return "nothing" if the user has no ACLs, or "own" if they match no predefined role.
    """
    found = set(permissions_of(document, subject))
    if found <= _as_read(_DENY_ALL):
        return NOTHING
    return next((role for role, permissions in ROLES.items() if found == _as_read(permissions)), OWN)


def describe_access(document: Document, subject: Subject) -> str:
    """Return a sentence, without a full stop, that states the access that a user has now."""
    role = role_of(document, subject) if acls_apply(document, subject) else ALL
    return f"{subject.user} {ROLE_DESCRIPTIONS[role]}"


def _as_read(permissions: tuple[Permission, ...]) -> set[tuple[str, str]]:
    return {(each.access, each.xpath) for each in permissions}
