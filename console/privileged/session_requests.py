"""Handles the privileged requests that require a valid session."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, NamedTuple

import msgspec

from cib.access.acls import EXEMPT, Subject, access_for
from cib.disk.file_operations import Files
from cib.disk.journal import Journal
from cib.document import Document
from cib.errors import CibError
from console.privileged.accounts import Certificate, SessionTracker, register_of
from console.privileged.controller_connections import Connections
from console.privileged.logins import SessionManager, is_of_token
from console.privileged.messages import (
    Answer,
    AskRegister,
    Check,
    Connect,
    Connected,
    End,
    Ended,
    LoggedIn,
    LogOut,
    Opened,
    PrepareWizard,
    Read,
    Refused,
    Switch,
)
from console.privileged.root_only_file_access import NoSuchFile, RootFiles, in_memory
from console.privileged.sessions import LoginSession
from crmd.client import Client
from crmd.client_errors import ClientError
from crmd.remote_access.replicated_accounts import ReplicatedAccounts
from ipc.access.user_groups import groups_of
from ipc.files.node_directories import NodeDirectories
from ipc.lazy_import import on_demand
from ipc.log.record import Note
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError

if TYPE_CHECKING:
    from console.privileged import wizard_preparation
    from manage.resources.secrets import secrets
else:
    secrets = on_demand("manage.resources.secrets.secrets")
    wizard_preparation = on_demand("console.privileged.wizard_preparation")

Question = Check | Switch | LogOut | Connect | Read | AskRegister | End | PrepareWizard
ReplyWithDescriptor = tuple[Answer, int | None]
"""A reply and the file descriptor to send with it, if any."""
NO_SESSION = "You are not logged in"
_FIXED = "The read-only setting of an API token cannot be changed"
_HIDDEN = "logs and archived configurations require read access to the whole CIB"
_LOOKS_ONLY = "this session is read-only"
_NOT_OWNER = "revoking another user's session or token requires write access to the ACLs"
_NOT_ADMINISTRATOR = "checking the nodes and storing secrets require write access to the ACLs"
_EXCHANGE_S = 2.0
"""How long a revocation waits for its replication, which then continues in the controller."""
_NO_CIB = "cannot check your permissions: this node has no readable CIB"


class SessionRequestHandler:
    """Authorises and performs requests on behalf of logged-in users."""

    def __init__(
        self,
        people: SessionManager,
        connections: Connections,
        directories: NodeDirectories,
        note: Callable[[Note], None],
        certificate: Callable[[], Certificate | None],
    ) -> None:
        self._people, self._connections, self._note, self._certificate = people, connections, note, certificate
        self._directories = directories
        self._library, self._rights, self._presence = RootFiles(directories), ReadRights(directories), SessionTracker()

    def logged_in(self, number: int, session: LoginSession, token: str, address: str = "") -> LoggedIn:
        """Record activity in a session and return its LoggedIn reply."""
        program = is_of_token(session)
        self._presence.note(session, program=program, address=address)
        is_limited = self._is_limited(session.user)
        return LoggedIn(number, session.user, token, session.began, session.looks_only, program, session.id, is_limited)

    def _is_limited(self, user: str) -> bool:
        return user in self._people.users.limited

    async def answer(self, asked: Question, now: int) -> ReplyWithDescriptor:
        """Validate the session, then perform the request."""
        session = self._people.validate(asked.token, now)
        if session is None:
            return Refused(
                asked.id, NO_SESSION, "ended" if self._people.is_revoked(asked.token, now) else "login"
            ), None
        match asked:
            case Check():
                return self.logged_in(asked.id, session, self._people.renew(session, now)), None
            case Switch():
                return self._switch(asked, session), None
            case LogOut():
                self._end_session(session.id, session.user, now)
                return Refused(asked.id, NO_SESSION), None
            case Connect():
                return await self._connect(asked, session)
            case Read():
                return await self._read(asked, session)
            case AskRegister():
                whole = await self._manages(session.user)
                found = register_of(
                    self._people.users, self._presence, self._certificate(), "" if whole else session.user
                )
                return Opened(asked.id), in_memory(msgspec.json.encode(found))
            case End():
                return await self._end(asked, session, now), None
            case PrepareWizard():
                return await self._prepare_wizard(asked, session)

    async def _prepare_wizard(self, asked: PrepareWizard, session: LoginSession) -> ReplyWithDescriptor:
        """Serve only users who could give themselves any permission, because the checks run the named programs."""
        if session.looks_only or not await self._manages(session.user):
            return Refused(asked.id, _NOT_ADMINISTRATOR, "rights"), None
        try:
            checked = await asyncio.to_thread(wizard_preparation.prepare_wizard, asked.wizard, asked.values)
        except (LanguageError, ValueError) as error:
            return Refused(asked.id, str(error)[:1000], "cluster"), None
        except Failure as error:
            return Refused(asked.id, "; ".join((error.text, *error.details))[:1000], "cluster"), None
        return Opened(asked.id), in_memory(msgspec.json.encode(checked))

    def _switch(self, asked: Switch, session: LoginSession) -> LoggedIn | Refused:
        token = self._people.switched(session, looks_only=asked.looks_only)
        if token is None:
            return Refused(asked.id, _FIXED, "rights")
        return self.logged_in(asked.id, msgspec.structs.replace(session, looks_only=asked.looks_only), token)

    async def _connect(self, asked: Connect, session: LoginSession) -> ReplyWithDescriptor:
        self._presence.note(session, program=is_of_token(session), address=asked.address)
        try:
            connected = await self._connections.make(session, asked.address, is_limited=self._is_limited(session.user))
        except ClientError as error:
            return Refused(asked.id, error.text, "cluster"), None
        return Connected(asked.id), connected.fileno()

    async def _read(self, asked: Read, session: LoginSession) -> ReplyWithDescriptor:
        try:
            if not await asyncio.to_thread(self._rights.reads_all, session.user, self._is_limited(session.user)):
                return Refused(asked.id, _HIDDEN, "rights"), None
            return Opened(asked.id), await asyncio.to_thread(self._library.open, asked.kind, asked.name)
        except Unknown:
            return Refused(asked.id, _NO_CIB, "cluster"), None
        except NoSuchFile as error:
            return Refused(asked.id, str(error), "missing"), None

    async def _manages(self, user: str) -> bool:
        try:
            return await asyncio.to_thread(self._rights.manages, user, self._is_limited(user))
        except Unknown:
            return False

    async def _end(self, asked: End, session: LoginSession, now: int) -> Ended | Refused:
        """Revoke a session or API token. Revoking another user's session or token requires write access to the ACLs.

        There is deliberately no request that creates credentials. A compromised web process can therefore lock users
        out, but cannot gain lasting access.
        """
        if session.looks_only and asked.name != session.id:
            return Refused(asked.id, _LOOKS_ONLY, "rights")
        of_session = asked.kind == "session"
        owner = self._presence.user_of(asked.name) if of_session else self._people.owner_of_token(asked.name)
        if owner is None and not of_session and asked.name and self._is_revoked(asked.name):
            return Ended(asked.id)  # The cluster has replicated the revocation faster than the other console.
        if owner != session.user and not await self._manages(session.user):
            return Refused(asked.id, _NOT_OWNER, "rights")
        if of_session:  # Revoke unknown sessions too, because they may reach this node later.
            self._end_session(asked.name, owner or "another user", now, by=session.user)
            return Ended(asked.id)
        if owner is None:
            return Refused(asked.id, f"there is no token '{asked.name}' on this node", "missing")
        try:
            self._people.revoke(asked.name, self._directories)
        except OSError as error:
            return Refused(asked.id, f"cannot write {error.filename}: {error.strerror}", "cluster")
        text = f"{session.user} revoked a token of {owner}"
        self._note(Note("notice", "console.revoked", text, {"token": asked.name}))
        await asyncio.to_thread(secrets.exchange_with_members, self._directories, _EXCHANGE_S)
        return Ended(asked.id)

    def _is_revoked(self, token: str) -> bool:
        try:
            return ReplicatedAccounts(self._directories).is_revoked(token)
        except OSError:
            return False

    def _end_session(self, name: str, owner: str, now: int, by: str = "") -> None:
        self._people.revoke_session(name, now)
        self._presence.forget(name)
        text = f"{owner} logged out" if by in ("", owner) else f"{by} logged {owner} out"
        self._note(Note("notice", "console.logged_out", text, {"session": name}))


# Access to logs, scheduler inputs and CIB archives requires read access to the whole CIB.


HOLDS_S = 2.0
"""How long a permission check is cached. It equals the delay before a revoked session's connections close."""
_ANSWER_S = 10.0


class Unknown(Exception):
    """Raised when this node has no CIB against which to check permissions."""


class _Allowed(NamedTuple):
    reads_all: bool
    manages: bool


class ReadRights:
    """Checks users' permissions against the current ACLs. A check can block for seconds."""

    def __init__(self, directories: NodeDirectories) -> None:
        self._directories = directories
        self._told: dict[str, tuple[float, _Allowed]] = {}
        """The expiry time and cached permissions of each user."""

    def reads_all(self, user: str, is_limited: bool = False) -> bool:
        """Return whether a user may read the whole CIB. Raises `Unknown`."""
        return self._permissions(user, is_limited).reads_all

    def manages(self, user: str, is_limited: bool = False) -> bool:
        """Return whether a user may change the ACLs. Raises `Unknown`."""
        return self._permissions(user, is_limited).manages

    def _permissions(self, user: str, is_limited: bool) -> _Allowed:
        if user in EXEMPT:
            return _Allowed(reads_all=True, manages=True)
        now = time.monotonic()
        self._told = {name: told for name, told in self._told.items() if told[0] > now}
        if user not in self._told:
            subject = Subject(user, groups_of(user), is_limited)
            found = [_allowed(each, subject) for each in self._current_cibs()]
            allowed = _Allowed(all(each.reads_all for each in found), all(each.manages for each in found))
            self._told[user] = (now + HOLDS_S, allowed)
        return self._told[user][1]

    def _current_cibs(self) -> Iterator[Document]:
        """Yield the live CIB or, if the cluster is down, every copy on disk that could be the newest.

        Raises `Unknown`.
        """
        try:
            with Client.connect(self._directories, _ANSWER_S) as client:
                found = [client.query()]
        except ClientError:
            found = self._on_disk()
        if not found:
            raise Unknown
        try:
            yield from [Document.from_bytes(each) for each in found]
        except CibError:
            raise Unknown from None

    def _on_disk(self) -> list[bytes]:
        files = Files(self._directories.cib)
        try:
            content, entry = files.read("cib.xml"), Journal(files).newest()
        except OSError, msgspec.MsgspecError:
            return []
        return [each for each in (content, entry.content() if entry is not None else None) if each]


def _allowed(document: Document, subject: Subject) -> _Allowed:
    access = access_for(document, subject)
    if access is None:
        return _Allowed(reads_all=True, manages=True)
    return _Allowed(access.sees_all(document), access.writes_lists)
