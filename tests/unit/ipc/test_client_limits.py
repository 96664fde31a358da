"""Unprivileged clients cannot exhaust a daemon's resources."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import cast

import pytest

from ipc.access.peer_credentials import Credentials
from ipc.log.record import Note
from ipc.transport import unix_sockets
from ipc.transport.client_limits import ALL_MAX, EACH_MAX, LINES_MAX, QUESTION_BYTES_MAX, UnprivilegedClients
from ipc.transport.framing import encode_frame


class Visit:
    """A connection of a user."""

    def __init__(self, uid: int) -> None:
        self.peer = Credentials(uid * 10, uid, uid)
        self.frame_bytes = 0

    def set_frame_limit(self, frame_bytes: int) -> None:
        self.frame_bytes = frame_bytes


def visits(uid: int, count: int) -> Iterator[unix_sockets.Connection]:
    return (cast(unix_sockets.Connection, Visit(uid)) for _ in range(count))


def test_user_over_the_limit_is_rejected_and_logged_without_blocking_others() -> None:
    async def body() -> None:
        notes: list[Note] = []
        room = UnprivilegedClients(notes.append)
        first, *_ = mine = list(visits(1001, EACH_MAX))
        assert [room.admit(each) for each in mine] == [""] * EACH_MAX
        refused = [room.admit(each) for each in visits(1001, 50)]
        assert refused == [f"user 1001 already has {EACH_MAX} connections to this daemon: close one first"] * 50
        assert [note.fields for note in notes] == [{"pid": 10010, "uid": 1001}] * LINES_MAX
        assert [room.admit(each) for each in visits(1002, 1)] == [""]
        room.release(first)
        assert [room.admit(each) for each in visits(1001, 1)] == [""]

    asyncio.run(body())


def test_total_connections_are_limited() -> None:
    async def body() -> None:
        room = UnprivilegedClients(lambda _: None)
        for uid in range(ALL_MAX // EACH_MAX):
            assert not any(room.admit(each) for each in visits(uid, EACH_MAX))
        assert "try again later" in room.admit(next(visits(9999, 1)))

    asyncio.run(body())


@pytest.mark.parametrize(("length", "taken"), [(QUESTION_BYTES_MAX, True), (QUESTION_BYTES_MAX + 1, False)])
def test_request_size_is_limited(tmp_path: Path, length: int, taken: bool) -> None:
    async def body() -> bytes | None:
        got: asyncio.Future[bytes | None] = asyncio.get_running_loop().create_future()

        async def listen(connection: unix_sockets.Connection) -> None:
            assert not UnprivilegedClients(lambda _: None).admit(connection)
            got.set_result(await connection.receive())

        server = await unix_sockets.serve(tmp_path / "lrmd.socket", listen)
        _, writer = await asyncio.open_unix_connection(str(tmp_path / "lrmd.socket"))
        writer.write(encode_frame(bytes(length)))
        payload = await asyncio.wait_for(got, 60)
        writer.close()
        server.close()
        return payload

    assert (asyncio.run(body()) is not None) is taken
