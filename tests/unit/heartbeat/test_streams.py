"""The connections between nodes, on loopback."""

import asyncio
import socket
from contextlib import closing
from itertools import count
from types import SimpleNamespace

from heartbeat.crypto.stream_auth import NONCE_BYTES, StreamHandshake
from heartbeat.messages import Member
from heartbeat.network.links import LastHeard
from heartbeat.network.tcp_streams import CONNECT_EVERY_MS, StreamEnd, StreamHub
from tests.unit.heartbeat.test_message_auth import keys


def test_small_segments_never_wait_for_the_acknowledgement_of_earlier_ones() -> None:
    async def connected() -> int:
        hub = StreamHub(keys(), None, 1000, lambda _: None, lambda *_: None, bytes)
        handshake = StreamHandshake(keys(), Member("alice", 1), bytes(NONCE_BYTES), "bob")
        end = StreamEnd(hub, handshake, None, 1000)
        with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as sock:
            sock.connect(server.getsockname())
            sock.setblocking(False)
            transport, _ = await asyncio.get_running_loop().create_connection(lambda: end, sock=sock)
            no_delay = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
            transport.abort()
            await asyncio.sleep(0)
        return no_delay

    assert asyncio.run(connected()) == 1


def test_slow_handshake_does_not_open_a_second_connection_but_a_failed_one_does(monkeypatch) -> None:
    async def attempts() -> tuple[int, int]:
        accepted = asyncio.Queue()
        server = await asyncio.start_server(lambda *ends: accepted.put_nowait(ends), "127.0.0.1", 0)
        link = SimpleNamespace(
            name="ucast lo", device="lo", index=1, port=server.sockets[0].getsockname()[1], local="127.0.0.1",
            heard={name: LastHeard("127.0.0.1", 0) for name in ("bob", "carol")}, narrow={},
        )  # fmt: skip
        nonces = []  # one for each attempt
        hub = StreamHub(keys(), None, 1000, lambda _: None, lambda *_: None, lambda n: nonces.append(n) or bytes(n))
        hub.set_incarnation(Member("alice", 1))
        clock = count(0, CONNECT_EVERY_MS)

        async def receive_heartbeat(name: str) -> None:
            hub.on_peer_seen(link, Member(name, 1), next(clock))
            await asyncio.sleep(0)

        with closing(server):  # Since Python 3.12, "async with" waits until the accepted connections are closed.
            await receive_heartbeat("bob")
            reader, writer = await accepted.get()
            await reader.read(1)  # The greeting is never answered.
            for _ in range(10):
                await receive_heartbeat("bob")
            while_slow = len(nonces)
            await receive_heartbeat("carol")
            with_other_peer = len(nonces)
            writer.close()
            while len(nonces) == with_other_peer:
                await receive_heartbeat("bob")
            hub.close()
        return while_slow, with_other_peer

    monkeypatch.setattr("heartbeat.network.tcp_streams.HANDSHAKE_S_MAX", 3600)
    assert asyncio.run(attempts()) == (1, 2)
