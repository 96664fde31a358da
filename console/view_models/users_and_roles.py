"""View models for the Access page: users, their ACL roles and their permissions."""

from __future__ import annotations

import grp
from collections.abc import Callable, Iterator, Mapping, Sequence

from msgspec import Struct

from cib.access.acls import EXEMPT, Access, Subject, acls_apply, may_change_status, reads_by_default
from cib.configuration import cluster_options
from cib.document import Document
from cib.operations import apply_requests
from cib.requests import Request
from console.privileged.accounts import AccessRegister, ActiveLogin, Certificate, Person, TokenInfo
from ipc import exit_codes
from ipc.access.peer_credentials import GROUP
from ipc.tool_error import Failure
from manage.access.acl_roles import ALL, ROLE_DESCRIPTIONS, role_of
from manage.cib_backend import Backend, BackendError
from manage.common.error_conversion import cib_errors_as
from manage.configuration.change.edit_configuration import edit, read_copy, set_property
from manage.frontend.actions.dry_run import MemoryBackend
from manage.frontend.cluster_snapshot import Snapshot
from manage.nodes.attributes_and_standby import change_attribute
from manage.resources.operations.resource_parameters import set_meta_of

UNKNOWN = "unknown"
"""The role shown when the viewer cannot read the ACLs."""
_MAY_NOT_KNOW = "has ACLs that are not visible to you"
_NOT_LISTED = "has full access, because ACLs do not apply to this user"


# Permissions are determined by attempting each task as the user on a copy of the CIB.


class PermittedTask(Struct, frozen=True):
    """An administrative task, and whether a user may perform it."""

    words: str
    allowed: bool


class TrialAs(MemoryBackend):
    """An in-memory backend that enforces one user's ACLs."""

    def __init__(self, document: Document, subject: Subject) -> None:
        super().__init__(document)
        self._subject = subject

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        with cib_errors_as(BackendError):
            return apply_requests(self.document, requests, subject=self._subject).results


def permitted_tasks(document: Document, subject: Subject) -> list[PermittedTask]:
    """Return which tasks a user could perform if ACLs applied. `document` must be the unfiltered CIB."""
    trial = MemoryBackend(document)
    if not acls_apply(document, subject):
        set_property(trial, "enable-acl", "true")
    strict = trial.document
    if subject.user in EXEMPT:
        return [PermittedTask(words, allowed=True) for words, _ in _all(strict, subject)]
    return [PermittedTask(words, allowed) for words, allowed in _all(strict, subject)]


def _all(document: Document, subject: Subject) -> Iterator[tuple[str, bool]]:
    """Yield each administrative task and whether the user's ACLs allow it.

    Tasks that need a resource or node are tested on the first one in the CIB.
    """
    access, copy = Access(document, subject), read_copy(MemoryBackend(document))
    resource = next(iter(copy.names("primitive", "group", "clone", "bundle")), "")
    node = next(iter(copy.node_names()), "")

    def may(change: Callable[[Backend], object]) -> bool:
        backend = TrialAs(document, subject)
        before = backend.document.version
        try:
            change(backend)
        except Failure:
            return False
        return backend.document.version != before

    def role(backend: Backend) -> None:
        edit(backend, lambda copy: set_meta_of(copy, resource, "target-role", "Started"))
        # At least one of the two values is a change.
        edit(backend, lambda copy: set_meta_of(copy, resource, "target-role", "Stopped"))

    def ban(backend: Backend) -> None:
        constraint = f'<rsc_location id="cli-ban-{resource}-trial" rsc="{resource}" node="{node}" score="-INFINITY"/>'
        backend.apply([Request("create", section="constraints", xml=constraint.encode())])

    def standby(backend: Backend) -> None:
        for value in ("on", "off"):
            change_attribute(backend, node, "standby", value, "forever")

    def option(backend: Backend) -> None:
        set_property(backend, "cluster-name", "trial")

    yield "read the whole CIB", access.sees_all(document)
    if resource:
        yield "start, stop and restart resources", may(role)
        yield "clean up failures", may_change_status(document, subject, "", resource)
    if resource and node:
        yield "move resources", may(ban)
    if node:
        yield "put nodes in standby and bring them online", may(standby)
        yield "fence nodes and confirm them as powered off", may_change_status(document, subject, node)
    yield "change the configuration", may(option)
    yield "manage ACLs", access.writes_lists


class ClusterUser(Struct, frozen=True):
    """A user who has credentials for the cluster or is named in an ACL."""

    name: str
    ways: list[str]
    """The user's authentication methods. Empty if the user appears only in an ACL."""
    role: str
    """The ACL role: look, operate, all, nothing, own (custom ACLs) or unknown."""
    words: str
    """A description of the role, phrased to follow the user's name."""
    lists_hold: bool
    """Whether ACLs currently apply to the user. If not, the user has full access."""
    groups: tuple[str, ...] = ()
    """The user's groups on this node, which ACLs can also refer to."""
    is_default: bool = False
    """Whether the user has read-only access only because no role has been assigned yet."""


class AccessScreen(Struct, frozen=True):
    """The content of the Access page."""

    lists: bool
    """Whether ACLs are enabled (enable-acl)."""
    whole: bool
    """Whether all users are listed, rather than only the viewer."""
    users: list[ClusterUser]
    logins: list[ActiveLogin]
    tokens: dict[str, list[TokenInfo]]
    """The API tokens of each user."""
    certificate: Certificate | None


class UserRights(Struct, frozen=True):
    """The permissions of one user."""

    user: ClusterUser
    deeds: list[PermittedTask]
    """The user's permissions when ACLs are enabled. Empty if the viewer cannot read the ACLs."""


Groups = Mapping[str, tuple[str, ...]]
"""The group names of each user."""


def acl_users(snapshot: Snapshot) -> list[str]:
    """Return the users who have an ACL."""
    section = snapshot.reading.document.section("acls")
    return [] if section is None else [target.get("id") or "" for target in section.iterchildren("acl_target")]


def members() -> list[str]:
    """Return the users in the Unix group that grants access to the cluster.

    The lookup can block if groups come from a network service such as LDAP.
    """
    try:
        return grp.getgrnam(GROUP).gr_mem
    except KeyError:
        return []


def access_screen(snapshot: Snapshot, register: AccessRegister, asker: str, groups: Groups) -> AccessScreen:
    """Build the console's Access page, which lists the users that the logged-in user, `asker`, may see.

    `groups` must map each of those users to their Unix groups.
    """
    document = snapshot.reading.document
    named = {person.name: _authentication_methods(person) for person in register.people}
    if register.whole:
        for name in groups:
            ways = named.setdefault(name, [])
            if GROUP in groups[name]:
                ways.append(f"member of {GROUP} on this node")
    named.setdefault(asker, [])
    limited = {name for name, its_groups in groups.items() if GROUP in its_groups}
    limited -= {person.name for person in register.people}
    limited |= {person.name for person in register.people if person.is_limited}
    return AccessScreen(
        lists=cluster_options(document).enable_acl,
        whole=register.whole,
        users=[
            _user(snapshot, Subject(name, groups.get(name, ()), name in limited), ways)
            for name, ways in sorted(named.items())
        ],
        logins=register.logins,
        tokens={person.name: person.tokens for person in register.people if person.tokens},
        certificate=register.certificate,
    )


def rights(snapshot: Snapshot, everybody: AccessScreen, name: str) -> UserRights:
    """Return a user's permissions. Raise Failure if the user is unknown or hidden from the viewer."""
    user = next((each for each in everybody.users if each.name == name), None)
    if user is None:
        raise Failure(exit_codes.NO_SUCH, f"user '{name}' does not exist or is not visible to you")
    subject = Subject(name, user.groups, user.is_default)
    return UserRights(user, [] if user.role == UNKNOWN else permitted_tasks(snapshot.reading.document, subject))


def _user(snapshot: Snapshot, subject: Subject, ways: list[str]) -> ClusterUser:
    name, document, is_part = subject.user, snapshot.reading.document, snapshot.reading.part is not None
    if name in EXEMPT:
        return ClusterUser(name, ways, ALL, _NOT_LISTED, lists_hold=False, groups=subject.groups)
    holds, is_default = acls_apply(document, subject), reads_by_default(document, subject) and not is_part
    if holds and not is_default and document.section("acls") is None:
        return ClusterUser(name, ways, UNKNOWN, _MAY_NOT_KNOW, lists_hold=True, groups=subject.groups)
    role = role_of(document, subject)
    return ClusterUser(name, ways, role, ROLE_DESCRIPTIONS[role], holds, subject.groups, is_default)


def _authentication_methods(person: Person) -> list[str]:
    """Return the authentication methods of a remote user."""
    ways = ["password"] if person.password else []
    for count, what in ((person.certificates, "certificate"), (len(person.tokens), "token")):
        if count:
            ways.append(f"{count} {what}{'s' if count > 1 else ''}")
    return ways
