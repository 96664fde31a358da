"""Handles one remote client: the TLS handshake, the login, and relaying its traffic to the controller."""

from __future__ import annotations

import asyncio
import hashlib
import socket
import ssl
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path

from crmd.messages import ActFor, Done, Failed, Login
from crmd.remote_access.credential_files import REQUEST_BYTES_MAX
from crmd.remote_access.users import Password, PasswordCache, RemoteUsers
from crmd.wire import decode_reply, encode
from ipc import exit_codes
from ipc.transport.framing import FrameTooLarge, encode_frame
from ipc.transport.safe_decoding import msgpack_decoder

LOGIN_BYTES_MAX = 4096
HANDSHAKE_S = 5.0
SHUTDOWN_S = 2.0
WRONG_LOGIN_PAUSE_S = 1.0
"""The delay before a failed login is answered."""
_REFUSED = "invalid user name, password or certificate"
"""The reply to any failed login. It reveals neither the cause nor whether the user exists."""
_CHUNK = 64 * 1024
_LENGTH_BYTES = 4
_decode_login: Callable[[bytes], Login] = msgpack_decoder(Login)


@dataclass(frozen=True, slots=True)
class Authenticated:
    """An authenticated remote user and the credential that was used."""

    user: str
    program: str
    password: Password | None
    fingerprint: str = ""
    """The fingerprint of the client certificate, if no password was used."""
    is_limited: bool = False

    def may_stay(self, users: RemoteUsers) -> bool:
        """Return whether the credential that was used for this login is still valid."""
        if self.password is None:
            return users.certificates.get(self.fingerprint) == self.user
        return users.passwords.get(self.user) == self.password


class LoginRefused(Exception):
    """Raised after a failed login has been reported to the client."""


@dataclass(frozen=True, slots=True)
class Streams:
    """The reader and writer of a framed connection."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    def send(self, message: Done | Failed | ActFor) -> None:
        """Queue one message."""
        self.writer.write(encode_frame(encode(message)))

    async def receive(self, limit: int) -> bytes:
        """Read one frame. Raise `FrameTooLarge` before reading an oversized one, or `IncompleteReadError` on EOF."""
        length = int.from_bytes(await self.reader.readexactly(_LENGTH_BYTES), "big")
        if length > limit:
            raise FrameTooLarge(length, limit)
        return await self.reader.readexactly(length)


async def secure(accepted: socket.socket, context: ssl.SSLContext) -> Streams:
    """Perform the TLS handshake on an accepted socket, or raise `OSError`."""
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader(limit=_CHUNK)
    protocol = asyncio.StreamReaderProtocol(reader)
    transport, _ = await loop.connect_accepted_socket(
        lambda: protocol, accepted, ssl=context, ssl_handshake_timeout=HANDSHAKE_S, ssl_shutdown_timeout=SHUTDOWN_S
    )
    return Streams(reader, asyncio.StreamWriter(transport, protocol, reader, loop))


class PasswordCheck:
    """Verifies passwords in a thread, one at a time, because each check needs a CPU and 16 MiB of memory."""

    def __init__(self, key: bytes) -> None:
        self._checked = PasswordCache(key)
        self._one = asyncio.Lock()

    async def matches(self, users: RemoteUsers, user: str, password: str) -> bool:
        """Return whether the user's password is correct."""
        if self._checked.knows(users, user, password):
            return True  # Do not queue behind password guessing.
        async with self._one:
            return await asyncio.to_thread(self._checked.matches, users, user, password)


async def log_in(outside: Streams, users: RemoteUsers, check: PasswordCheck, wait_ms: int) -> Authenticated:
    """Read a remote client's login request, verify it, and return the authenticated user. The success reply is sent
    later, by `hand_over`.

    `wait_ms` is how much longer the client's address is locked out after failed logins. Raise `LoginRefused` for wrong
    credentials, and `EOFError` if the client is locked out or disconnects. Raise `FrameTooLarge` or
    `msgspec.DecodeError` for an invalid request.
    """
    login = _decode_login(await outside.receive(LOGIN_BYTES_MAX))
    if wait_ms:
        text = f"too many failed logins from this address: try again in {wait_ms // 1000 + 1} s"
        outside.send(Failed(login.id, exit_codes.TRY_AGAIN, text))
        raise EOFError(text)
    certificate = outside.writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
    known: Authenticated | None = None
    if certificate and not login.password:
        fingerprint = hashlib.sha256(certificate).hexdigest()
        user = users.certificates.get(fingerprint, "")
        if user and login.user in ("", user):
            known = Authenticated(user, login.program, None, fingerprint, user in users.limited)
    elif await check.matches(users, login.user, login.password):
        known = Authenticated(login.user, login.program, users.passwords[login.user], "", login.user in users.limited)
    if known is None:
        await asyncio.sleep(WRONG_LOGIN_PAUSE_S)
        outside.send(Failed(login.id, exit_codes.INSUFFICIENT_PRIVILEGES, _REFUSED))
        raise LoginRefused(login.user)
    return known


async def hand_over(outside: Streams, known: Authenticated, address: str, controller: Path) -> None:
    """Connect an authenticated client to the controller and relay traffic until either side closes.

    Raise `FrameTooLarge` for an oversized request.
    """
    try:
        inside = Streams(*await asyncio.open_unix_connection(str(controller), limit=_CHUNK))
    except OSError:
        outside.send(
            Failed(
                0,
                exit_codes.DISCONNECT,
                "the controller is not running on this node; try again later or connect to another node",
            )
        )
        return
    try:
        inside.send(ActFor(0, known.user, known.program, address, known.is_limited))
        answer = decode_reply(await inside.receive(_CHUNK))
        assert isinstance(answer, Done | Failed), (
            "the controller must answer an ActFor request (act as another user) with Done or Failed"
        )
        outside.send(answer)
        if isinstance(answer, Failed):
            return  # The user has too many connections.
        await _first_of(_pass_requests(outside, inside), _pass_answers(inside, outside))
    except OSError, EOFError:
        pass  # One side has closed, so close the other.
    finally:
        inside.writer.close()


async def _first_of(*work: Awaitable[None]) -> None:
    """Wait for the first task to finish or raise, and cancel the others."""
    tasks = [asyncio.ensure_future(one) for one in work]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def _pass_requests(outside: Streams, inside: Streams) -> None:
    """Stream requests to the controller, checking each frame's length without buffering the whole frame."""
    while True:
        head = await outside.reader.readexactly(_LENGTH_BYTES)
        left = int.from_bytes(head, "big")
        if left > REQUEST_BYTES_MAX:
            raise FrameTooLarge(left, REQUEST_BYTES_MAX)
        inside.writer.write(head)
        while left:
            data = await outside.reader.read(min(left, _CHUNK))
            if not data:
                return
            left -= len(data)
            inside.writer.write(data)
            await inside.writer.drain()


async def _pass_answers(inside: Streams, outside: Streams) -> None:
    while data := await inside.reader.read(_CHUNK):
        outside.writer.write(data)
        await outside.writer.drain()
