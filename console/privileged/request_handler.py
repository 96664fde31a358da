"""Handles requests from the web process, which is untrusted and must present credentials."""

from __future__ import annotations

import asyncio
import os
import socket
import time
from collections.abc import Callable
from contextlib import suppress

import msgspec

from console.privileged.accounts import Certificate
from console.privileged.controller_connections import Connections
from console.privileged.logins import SessionManager
from console.privileged.messages import (
    BYTES_MAX,
    Answer,
    AskName,
    Enter,
    LoggedIn,
    LogIn,
    Named,
    Opened,
    Question,
    ReadAuthority,
    Refused,
    UseToken,
)
from console.privileged.session_requests import SessionRequestHandler
from crmd.remote_access.credential_files import CA
from crmd.remote_access.login_limits import AddressLimits, block_of
from crmd.remote_access.session import WRONG_LOGIN_PAUSE_S, PasswordCheck
from ipc.files.node_directories import NodeDirectories
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Level, Note
from ipc.time_units import Milliseconds
from ipc.transport.safe_decoding import msgpack_decoder

QUESTIONS_MAX = 100
"""The maximum number of requests handled concurrently."""
_decode_question: Callable[[bytes], Question] = msgpack_decoder(Question)
_WRONG = "Incorrect user name or password"
_USED = "This login link has expired or was already used"
_OLD_TOKEN = "Invalid token: it has expired or was revoked, or its user was deleted"


class RequestHandler:
    """Dispatches the web process's requests and rate-limits logins."""

    def __init__(
        self,
        people: SessionManager,
        connections: Connections,
        directories: NodeDirectories,
        note: Callable[[Note], None],
        certificate: Callable[[], Certificate | None] = lambda: None,
    ) -> None:
        self._people, self._connections = people, connections
        self._authority = directories.remote / CA
        self._known = SessionRequestHandler(people, connections, directories, note, certificate)
        self._note = note
        self._counted = RateLimitedLog(note)
        self._check = PasswordCheck(os.urandom(32))
        self._limits = AddressLimits()
        self._tasks: set[asyncio.Task[None]] = set()

    async def answer(self, channel: socket.socket) -> None:
        """Serve requests until the web process disconnects or sends a malformed message."""
        loop = asyncio.get_running_loop()
        channel.setblocking(False)
        while data := await loop.sock_recv(channel, BYTES_MAX):
            try:
                question = _decode_question(data)
            except msgspec.DecodeError as error:
                self._log("error", "console.nonsense", f"The console's web process sent a malformed request: {error}")
                return
            if len(self._tasks) >= QUESTIONS_MAX:
                _send(channel, Refused(question.id, "Too many concurrent requests: try again", "wait", 1), None)
                continue
            task = asyncio.create_task(self._one(channel, question))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _one(self, channel: socket.socket, question: Question) -> None:
        answer, descriptor = await self._answer(question)
        _send(channel, answer, descriptor)
        if isinstance(answer, Opened) and descriptor is not None:
            os.close(descriptor)

    async def _answer(self, question: Question) -> tuple[Answer, int | None]:
        """Handle a request from the web process.

        Return the reply and an optional file descriptor to pass along with it.
        """
        now = int(time.time())
        match question:
            case Enter():
                return await self._enter(question, now), None
            case LogIn():
                return await self._log_in(question, now), None
            case UseToken():
                return self._use_token(question, now), None
            case AskName():
                return Named(question.id, await self._connections.cluster_name()), None
            case ReadAuthority():
                try:
                    return Opened(question.id), os.open(self._authority, os.O_RDONLY | os.O_CLOEXEC)
                except OSError as error:
                    return Refused(question.id, f"{self._authority}: {error.strerror}", "missing"), None
            case _:
                return await self._known.answer(question, now)

    async def _enter(self, asked: Enter, now: int) -> LoggedIn | Refused:
        if wait := self._wait_s(asked.address):
            return _too_early(asked, wait)
        self._attempt(asked.address)
        token = self._people.enter(asked.word, now, looks_only=asked.looks_only)
        if token is None:
            return Refused(asked.id, _USED)
        return self._logged_in(asked.id, token, asked.address, now)

    async def _log_in(self, asked: LogIn, now: int) -> LoggedIn | Refused:
        if wait := self._wait_s(asked.address):
            return _too_early(asked, wait)
        self._attempt(asked.address)
        if not await self._check.matches(self._people.users, asked.user, asked.password):
            user = asked.user[:64]
            self._log("warning", "console.refused", "a login was refused", user=user, address=asked.address)
            await asyncio.sleep(WRONG_LOGIN_PAUSE_S)
            return Refused(asked.id, _WRONG)
        token = self._people.log_in(asked.user, now, looks_only=asked.looks_only)
        return self._logged_in(asked.id, token, asked.address, now)

    def _use_token(self, asked: UseToken, now: int) -> LoggedIn | Refused:
        """Log in with an API token.

        Failures do not count towards the login rate limit. The limit is unnecessary, because tokens cannot be guessed.
        It would also let a client that retries an old token lock out other users with the same IP address.
        """
        token = self._people.use_token(asked.secret, now)
        session = self._people.validate(token, now) if token is not None else None
        if token is None or session is None:
            text = f"Rejected an invalid API token from {asked.address}"
            self._counted.log(_block(asked.address), Note("warning", "console.refused", text))
            return Refused(asked.id, _OLD_TOKEN)
        text = f"{session.user} logged in with an API token"
        self._log("notice", "console.logged_in", text, session=session.id, address=asked.address)
        return self._known.logged_in(asked.id, session, token, asked.address)

    def _logged_in(self, number: int, token: str, address: str, now: int) -> LoggedIn | Refused:
        session = self._people.validate(token, now)
        if session is None:  # The user file has just changed.
            return Refused(number, _WRONG)
        self._limits.logged_in(_block(address), session.user)
        self._limits.logged_out(session.user)  # The per-user connection limit does not apply to console sessions.
        text = f"{session.user} logged in"
        self._log("notice", "console.logged_in", text, session=session.id, address=address)
        return self._known.logged_in(number, session, token, address)

    def _attempt(self, address: str) -> None:
        """Count a login attempt as failed until it succeeds, so that parallel attempts cannot bypass the limit."""
        self._limits.refused(_block(address), _now_ms())

    def _wait_s(self, address: str) -> int:
        wait_ms = self._limits.wait_ms(_block(address), _now_ms())
        return wait_ms // 1000 + 1 if wait_ms else 0

    def _log(self, level: Level, event: str, text: str, **fields: str) -> None:
        self._note(Note(level, event, text, dict(fields)))


def _too_early(asked: Enter | LogIn, wait_s: int) -> Refused:
    text = f"Too many login attempts from {asked.address}: try again in {wait_s} s"
    return Refused(asked.id, text, "wait", wait_s)


def _send(channel: socket.socket, answer: Answer, descriptor: int | None) -> None:
    descriptors = [descriptor] if descriptor is not None else []
    try:
        socket.send_fds(channel, [msgspec.msgpack.encode(answer)], descriptors)
    except OSError:
        with suppress(OSError):  # The web process has exited or stopped reading.
            channel.shutdown(socket.SHUT_RDWR)


def _block(address: str) -> str:
    """Return the address block used for rate limiting. All invalid addresses share one block."""
    try:
        return block_of(address)
    except ValueError:
        return ""


def _now_ms() -> Milliseconds:
    return Milliseconds(int(time.monotonic() * 1000))
