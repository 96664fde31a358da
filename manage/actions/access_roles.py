"""Three ready roles for access lists, and who has which: what an administrator needs before he writes lists himself.

`look` reads everything. `operate` also starts, stops, restarts and moves resources, forgets their failures, and puts
nodes into standby and back; the configuration is not his otherwise, and he can't fence. `all` may do everything.
"""

from __future__ import annotations

from cib.access.lists import Subject, permissions_of
from cib.document import Document
from ipc import exit_codes
from manage.actions.editing import ActionError
from manage.configuration.removing import remove_object
from manage.configuration.working_copy import WorkingCopy
from manage.language.objects import AclTarget, Permission, Role

LOOK, OPERATE, ALL = "look", "operate", "all"
NOTHING, OWN = "nothing", "own"
"""What somebody has who has none of them: no list at all, or one that somebody has written for him."""
WORDS = {
    LOOK: "may look at everything, and change nothing",
    OPERATE: "may start, stop and move resources, forget failures, and put nodes into standby",
    ALL: "may do everything",
    OWN: "may do what lists say that were written by hand",
    NOTHING: "may do nothing: no list names this user",
}
"""What each of them means, behind a name."""
_PREFIX = "console-"
"""Before the id of a role, which may be changed afterwards: then it is given as it is."""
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
"""Role and permissions."""


def give_role(copy: WorkingCopy, user: str, role: str) -> None:
    """Let a user have one of ROLES, and none beside it."""
    identifier = _PREFIX + role
    if copy.find(identifier) is None:
        copy.put(Role(identifier, ROLES[role]))
    copy.put(AclTarget("acl_target", user, (identifier,)), update=True)


def take_lists_away(copy: WorkingCopy, user: str) -> None:
    """Let no list name a user any more. Raises ActionError where none does."""
    found = [each for each in copy.objects() if each.tag == "acl_target" and each.get("id") == user]
    if not found:
        raise ActionError(exit_codes.NO_SUCH, f"no access list names '{user}'")
    with copy.whole():
        for element in found:
            remove_object(copy, element, force=False)


def role_of(document: Document, subject: Subject) -> str:
    """Which of ROLES a user's lists amount to; `nothing` where he has none, `own` where they say something else."""
    found = set(permissions_of(document, subject))
    if not found:
        return NOTHING
    return next((role for role, permissions in ROLES.items() if found == _as_read(permissions)), OWN)


def _as_read(permissions: tuple[Permission, ...]) -> set[tuple[str, str]]:
    return {(each.access, each.xpath) for each in permissions}
