"""The connections between nodes, on loopback."""

import asyncio
import socket

from heartbeat.crypto.stream_auth import NONCE_BYTES, StreamHandshake
from heartbeat.messages import Member
from heartbeat.network.tcp_streams import StreamEnd, StreamHub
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
