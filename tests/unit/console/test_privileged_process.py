"""The privileged process: sessions, certificates and resistance to a compromised web process."""

from __future__ import annotations

import asyncio
import base64
import socket
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path

import msgspec
import pytest
from cryptography import x509

from console.privileged.certificate import certificate
from console.privileged.controller_connections import Connections
from console.privileged.logins import SessionManager
from console.privileged.messages import (
    Answer,
    AskRegister,
    Check,
    Connect,
    End,
    LoggedIn,
    LogIn,
    Opened,
    Question,
    Read,
    Refused,
    Switch,
)
from console.privileged.request_handler import QUESTIONS_MAX, RequestHandler
from console.privileged.sessions import RENEWED_S, VALID_S, LoginSession, read, renewed, sign
from crmd.remote_access.credential_files import SESSIONS, UnusableFile
from crmd.remote_access.login_limits import WRONG_MAX
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from tests.unit.console.living import user_line
from tests.unit.console.test_reading import content

KEY_ = bytes(32)
SESSION = LoginSession("alice", "proof", "id", 1000, 1000 + VALID_S)


def test_a_signed_session_is_valid_until_expiry() -> None:
    token = sign(SESSION, KEY_)
    assert read(token, KEY_, 1000) == SESSION
    assert read(token, KEY_, 1000 + VALID_S) is None
    assert read(token, b"1" * 32, 1000) is None
    for place in range(len(token)):
        assert read(token[:place] + ("A" if token[place] != "A" else "B") + token[place + 1 :], KEY_, 1000) is None
    for nonsense in ("", ".", "a.b", "é", "=" * 2000):
        assert read(nonsense, KEY_, 1000) is None


def test_a_session_in_use_is_renewed() -> None:
    assert renewed(SESSION, 1000 + RENEWED_S - 1) is None
    later = renewed(SESSION, 1000 + RENEWED_S)
    assert later is not None
    assert (later.id, later.ends) == (SESSION.id, 1000 + RENEWED_S + VALID_S)


def test_nodes_share_sessions_and_replace_an_exposed_key(
    tmp_path: Path,
) -> None:
    first = SessionManager(tmp_path)
    token = first.enter(first.new_login_code(0), 0) or ""
    assert SessionManager(tmp_path).validate(token, 0) is not None
    (tmp_path / SESSIONS).chmod(0o644)
    other = SessionManager(tmp_path)
    assert other.validate(token, 0) is None
    assert other.validate(other.enter(other.new_login_code(0), 0) or "", 0) is not None
    assert (tmp_path / SESSIONS).stat().st_mode & 0o777 == 0o600


def test_the_certificate_is_reused_and_keeps_earlier_addresses(tmp_path: Path) -> None:
    def of(*names: str) -> x509.Certificate:
        pem = certificate(tmp_path / "own.pem", tmp_path / "made.pem", tmp_path / "remote", list(names))
        return x509.load_pem_x509_certificate(pem[pem.index(b"-----BEGIN CERT") :])

    def named(found: x509.Certificate) -> set[str]:
        names = found.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        return {str(name.value) for name in names}

    first = of("n1", "10.0.0.1", "10.0.0.100")
    assert named(first) == {"n1", "10.0.0.1", "10.0.0.100"}
    assert first.not_valid_after_utc - first.not_valid_before_utc < timedelta(days=399)
    assert of("n1", "10.0.0.1") == first
    assert named(of("n1", "10.0.0.2")) == {"n1", "10.0.0.1", "10.0.0.2", "10.0.0.100"}
    (tmp_path / "own.pem").write_text("somebody's own")
    (tmp_path / "own.pem").chmod(0o644)
    with pytest.raises(UnusableFile, match="must be accessible only to root"):
        of("n1")


def test_a_malformed_request_closes_the_channel(tmp_path: Path) -> None:
    notes: list[Note] = []
    places = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path)

    async def play(said: bytes) -> None:
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with ours, theirs:
            theirs.send(said)
            await RequestHandler(SessionManager(tmp_path), Connections(tmp_path / "none"), places, notes.append).answer(
                ours
            )

    for said in (b"\xff", msgspec.msgpack.encode({"type": "Shutdown", "id": 1}), msgspec.msgpack.encode([1])):
        asyncio.run(play(said))
    assert [note.event for note in notes] == ["console.nonsense"] * 3


class Broken:
    """The process without rights, once somebody has broken into it: it sends what it likes."""

    def __init__(self, channel: socket.socket) -> None:
        channel.setblocking(False)
        self._channel = channel
        self._answers = msgspec.msgpack.Decoder(Answer)

    async def says(self, said: Question | bytes) -> None:
        data = said if isinstance(said, bytes) else msgspec.msgpack.encode(said)
        await asyncio.get_running_loop().sock_sendall(self._channel, data)

    async def hears(self) -> tuple[Answer, list[int]]:
        while True:
            try:
                data, descriptors, _, _ = socket.recv_fds(self._channel, 1 << 16, 8)
            except BlockingIOError:
                await asyncio.sleep(0.01)
                continue
            return self._answers.decode(data), descriptors


@asynccontextmanager
async def broken_into(directory: Path, notes: list[Note]) -> AsyncIterator[tuple[Broken, SessionManager]]:
    """A privileged process that alice is logged in to, and what it talks to."""
    (directory / "users").write_text(user_line("alice", "a") + user_line("bob", "b"))
    (directory / "users").chmod(0o600)
    (directory / "ha-log").write_text("what happened")
    people, places = SessionManager(directory), NodeDirectories(directory, directory, directory, directory)
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with ours, theirs:
        answering = asyncio.create_task(
            RequestHandler(people, Connections(directory / "none"), places, notes.append).answer(ours)
        )
        yield Broken(theirs), people
        theirs.shutdown(socket.SHUT_RDWR)
        await answering


def test_a_forged_session_gets_nothing(tmp_path: Path) -> None:
    async def play() -> None:
        async with broken_into(tmp_path, []) as (broken, people):
            now = int(time.time())
            good = people.log_in("alice", now)
            text, _, code = good.partition(".")
            root = base64.urlsafe_b64encode(
                msgspec.msgpack.encode(LoginSession("root", "word", "x", now, now + 1000, now))
            ).decode()
            old = sign(LoginSession("alice", "proof", "x", 1, 2), (tmp_path / SESSIONS).read_bytes())
            guessed = sign(LoginSession("root", "word", "x", now, now + 1000), bytes(32))
            for token in ("", ".", good[:-1], f"{text}.", f".{code}", f"{root}.{code}", old, guessed, "x" * 9000):
                for question in (
                    Check(1, token),
                    Connect(1, token, "127.0.0.1"),
                    Read(1, token, "log", "ha-log"),
                    AskRegister(1, token),
                    End(1, token, "token", "x"),
                    Switch(1, token, looks_only=False),
                ):
                    await broken.says(question)
                    answer, descriptors = await broken.hears()
                    assert (isinstance(answer, Refused), descriptors) == (True, []), (token, question)
            await broken.says(Check(1, good))
            assert isinstance((await broken.hears())[0], LoggedIn)

    asyncio.run(play())


def test_a_valid_session_has_only_its_users_permissions(tmp_path: Path) -> None:
    """There is no CIB here that would say that alice may read or manage anything."""

    async def play() -> None:
        async with broken_into(tmp_path, []) as (broken, people):
            good = people.log_in("alice", int(time.time()))
            for kind, name in (("log", "ha-log"), ("log", "users"), ("log", "/etc/shadow"), ("../", "x"), ("", "")):
                await broken.says(Read(1, good, kind, name))
                answer, descriptors = await broken.hears()
                assert (isinstance(answer, Refused), descriptors) == (True, [])
            await broken.says(AskRegister(2, good))
            answer, descriptors = await broken.hears()
            assert isinstance(answer, Opened)
            assert b"bob" not in content(descriptors[0])
            await broken.says(End(3, good, "session", "of-bob"))
            assert isinstance((await broken.hears())[0], Refused)

    asyncio.run(play())


def test_request_floods_are_throttled_without_granting_access(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.privileged.request_handler.WRONG_LOGIN_PAUSE_S", 0)

    async def play() -> None:
        notes: list[Note] = []
        async with broken_into(tmp_path, notes) as (broken, _):
            for number in range(QUESTIONS_MAX + 50):
                await broken.says(LogIn(number, "alice", f"guess {number}", f"10.0.0.{number % 4}"))
            answers = [(await broken.hears())[0] for _ in range(QUESTIONS_MAX + 50)]
            assert all(isinstance(answer, Refused) for answer in answers)
            assert sum(isinstance(answer, Refused) and answer.reason == "login" for answer in answers) <= 4 * WRONG_MAX

    asyncio.run(play())
