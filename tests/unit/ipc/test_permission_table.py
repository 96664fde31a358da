"""Tests that the permission table is complete and matches its page, and how socket clients are identified."""

import asyncio
import os
import re
import socket
from pathlib import Path

import pytest

from ipc.access.peer_credentials import Credentials, classify_client, peer_credentials
from ipc.access.permission_table import (
    ACCESS_POINT_OF,
    AccessPoint,
    ClientCategory,
    Privilege,
    Right,
    describe_permitted_users,
    may,
    may_enter,
    right,
)
from ipc.transport import unix_sockets

PAGE = Path(__file__).parents[3] / "docs/design/interfaces.md"
HACLIENT = 105


def rows_of_the_page() -> list[list[str]]:
    """Return the cells of the permission table."""
    lines = PAGE.read_text(encoding="utf-8").splitlines()
    begin = next(number for number, line in enumerate(lines) if line.startswith("| Interface | Operation "))
    rows = []
    for line in lines[begin:]:
        if not line.startswith("|"):
            break
        rows.append([cell.strip() for cell in line.strip("|").split("|")])
    return rows


def test_page_matches_the_permission_table() -> None:
    heading, _, *rows = rows_of_the_page()
    assert heading == ["Interface", "Operation", *(who.value for who in ClientCategory)]
    shown = ""
    told = []
    for door, deed, *rights in rows:
        shown = door.strip("`") or shown
        told.append((shown, deed, *rights))
    assert told == [
        (door.value, deed.value, *(right(who, deed).value for who in ClientCategory))
        for deed, door in ACCESS_POINT_OF.items()
    ]


def test_table_covers_every_access_point_and_privilege() -> None:
    assert list(ACCESS_POINT_OF) == list(Privilege)
    assert set(ACCESS_POINT_OF.values()) == set(AccessPoint)


def test_only_the_controller_distinguishes_between_haclient_users() -> None:
    """No other daemon knows the lists."""
    members = (ClientCategory.HACLUSTER, ClientCategory.MEMBER, ClientCategory.LISTED, ClientCategory.UNLISTED)
    for deed, door in ACCESS_POINT_OF.items():
        if door is not AccessPoint.CONTROLLER:
            assert len({right(who, deed) for who in members}) == 1, deed


def test_root_has_all_privileges_except_remote_login_and_other_users_tool_processes() -> None:
    for deed in Privilege:
        if deed not in (Privilege.LOG_IN, Privilege.HAVE_CARRIED_OUT):
            assert right(ClientCategory.ROOT, deed) is Right.YES


@pytest.mark.parametrize(
    ("peer", "expected"),
    [
        (Credentials(1, 0, 0), ClientCategory.ROOT),
        (Credentials(1, 1001, HACLIENT), ClientCategory.MEMBER),
        (Credentials(1, 1001, 1001, (4, HACLIENT)), ClientCategory.MEMBER),
        (Credentials(1, 1001, 1001, (4,)), ClientCategory.OTHER),
        (Credentials(1, 1001, 0, (0,)), ClientCategory.OTHER),
    ],
)
def test_client_is_classified_by_uid_and_groups(peer: Credentials, expected: ClientCategory) -> None:
    assert classify_client(peer, HACLIENT) is expected
    if expected is ClientCategory.MEMBER:
        assert classify_client(peer, None) is ClientCategory.OTHER


def test_daemon_user_is_recognised(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1001)
    assert classify_client(Credentials(1, 1001, 1001), HACLIENT) is ClientCategory.DAEMONS


def test_peer_credentials_include_user_and_groups() -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs:
        peer = peer_credentials(ours)
    assert (peer.pid, peer.uid, peer.gid) == (os.getpid(), os.geteuid(), os.getegid())
    assert sorted(peer.groups) == sorted(os.getgroups())


@pytest.mark.parametrize("mask", [0o000, 0o077])
def test_socket_mode_does_not_depend_on_the_umask(tmp_path: Path, mask: int) -> None:
    async def body() -> int:
        async def nobody_comes(_: unix_sockets.Connection) -> None: ...

        server = await unix_sockets.serve(tmp_path / "lrmd.socket", nobody_comes)
        server.close()
        return (tmp_path / "lrmd.socket").stat().st_mode & 0o777

    before = os.umask(mask)
    try:
        assert asyncio.run(body()) in (0o660, 0o600)
    finally:
        os.umask(before)


def test_denial_message_lists_the_permitted_users() -> None:
    assert describe_permitted_users(Privilege.STOP_NODE) == "root and the daemons' user"
    assert may_enter(ClientCategory.MEMBER, AccessPoint.HEARTBEAT)
    assert not may_enter(ClientCategory.OTHER, AccessPoint.HEARTBEAT)
    assert not may(ClientCategory.LISTED, Privilege.WRITE), "without asking the lists"


def test_page_mentions_only_existing_sockets() -> None:
    named = set(re.findall(r"`([\w-]+\.socket)`", PAGE.read_text(encoding="utf-8")))
    of_the_console = {"console.socket"}  # it lets in to pages, not to a daemon
    assert named - of_the_console <= {door.value for door in AccessPoint}


def test_closing_a_server_keeps_open_connections_and_the_socket_file(tmp_path):
    async def body():
        inside = asyncio.Event()

        async def stays(connection):
            inside.set()
            connection.send(await connection.receive())

        async with await unix_sockets.serve(tmp_path / "lrmd.socket", stays):
            client = await unix_sockets.connect(tmp_path / "lrmd.socket")
            await inside.wait()
        with pytest.raises(ConnectionRefusedError):
            await unix_sockets.connect(tmp_path / "lrmd.socket")
        client.send(b"still here")
        assert await client.receive() == b"still here"
        client.close()

    asyncio.run(body())
