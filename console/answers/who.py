"""Who may do what in the cluster: users with their roles in words, as the screen 'Access' tells it."""

from __future__ import annotations

import grp
from collections.abc import Mapping

from msgspec import Struct

from cib.access.lists import EXEMPT, Subject, are_in_force
from cib.configuration import cluster_options
from cib.document import Document
from console.answers.permitted import PermittedTask, deeds
from console.picture import Picture
from console.privileged.register import AccessRegister, ActiveLogin, Certificate, Person, TokenOf
from ipc import exit_codes
from ipc.credentials import GROUP
from manage.actions.access_roles import ALL, WORDS, role_of
from manage.ground.failure import Failure

UNKNOWN = "unknown"
"""The role of somebody who may not read what the lists say of him."""
_MAY_NOT_KNOW = "has lists that are not shown here"
_NOT_LISTED = "may do everything, as no list holds for this user"


class ClusterUser(Struct, frozen=True):
    """Somebody who can get in to the cluster from somewhere."""

    name: str
    ways: list[str]
    """By what he gets in, in words; empty: only a list names him."""
    role: str
    """look, operate, all, nothing, own (lists that were written by hand) or unknown: what the lists say of him."""
    words: str
    """The same as a clause behind his name."""
    lists_hold: bool
    """Whether they hold for him now; else he may do everything."""
    groups: tuple[str, ...] = ()
    """On this node; lists may name them too."""


class AccessScreen(Struct, frozen=True):
    """All that the screen says."""

    lists: bool
    """Whether access lists hold (enable-acl)."""
    whole: bool
    """Of all users, and not of the one alone who asks."""
    users: list[ClusterUser]
    logins: list[ActiveLogin]
    tokens: dict[str, list[TokenOf]]
    """By user."""
    certificate: Certificate | None


class UserRights(Struct, frozen=True):
    """What one user may do."""

    user: ClusterUser
    deeds: list[PermittedTask]
    """What the lists let him do, once they hold; empty where they can't be read here."""


Groups = Mapping[str, tuple[str, ...]]
"""By user."""


def named_by_lists(picture: Picture) -> list[str]:
    """Users for whom there is a list."""
    section = picture.reading.document.section("acls")
    return [] if section is None else [target.get("id") or "" for target in section.iterchildren("acl_target")]


def members() -> list[str]:
    """Users who may use the cluster on this node. It may ask a directory service, and so take long."""
    try:
        return grp.getgrnam(GROUP).gr_mem
    except KeyError:
        return []


def who(picture: Picture, register: AccessRegister, asker: str, groups: Groups) -> AccessScreen:
    """Everybody who is known, or the one alone who asks. `groups`: of all users of whom it tells."""
    document = picture.reading.document
    named = {person.name: _ways(person) for person in register.people}
    if register.whole:
        for name in groups:
            ways = named.setdefault(name, [])
            if GROUP in groups[name]:
                ways.append(f"member of {GROUP} on this node")
    elif asker not in named:
        named[asker] = []
    return AccessScreen(
        lists=cluster_options(document).enable_acl,
        whole=register.whole,
        users=[_user(document, Subject(name, groups.get(name, ())), ways) for name, ways in sorted(named.items())],
        logins=register.logins,
        tokens={person.name: person.tokens for person in register.people if person.tokens},
        certificate=register.certificate,
    )


def rights(picture: Picture, everybody: AccessScreen, name: str) -> UserRights:
    """What somebody may do. Raises Failure for who is not known, or not to the one who asks."""
    user = next((each for each in everybody.users if each.name == name), None)
    if user is None:
        raise Failure(exit_codes.NO_SUCH, f"no user '{name}' is known here")
    subject = Subject(name, user.groups)
    return UserRights(user, [] if user.role == UNKNOWN else deeds(picture.reading.document, subject))


def _user(document: Document, subject: Subject, ways: list[str]) -> ClusterUser:
    name = subject.user
    if name in EXEMPT:
        return ClusterUser(name, ways, ALL, _NOT_LISTED, lists_hold=False, groups=subject.groups)
    holds = are_in_force(document, subject)
    if holds and document.section("acls") is None:
        return ClusterUser(name, ways, UNKNOWN, _MAY_NOT_KNOW, lists_hold=True, groups=subject.groups)
    role = role_of(document, subject)
    return ClusterUser(name, ways, role, WORDS[role], holds, subject.groups)


def _ways(person: Person) -> list[str]:
    """How a remote user gets in."""
    ways = ["password"] if person.password else []
    for count, what in ((person.certificates, "certificate"), (len(person.tokens), "token")):
        if count:
            ways.append(f"{count} {what}{'s' if count > 1 else ''}")
    return ways
